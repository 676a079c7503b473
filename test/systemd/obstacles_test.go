//go:build machines

package systemd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestObstaclesOfAFirstInstallation sets buoy up with large and slow metadata, a list of IPv6 addresses that fails, and a server
// without a check. Then the token expires.
func TestObstaclesOfAFirstInstallation(t *testing.T) {
	s := newScene(t)
	cloud := newCloudWithoutMetadata(t)
	serveMetadata(t, func(number int) http.Handler { return makeLargeAndSlow(cloud.Metadata(firstDroplet + number)) })
	cloud.Inject(dotest.Fault{Path: "/v2/reserved_ipv6", Effect: dotest.Refuse, Status: http.StatusInternalServerError})
	s.bootDroplets(cloud)
	runOnAll(s.machines, `printf 'backend acme\n\tserver certbot 127.0.0.1:8888\n' >>/etc/haproxy/haproxy.cfg; systemctl reload haproxy`)
	s.setUp()
	for _, command := range []string{"buoy setup --yes", "buoy doctor"} {
		if out := s.machines[0].run(command); !strings.Contains(out, "server acme/certbot has no `check`") {
			t.Errorf("%s does not name the server without a check:\n%s", command, out)
		}
	}

	for _, m := range s.machines {
		m.visit()
	}
	monitoring := startPrometheus(t, s.machines)
	cloud.RevokeToken("web")
	// The rules' own tests show that a pending alert fires.
	testutil.Eventually(t, "an alert about the token is pending", func() bool {
		found, _ := monitoring.query(t.Context(), `ALERTS{alertname="BuoyWarning", code="cannot_write"}`)
		return len(found) > 0
	})
	s.renewToken()
	s.awaitGreen()
}

// makeLargeAndSlow returns a metadata service that answers after 1.1 s, and has 64 KiB of user data in its JSON.
func makeLargeAndSlow(service http.Handler) http.Handler {
	userData := `{"user_data": "` + strings.Repeat("x", 64<<10) + `",`
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(1100 * time.Millisecond)
		answer := httptest.NewRecorder()
		service.ServeHTTP(answer, r)
		w.WriteHeader(answer.Code)
		fmt.Fprint(w, strings.Replace(answer.Body.String(), "{", userData, 1))
	})
}
