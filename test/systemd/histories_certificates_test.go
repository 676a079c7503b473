//go:build machines

package systemd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	day = 24 * time.Hour
	// reactionTime is longer than buoy needs to notice an expired certificate, and to move the address.
	reactionTime = 3 * fsm.BrokenAfter
)

// TestHistoryExpiredCertificateOnAStandby: the standby with the highest priority has an expired certificate.
func TestHistoryExpiredCertificateOnAStandby(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUpHTTPS()
	s.applySetupAdvice()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	lb3.installCertificate("www", time.Now().Add(-day))
	lb1.awaitFindingCode(view.HealthWarning, view.Certificate, lb3)
	lb3.run("echo 'priority: 110' >>/etc/buoy/buoy.yaml; buoy reload")
	s.wantHolderAndMoves("lb1", 1)
	t.Log(lb1.run("buoy status"))

	// It does not preempt in the moment before it has checked its certificates either.
	lb3.reboot()
	lb1.awaitStatus("lb3 is back", func(v view.Status) bool { m, _ := v.Member("lb3"); return m.Eligible })
	lb3.run("systemctl restart haproxy buoy")
	s.wantHolderAndMoves("lb1", 1)

	lb1.run("systemctl stop haproxy")
	s.awaitServedBy("lb2") // through the bridge
	s.awaitAddressAt("lb2")
	s.wantHolderAndMoves("lb2", 2)

	// It is the last resort, until a member with a valid certificate is back.
	lb2.run("systemctl stop haproxy")
	s.awaitAddressAt("lb3")
	lb3.findsExpiredHolder()
	lb1.run("systemctl start haproxy")
	s.awaitAddressAt("lb1")
	lb2.run("systemctl start haproxy")
	s.wantHolderAndMoves("lb1", 4)

	lb3.installCertificate("www", time.Now().Add(60*day))
	s.awaitGreen()
	t.Log(lb1.run("buoy history --faults"))
}

// TestHistoryCertificateExpiresOnTheHolder runs in each kind of cluster in which the address moves in another way.
func TestHistoryCertificateExpiresOnTheHolder(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.playExpiryOnTheHolder()
}

func TestHistoryCertificateExpiresOnLayer2(t *testing.T) { onLayer2(t).playExpiryOnTheHolder() }

// TestHistoryCertificateOnlyAtTheFloatingIP: a standby cannot connect to its own port 443, so it has only HAProxy's list.
func TestHistoryCertificateOnlyAtTheFloatingIP(t *testing.T) {
	s := onLayer2(t)
	s.setUpHTTPS()
	lb1 := s.machines[0]
	at, _ := s.deliver()
	runOnAll(s.machines, "sed -i 's/bind :443 /bind "+at+":443 transparent /' /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
	lb1.run("echo 'priority: 110' >>/etc/buoy/buoy.yaml; buoy reload")
	moves := len(lb1.readMoves())
	lb1.installCertificate("www", time.Now().Add(-day))
	holder := s.awaitAddressAt("lb2", "lb3")
	time.Sleep(time.Minute) // Only then could lb1 take the address back.
	s.wantHolderAndMoves(holder, moves+1)
	lb1.awaitFindingCode(view.HealthWarning, view.Certificate, lb1)
}

func TestHistoryCertificateExpiresInAPair(t *testing.T) {
	s := newScene(t)
	s.pair = true
	routeReservedIP(t, s.bootOnDigitalOcean(time.Second))
	s.playExpiryOnTheHolder()
}

// playExpiryOnTheHolder lets the holder's certificate expire while only lb2 has a valid one. The stats sockets list no certificates.
func (s *scene) playExpiryOnTheHolder() {
	s.t.Helper()
	runOnAll(s.machines, "sed -i 's/level admin/level user/' /etc/haproxy/haproxy.cfg")
	s.setUpHTTPS()
	lb1, lb2 := s.machines[0], s.machines[1]
	moves := len(lb1.readMoves())
	for _, m := range slices.Backward(s.machines) { // The holder comes last, in case this takes longer than its certificate lasts.
		if m != lb2 {
			m.installCertificate("www", time.Now().Add(10*time.Second))
		}
	}
	s.awaitAddressAt("lb2")
	s.wantHolderAndMoves("lb2", moves+1)
	if reason := lb2.readMoves()[moves].Reason; reason != "lb1 could not serve port 443 with a valid certificate" {
		s.t.Errorf("the reason of the move: %s", reason)
	}
	lb2.awaitFindingCode(view.HealthWarning, view.Certificate, lb1)

	// The operator has the last word.
	if out := lb1.run("buoy transfer lb1"); !strings.Contains(out, "lb1 cannot serve port 443") {
		s.t.Errorf("the transfer does not warn: %s", out)
	}
	s.wantHolderAndMoves("lb1", moves+2)
	lb1.findsExpiredHolder()
	for _, m := range s.machines {
		m.installCertificate("www", time.Now().Add(60*day))
	}
	s.awaitGreen()
}

// TestHistoryCertificatesMoveNothing plays the cases in which a move would not help.
func TestHistoryCertificatesMoveNothing(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUpHTTPS()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]

	// All certificates expire, that of the holder first.
	end := time.Now().Add(10 * time.Second)
	for i, m := range slices.Backward(s.machines) { // The holder is reloaded last, in case that happens only after the end.
		m.installCertificate("www", end.Add(time.Duration(i)*time.Second))
	}
	lb1.findsExpiredHolder()
	lb1.run("buoy status; buoy status --check && exit 1 || test $? = 2")
	if out := lb1.runIgnoringStatus("buoy doctor || echo fails"); !strings.Contains(out, "of www.example.com") || !strings.HasSuffix(out, "fails\n") {
		t.Errorf("the doctor does not object to the certificate:\n%s", out)
	}
	lb2.run("systemctl restart buoy")
	lb3.run("systemctl restart haproxy")
	s.wantHolderAndMoves("lb1", 1)

	// The renewal reaches the holder last.
	for _, m := range s.machines {
		m.writeCertificate("www", time.Now().Add(2*day))
	}
	runOnAll([]*machine{lb3, lb2, lb1}, "systemctl reload haproxy")
	lb1.awaitFindingCode(view.HealthWarning, view.Certificate, lb1)
	s.wantHolderAndMoves("lb1", 1)

	// A timely renewal reaches the standbys long before the holder.
	lb2.installCertificate("www", time.Now().Add(60*day))
	lb3.installCertificate("www", time.Now().Add(60*day))
	s.wantHolderAndMoves("lb1", 1)

	// The holder's default certificate belongs to a retired site. At level user, buoy cannot even see the valid certificate.
	lb1.writeCertificate("a-retired", time.Now().Add(-day))
	lb1.installCertificate("www", time.Now().Add(60*day))
	s.wantHolderAndMoves("lb1", 1)
	lb1.awaitFindingCode(view.HealthWarning, view.Certificate, lb1)
	lb2.awaitVerdict("Clients seem to be served by lb1")
	lb1.run("sed -i 's/level admin/level user/' /etc/haproxy/haproxy.cfg; chmod 700 /etc/haproxy/certs; systemctl reload haproxy")
	s.wantHolderAndMoves("lb1", 1)
	lb1.awaitFindingCode(view.HealthWarning, view.Certificate, lb1)
	lb1.run("rm /etc/haproxy/certs/a-retired*; systemctl reload haproxy")
	s.awaitGreen()
}

// TestHistoryCertificatesBesideThePreviousRelease: lb1 runs the previous release. Each release understands the other's reports.
func TestHistoryCertificatesBesideThePreviousRelease(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUpHTTPS()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	lb1.copyToHome(packPreviousRelease(t, "released.deb"))
	lb1.runAndAwaitRestart("buoy", "apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./released.deb")

	// Even as the leader, it avoids a standby with an expired certificate.
	lb3.installCertificate("www", time.Now().Add(-day))
	lb1.awaitFindingCode(view.HealthWarning, view.Certificate, lb3)
	lb3.run("echo 'priority: 110' >>/etc/buoy/buoy.yaml; buoy reload")
	s.wantHolderAndMoves("lb1", 1)
	lb1.awaitStatus("it leads", func(v view.Status) bool { return v.Raft.Leader == "lb1" })
	lb1.run("systemctl stop haproxy")
	s.awaitAddressAt("lb2")
	lb3.run("sed -i '/^priority: 110/d' /etc/buoy/buoy.yaml; buoy reload")
	s.wantHolderAndMoves("lb2", 2)

	// All certificates have expired, so a move would not help.
	lb1.writeCertificate("www", time.Now().Add(-day))
	lb1.run("systemctl start haproxy")
	lb2.installCertificate("www", time.Now().Add(-day))
	lb2.findsExpiredHolder()
	lb1.awaitFindingCode(view.HealthDegraded, view.Certificate, lb2)
	s.wantHolderAndMoves("lb2", 2)

	lb3.installCertificate("www", time.Now().Add(60*day))
	s.awaitAddressAt("lb3")
	s.wantHolderAndMoves("lb3", 3)
}

// setUpHTTPS gives the site a valid certificate on each machine, and then sets the machines up.
func (s *scene) setUpHTTPS() {
	s.t.Helper()
	for _, m := range s.machines {
		m.run(`mkdir /etc/haproxy/certs; sed -i 's|^\tbind :80$|&\n\tbind :443 ssl crt /etc/haproxy/certs/|' /etc/haproxy/haproxy.cfg`)
		m.installCertificate("www", time.Now().Add(60*day))
	}
	s.setUp()
	startPollingClient(s.t, s.deliver) // It also routes the floating IP to the holder.
	s.awaitGreen()
}

// writeCertificate lets OpenSSL make a certificate for a site below example.com, which has been issued 90 days before its end.
func (m *machine) writeCertificate(site string, end time.Time) {
	m.t.Helper()
	const layout = "20060102150405Z"
	m.run(fmt.Sprintf(`name=%s.example.com; umask 077
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=$name -addext subjectAltName=DNS:$name \
			-not_before %s -not_after %s -keyout key.pem -out cert.pem
		cat cert.pem key.pem >/etc/haproxy/certs/$name.pem`, site, end.Add(-90*day).UTC().Format(layout), end.UTC().Format(layout)))
}

// installCertificate writes such a certificate, and reloads HAProxy.
func (m *machine) installCertificate(site string, end time.Time) {
	m.t.Helper()
	m.writeCertificate(site, end)
	m.reloadsHAProxy()
}

// findsExpiredHolder waits until the status is red because of the certificate of m, and names that certificate.
func (m *machine) findsExpiredHolder() {
	m.t.Helper()
	m.awaitStatus("its expired certificate makes the status red", func(v view.Status) bool {
		return v.Health == view.HealthDegraded && strings.HasPrefix(v.Verdict(), "Clients may not be served") &&
			v.Problems[0].Code == view.Certificate && v.Problems[0].Member == m.name && strings.Contains(v.Problems[0].Text, "of www.example.com")
	})
	m.t.Log(m.runIgnoringStatus("buoy status"))
}

// readMoves returns the moves in the history, the oldest first.
func (m *machine) readMoves() (moves []view.Transition) {
	m.t.Helper()
	m.must(json.Unmarshal([]byte(m.run("buoy history --json")), &moves))
	return moves
}

// awaitAddressAt waits until the address rests at one of these members, and returns its name.
func (s *scene) awaitAddressAt(names ...string) string {
	s.t.Helper()
	return s.machines[0].awaitStatus(fmt.Sprint("the address is on ", names), func(v view.Status) bool {
		return slices.Contains(names, v.Addresses[0].Holder) && v.Addresses[0].State == view.AddressClaimed
	}).Addresses[0].Holder
}

// wantHolderAndMoves sleeps for reactionTime, so that buoy could react. It then ends the test unless the cluster's history
// contains exactly this number of moves, and the last move went to holder.
func (s *scene) wantHolderAndMoves(holder string, moves int) {
	s.t.Helper()
	time.Sleep(reactionTime)
	if all := s.machines[0].readMoves(); len(all) != moves || all[moves-1].To != holder {
		s.t.Fatalf("want %d moves, the last to %s:\n%s", moves, holder, s.machines[0].runIgnoringStatus("buoy history --faults; buoy status"))
	}
}
