package setup

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestExamplesForTCPServices: setup finds the ports of each haproxy.cfg of docs/tcp-services.md, and has nothing to add to it.
func TestExamplesForTCPServices(t *testing.T) {
	for example, ports := range map[string][]string{"kubernetes": {"8443"}, "patroni": {"5000", "5001"}} {
		t.Run(example, func(t *testing.T) {
			file, err := os.ReadFile("../../../examples/" + example + "/haproxy.cfg")
			if err != nil {
				t.Fatal(err)
			}
			// The test may run as any user, and HAProxy must not send its checks to other machines.
			text := regexp.MustCompile(`(?m)^ +(user|group|log) .*\n| group haproxy`).ReplaceAllString(string(file), "")
			text = strings.NewReplacer("/run/haproxy", "DIR", " 10.114.0.", " 127.0.0.").Replace(text)
			text = regexp.MustCompile(`(:6443|:5432)\b`).ReplaceAllString(strings.Replace(text, "port 8008", "port 1", 1), ":1")
			var want []uint16
			for _, port := range ports {
				free := testutil.FreePort(t).Port()
				text = strings.Replace(text, "bind :"+port, fmt.Sprint("bind :", free), 1)
				want = append(want, free)
			}
			slices.Sort(want)

			f := newFakeMachine(t)
			f.startHAProxy(text)
			f.succeeds(Options{Yes: true, IPs: shared}, "", "cluster web is formed")
			f.wantActions("daemon-reload", "enable --now buoy.service", "init")
			c, err := config.Load(f.path("buoy.yaml"))
			if err != nil || len(c.Warnings) > 0 || !usesHAProxy(c) || !slices.Equal(slices.Sorted(slices.Values(c.Ports)), want) {
				t.Errorf("%v; want the ports %v in\n%s", err, want, f.read("buoy.yaml"))
			}
		})
	}
}
