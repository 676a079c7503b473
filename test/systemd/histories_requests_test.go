//go:build machines

package systemd

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// answerLifetime is how long the status of a member without a leader may use the cloud's answers, for each address.
	answerLifetime = 2 * time.Second
	// searchTime is longer than such a member looks for the holder. The lifetime begins afterwards.
	searchTime = 2 * time.Second
	// lookInterval is how often such a member may ask the cloud for its alerts.
	lookInterval = 12 * time.Second
	// requestsPerLook is how many requests that takes at Hetzner, for each address.
	requestsPerLook = 2
)

// countRequests returns a handler that passes each request on to api, and counts it in the scene.
func (s *scene) countRequests(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.apiRequests.Add(1)
		api.ServeHTTP(w, r)
	})
}

func TestHistoryRequestsWithoutALeaderForOneAddress(t *testing.T) { playIsolation(t, 1) }

func TestHistoryRequestsWithoutALeaderForFiveAddresses(t *testing.T) { playIsolation(t, 5) }

// playIsolation cuts three members with alerts off from each other, and wants them to ask the cloud no more often
// than every lookInterval. They are at Hetzner, which lets one machine have many addresses.
func playIsolation(t *testing.T, addresses int) {
	t.Helper()
	s := newScene(t)
	project := s.bootOnHetzner(time.Second)
	s.setUp()
	ips := []string{floatingIP.String()}
	for ip := floatingIP.Next(); len(ips) < addresses; ip = ip.Next() {
		project.AddFloatingIP(netip.PrefixFrom(ip, 32), 0)
		runOnAll(s.machines, "ip address add "+ip.String()+"/32 dev lo")
		ips = append(ips, ip.String())
	}
	runOnAll(s.machines, "sed -i 's/^floating_ips:.*/floating_ips: ["+strings.Join(ips, ", ")+"]/' /etc/buoy/buoy.yaml")
	for _, m := range s.machines {
		m.runAndAwaitRestart("buoy", "systemctl restart buoy")
		m.awaitOwnReturn()
	}
	s.machines[0].awaitStatus("all addresses are claimed", func(v view.Status) bool {
		return len(v.Addresses) == addresses && v.IsSettled()
	})
	s.awaitGreen()
	in := s.sendAlertsByMail()

	runOnAll(s.machines, "systemctl stop buoy-bridge") // It reads the status all the time, which would hide the alerts.
	for _, m := range s.machines {
		m.addFirewallRules(amongMembers + " drop")
	}
	time.Sleep(mailedIn + copyTime) // Each alert has its own look at the cloud.
	const measured = 2 * time.Minute
	before := s.apiRequests.Load()
	time.Sleep(measured)
	requests := int(s.apiRequests.Load() - before)
	t.Logf("%d requests an hour; mails: %q", requests*int(time.Hour/measured), in.listMatching(""))
	looks := int(measured/lookInterval) + 1 // The measurement may begin and end with one.
	if limit := len(s.machines) * looks * addresses * requestsPerLook; requests > limit {
		t.Errorf("the members have made %d requests in %v, want %d at most", requests, measured, limit)
	}
	if wrong := in.listMatching(saysNotServed); len(wrong) > 0 {
		t.Errorf("clients are served, and the mails are %q", wrong)
	}

	// An alert may rest on an old answer of the cloud, but the status may not. A single look could be lucky.
	for _, index := range []int{1, 0, 1} {
		lb3 := s.machines[2]
		lb3.must(project.Steal(floatingIP, firstServer+int64(index)))
		time.Sleep(time.Duration(addresses)*answerLifetime + searchTime)
		want := floatingIP.String() + " -> " + s.machines[index].name
		if !strings.Contains(lb3.runAndLog("buoy status"), want) {
			t.Errorf("after a move by hand, the status lacks %q", want)
		}
	}
}
