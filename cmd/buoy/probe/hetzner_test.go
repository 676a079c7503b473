package probe

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner/hetznertest"
)

func TestHetznerRefuses(t *testing.T) {
	t.Parallel()
	project := hetznertest.New()
	project.AddToken("probe", secret)
	api := httptest.NewServer(project.API())
	defer api.Close()
	for want, token := range map[string]string{"no such floating IP": secret, "401 unauthorized": "x"} {
		p, err := New(Options{Cloud: Hetzner, IP: ip, Between: [2]int{101, 102}, APIURL: api.URL + "/", Token: token})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Check(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %q", err, want)
		}
		p.Close()
	}
}
