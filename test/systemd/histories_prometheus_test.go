//go:build machines

package systemd

import (
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// In these histories the operator has no mail, but a Prometheus with the files of examples/prometheus. The machines
// have the addresses of that example's targets.

const (
	exampleConfig = "examples/prometheus/prometheus.yml"
	// monitoredTime is how long the availability is measured, and monitoredOutage how much of that an outage takes.
	// Scrapes and evaluations may shift the length of an outage by 35 s, which must stay well below ten points.
	monitoredTime   = 8 * time.Minute
	monitoredOutage = 150 * time.Second
	// scrapeAndEvaluation is how long a change may take to reach the rules.
	scrapeAndEvaluation = 35 * time.Second
)

func TestHistoryPrometheusWithOneBalancerLeft(t *testing.T) {
	s := monitorWithExample(setUpLayer2(newScene(t)), nil)
	lost := s.listStandbys()
	s.playAlert("BuoyClientsNotServed", time.Minute, func() { cutPowerOfAll(lost) }, func() { switchOnTogether(lost) })
}

func TestHistoryPrometheusWithARevokedToken(t *testing.T) {
	s := monitorDroplets(t)
	s.cloud.RevokeToken("web")
	s.playAlert("BuoyClientsNotServed", time.Minute,
		func() { s.holder.run("systemctl stop haproxy") },
		func() { s.cloud.AddToken("web", token, dotest.AssignScopes()...) })
}

func TestHistoryPrometheusWithoutMembers(t *testing.T) {
	s := monitorDroplets(t)
	s.playAlert("BuoyNoMemberAnswers", 2*time.Minute,
		func() { cutPowerOfAll(s.machines) }, func() { switchOnTogether(s.machines) })

	// Prometheus loses its power with the members. It then has their last values, and has not seen them end.
	s.killPrometheus()
	cutPowerOfAll(s.machines)
	s.startPrometheus()
	s.awaitAlert("BuoyNoMemberAnswers", time.Now(), 2*time.Minute)
}

func TestHistoryPrometheusDuringMaintenance(t *testing.T) {
	monitorDroplets(t).playMaintenance()
}

func TestHistoryPrometheusDuringMaintenanceOnLayer2(t *testing.T) {
	monitorWithExample(setUpLayer2(newScene(t)), nil).playMaintenance()
}

// TestHistoryPrometheusWithoutAQuorum leaves only the holder with a daemon, and then only a standby. HAProxy keeps
// serving on the holder.
func TestHistoryPrometheusWithoutAQuorum(t *testing.T) {
	s := monitorDroplets(t)
	standbys := s.listStandbys()
	runOnAll(standbys, "systemctl stop buoy")
	s.wantServedWithoutAlert()
	s.holder.run("systemctl stop buoy")
	standbys[0].run("systemctl start buoy")
	s.awaitValue(fmt.Sprintf("buoy_clients_served{node=%q}", standbys[0].name), 1)
	s.awaitValue("count(buoy_clients_served)", 1)
}

// TestHistoryPrometheusDuringAnUpgrade has one member of this release, and two of the previous one.
func TestHistoryPrometheusDuringAnUpgrade(t *testing.T) {
	s := monitorDroplets(t)
	upgraded, deb := s.machines[2], packPreviousRelease(t, "released.deb")
	for _, m := range s.listAllBut(upgraded) {
		m.copyToHome(deb)
		m.runAndAwaitRestart("buoy",
			"apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./released.deb")
		m.awaitOwnReturn()
	}
	upgraded.run("buoy drain")
	s.awaitValue(`count(buoy_info)`, 3)
	upgraded.addFirewallRules("input tcp dport 7400 drop", "output tcp dport 7400 drop", lostAPI,
		"output tcp dport 80 oifname eth1 drop")
	s.awaitValue("min(buoy_clients_served)", 0)
	s.wantServedWithoutAlert()
	upgraded.removeFirewallRules()
	s.awaitValue("min(buoy_clients_served)", 1)
	runOnAll(s.machines, "systemctl stop haproxy")
	s.awaitAlert("BuoyClientsNotServed", s.awaitClient(false), time.Minute)
}

// monitoredScene is a cluster without alert targets, a client and the example's Prometheus.
type monitoredScene struct {
	*outageScene
	dataDir        string
	killPrometheus func()
	// began is when Prometheus had its first verdict. unserved is how long the client has not been served since.
	began    time.Time
	unserved atomic.Int64
}

// monitorDroplets sets up three droplets, and monitors them.
func monitorDroplets(t *testing.T) *monitoredScene {
	t.Helper()
	s, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	s.setUp()
	return monitorWithExample(s, cloud)
}

// monitorWithExample opens the members' metrics as the example says, and starts Prometheus and the client.
func monitorWithExample(base *scene, cloud *dotest.Server) *monitoredScene {
	base.t.Helper()
	s := &monitoredScene{
		outageScene: &outageScene{scene: base, cloud: cloud, upSince: time.Now()}, dataDir: base.t.TempDir(),
	}
	s.awaitRest()
	for _, m := range s.machines {
		m.run("echo http: " + m.address + ":7401 >>/etc/buoy/buoy.yaml")
		s.restartDaemon(m)
	}
	s.startPrometheus()
	s.awaitValue("sum(buoy_clients_served)", float64(len(s.machines)))
	s.awaitValue("cluster:buoy_clients_served:max", 1)
	s.began = time.Now()
	var client sync.WaitGroup
	s.t.Cleanup(client.Wait)
	client.Go(s.addUpOutages)
	return s
}

func (s *monitoredScene) startPrometheus() {
	s.t.Helper()
	s.prometheus, s.killPrometheus = runPrometheus(s.t, exampleConfig, s.dataDir)
}

// restartDaemon restarts the daemon of m, and waits until the cluster is at rest.
func (s *monitoredScene) restartDaemon(m *machine) {
	s.t.Helper()
	m.runAndAwaitRestart("buoy", "systemctl restart buoy")
	m.awaitOwnReturn()
	s.awaitRest()
}

// addUpOutages requests pages until the test ends, and adds the time of those that fail to s.unserved.
func (s *monitoredScene) addUpOutages() {
	last := time.Now()
	for tick := time.Tick(250 * time.Millisecond); s.t.Context().Err() == nil; <-tick {
		s.askAsClient()
		if s.upSince.IsZero() { // Only this goroutine changes it.
			s.unserved.Add(int64(time.Since(last)))
		}
		last = time.Now()
	}
}

// playAlert wants the critical alert to fire within limit after cause has begun an outage, and until repair has ended
// that outage. Then it compares the availability with the client's.
func (s *monitoredScene) playAlert(alert string, limit time.Duration, cause, repair func()) {
	s.t.Helper()
	cause()
	began := s.awaitClient(false)
	s.awaitAlert(alert, began, limit)
	for time.Since(began) < monitoredOutage {
		if _, err := s.prometheus.queryValue(s.t.Context(), selectFiring(alert)); err != nil {
			s.t.Fatalf("the alert has ended after %v of the outage: %v", time.Since(began), err)
		}
		time.Sleep(time.Second)
	}
	repair()
	s.awaitClient(true)
	s.awaitValue(`count(ALERTS{severity="critical"}) or vector(0)`, 0)
	time.Sleep(time.Until(s.began.Add(monitoredTime)))
	s.wantClientsAvailability()
	const others = `count_over_time(ALERTS{alertname=~"BuoyClientsNotServed|BuoyNoMemberAnswers", alertname!=%q,
		alertstate="firing"}[1d])`
	if fired, err := s.prometheus.query(s.t.Context(), fmt.Sprintf(others, alert)); err != nil || len(fired) > 0 {
		s.t.Errorf("one outage has fired both alerts: %v, %v", fired, err)
	}
}

// playMaintenance wants six restarts and a drain of the holder for 90 s to fire nothing.
func (s *monitoredScene) playMaintenance() {
	s.t.Helper()
	for range 2 {
		for _, m := range s.machines {
			s.restartDaemon(m)
			time.Sleep(10 * time.Second) // The restarts must spread over several scrapes.
		}
	}
	drained := s.holder
	drained.run("buoy drain; systemctl stop haproxy")
	time.Sleep(90 * time.Second)
	drained.run("systemctl start haproxy; buoy undrain")
	s.awaitRest()
	time.Sleep(scrapeAndEvaluation)
	s.prometheus.wokeNobody(s.t)
	s.wantClientsAvailability()
}

// wantServedWithoutAlert wants Prometheus to count the clients as served after a minute, and BuoyClientsNotServed not
// to have fired until then.
func (s *monitoredScene) wantServedWithoutAlert() {
	s.t.Helper()
	time.Sleep(time.Minute)
	s.awaitClient(true)
	s.awaitValue("cluster:buoy_clients_served:max", 1)
	query := "count_over_time(" + selectFiring("BuoyClientsNotServed") + "[1d])"
	if fired, err := s.prometheus.query(s.t.Context(), query); err != nil || len(fired) > 0 {
		s.t.Errorf("clients are served, and an alert has fired: %v, %v", fired, err)
	}
}

// selectFiring returns the query for a critical alert of the cluster while it fires.
func selectFiring(alert string) string {
	return fmt.Sprintf(`ALERTS{alertname=%q, alertstate="firing", severity="critical", cluster!=""}`, alert)
}

// awaitAlert waits until the alert fires, and wants that to be at most limit after since.
func (s *monitoredScene) awaitAlert(alert string, since time.Time, limit time.Duration) {
	s.t.Helper()
	var seconds float64
	testutil.Eventually(s.t, alert+" fires", func(ctx context.Context) (err error) {
		seconds, err = s.prometheus.queryValue(ctx, "timestamp("+selectFiring(alert)+")")
		return err
	})
	delay := time.UnixMilli(int64(seconds * 1000)).Sub(since).Round(100 * time.Millisecond)
	s.t.Logf("%s has fired after %v", alert, delay)
	if delay < 0 || delay > limit {
		s.t.Errorf("want that within %v", limit)
	}
}

// awaitValue waits until a query finds one series, with the value want.
func (s *monitoredScene) awaitValue(query string, want float64) {
	s.t.Helper()
	testutil.Eventually(s.t, fmt.Sprint(query, " is ", want), func(ctx context.Context) error {
		got, err := s.prometheus.queryValue(ctx, query)
		if err == nil && got != want {
			return fmt.Errorf("it is %v", got)
		}
		return err
	})
}

// wantClientsAvailability wants the manual's query for a month to be within ten points of what the client has got.
func (s *monitoredScene) wantClientsAvailability() {
	s.t.Helper()
	page, err := os.ReadFile("docs/metrics.md")
	s.holder.must(err)
	query := regexp.MustCompile("(?s)\n## Availability\n.*?```promql\n(.*?)```").FindSubmatch(page)
	if query == nil {
		s.t.Fatal("docs/metrics.md has no query for the availability")
	}
	got, err := s.prometheus.queryValue(s.t.Context(), string(query[1]))
	s.holder.must(err)
	want := 1 - float64(s.unserved.Load())/float64(time.Since(s.began))
	s.t.Logf("the availability is %.1f %% for Prometheus, and %.1f %% for the client", 100*got, 100*want)
	if math.Abs(got-want) > 0.1 {
		s.t.Error("want at most ten points between them")
	}
}

func cutPowerOfAll(machines []*machine) {
	for _, m := range machines {
		m.cutPower()
	}
}
