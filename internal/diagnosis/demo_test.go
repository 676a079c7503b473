package diagnosis_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

func TestOnlyTheDemoDoesNotAdviseSystemctl(t *testing.T) {
	for _, c := range []struct {
		cluster, network string
		wantsSystemctl   bool
	}{
		{view.DemoCluster, "127.", false},
		{view.DemoCluster, "10.", true},
		{"web", "127.", true},
	} {
		for _, fault := range []string{"standby stopped", "all stopped", "bridged", "no leader"} {
			s := viewtest.Faults(time.Now(), "digitalocean")[fault]
			s.Cluster = c.cluster
			for i, m := range s.Members {
				s.Members[i].Address = c.network + strings.TrimPrefix(m.Address, "10.")
			}
			s.Diagnose()
			text, err := json.Marshal(s)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(text), "systemctl") != c.wantsSystemctl {
				t.Errorf("%+v, %s: %s", c, fault, text)
			}
		}
	}
}
