package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/test/testutil"
)

// doctorTest is a sandbox whose lb1 has not joined lb2 yet.
type doctorTest struct {
	*testing.T
	cluster  *sandbox.Cluster
	lb1, lb2 *sandbox.Node
	expected string // a part of a finding to ignore
}

func newDoctorTest(t *testing.T) *doctorTest {
	t.Helper()
	p := &doctorTest{T: t, expected: "none"}
	binary, err := exec.LookPath("buoy") // the same as in the scripts
	p.must(err)
	p.cluster, err = sandbox.New(t.Context(), sandbox.Options{Binary: binary, Priorities: []int{110, 105}})
	p.must(err)
	t.Cleanup(p.cluster.Close)
	p.cluster.Cloud.SetLimits(dotest.Limits{Hour: 1e6, Minute: 1e6})
	p.lb1, p.lb2 = p.cluster.Node("lb1"), p.cluster.Node("lb2")
	p.must(p.lb2.WriteConfig(sandbox.Settings{Priority: 105, Timing: "wan"}))
	p.must(p.lb1.StartHAProxy(t.Context()))
	p.must(p.lb2.StartHAProxy(t.Context()))
	p.must(p.lb2.StartDaemon(t.Context()))
	_, err = p.lb2.Buoy(t.Context(), "init")
	p.must(err)
	_, err = sandboxtest.WaitHolder(t.Context(), p.cluster, "lb2")
	p.must(err)
	p.reset()
	return p
}

// subtest returns p for a subtest.
func (p *doctorTest) subtest(t *testing.T) *doctorTest {
	sub := *p
	sub.T = t
	return &sub
}

func (p *doctorTest) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// reset restores the files of lb1 and its droplet.
func (p *doctorTest) reset() {
	p.Helper()
	p.must(p.lb1.WriteConfig(sandbox.Settings{Priority: 110, NoPreempt: true, Timing: "wan", Peers: []string{p.lb2.Address}}))
	for _, name := range []string{"secret", "do-token"} {
		good, err := os.ReadFile(filepath.Join(p.lb2.Dir, name))
		p.must(err)
		p.write(name, string(good), 0o600)
	}
	p.droplet("nyc3", p.lb1.Anchor)
}

func (p *doctorTest) write(name, text string, mode os.FileMode) string {
	p.Helper()
	path := filepath.Join(p.lb1.Dir, name)
	testutil.WriteFile(p.T, path, text, mode)
	return path
}

func (p *doctorTest) droplet(region, anchor string) {
	p.cluster.Cloud.AddDroplet(dotest.Droplet{ID: p.lb1.Droplet, Name: "lb1", Region: region, AnchorIPv4: netip.MustParseAddr(anchor)})
}

// edit replaces text in lb1's configuration.
func (p *doctorTest) edit(pattern, by string) {
	p.Helper()
	old, err := os.ReadFile(p.lb1.ConfigFile())
	p.must(err)
	edited := regexp.MustCompile(pattern).ReplaceAllString(string(old), by)
	if edited == string(old) {
		p.Fatalf("no %s in\n%s", pattern, old)
	}
	p.write("buoy.yaml", edited, 0o600)
}

// nameWrongSocket puts a stats socket that does not exist into lb1's configuration, so that the doctor finds no HAProxy.
func (p *doctorTest) nameWrongSocket(path string) {
	p.Helper()
	check := healthcheck.NewHAProxy(path, "", 0)
	defer check.Close()
	if pid := check.Check(p.Context()).Process; pid != 0 {
		p.Skipf("the doctor would examine this machine's own HAProxy, process %d; stop haproxy.service to run this test", pid)
	}
	p.edit(`socket: .*haproxy\.sock`, "socket: "+path)
}

// examine runs `buoy doctor` on lb1 and returns the problems and warnings.
func (p *doctorTest) examine() []doctor.Finding {
	p.Helper()
	out, err := p.lb1.Buoy(p.Context(), "doctor", "--json")
	var all, found []doctor.Finding
	if jsonErr := json.Unmarshal([]byte(out), &all); jsonErr != nil || len(all) == 0 {
		p.Fatalf("%v, %v: %s", jsonErr, err, out)
	}
	problem := false
	for _, f := range all {
		if (f.State == doctor.Problem || f.State == doctor.Warning) && !strings.Contains(f.Found, p.expected) {
			found = append(found, f)
		}
		problem = problem || f.State == doctor.Problem
	}
	var exit *exec.ExitError
	if errors.As(err, &exit) != problem || (problem && exit.ExitCode() != exitFailure) {
		p.Errorf("%v with %v", err, found)
	}
	return found
}

func TestE2EDoctorFindsWhatIsWrong(t *testing.T) {
	testutil.Slow(t)
	p := newDoctorTest(t)
	p.shows("^$") // nothing is wrong
	for _, c := range doctorCases {
		t.Run(c.name, func(t *testing.T) {
			p := p.subtest(t)
			defer p.reset()
			c.cause(p)
			p.finds(c.check, c.found, c.remedy)
		})
	}
	t.Run("a stats socket that the daemon's user cannot read", func(t *testing.T) {
		p := p.subtest(t)
		defer p.reset()
		defer p.hideStatsSocket()()
		p.finds("check haproxy", "haproxy.sock: permission denied: add buoy to the group haproxy", "stats socket .*haproxy.sock mode 660 group haproxy")
		p.expected = "haproxy.sock"
		p.edit(`socket: .*/buoy\.sock`, "socket: /buoy.sock")
		p.finds("socket", "socket /buoy.sock: permission denied", "set another path with socket:")
	})
	t.Run("a daemon that runs", func(t *testing.T) {
		p.subtest(t).runningDaemon()
	})
	t.Run("a daemon whose clock is wrong", func(t *testing.T) {
		p := p.subtest(t)
		defer p.reset()
		p.edit(`api_url: .*`, "api_url: "+p.apiBehind(24*time.Hour))
		p.must(p.lb1.StartDaemon(p.Context()))
		defer func() { _ = p.lb1.Daemon.Stop(p.Context()) }()
		const warning = `lb1: the clock is 24h0m0s ahead of the API's`
		testutil.Eventually(p, "the daemon warns", func(ctx context.Context) error {
			status, _ := p.lb1.Buoy(ctx, "status")
			if !strings.Contains(status, warning) {
				return errors.New(status)
			}
			return nil
		})
		p.expected = "two voters"
		p.finds("clock", "ahead of the API's", "timedatectl set-ntp true") // once
	})
}

// runningDaemon tests that each warning of the daemon is reported once, even if the doctor finds the same.
func (p *doctorTest) runningDaemon() {
	defer func() { _ = p.lb1.Daemon.Stop(p.Context()) }()
	p.must(p.lb1.StartDaemon(p.Context()))
	p.finds("cluster", "two voters cannot survive the loss of either", "add a witness or a third balancer")
	p.expected = "two voters"

	p.edit(`verify_interval: .*`, "verify_interval: 20s")
	p.finds("member lb2", "provider differs", "restart one daemon after the other")
	p.must(p.lb1.Daemon.Stop(p.Context()))
	p.must(p.lb1.StartDaemon(p.Context()))
	p.finds("member lb2", "provider differs", "restart one daemon after the other")
	p.reset()
	p.finds("cluster", "differs from that on .* in settings that must agree", "make them agree")
}

// hideStatsSocket makes the stats socket unreadable for the daemon. As root it changes the owner of the daemon's files,
// and so the user that the doctor becomes.
func (p *doctorTest) hideStatsSocket() (undo func()) {
	p.Helper()
	socket := filepath.Join(p.lb1.Dir, "haproxy.sock")
	if testutil.CheckPrivileges(testutil.GiveFilesAway, testutil.SwitchUsers) != nil {
		p.must(os.Chmod(socket, 0))
		return func() { p.must(os.Chmod(socket, 0o600)) }
	}
	const nobody = 65534
	data := filepath.Join(p.lb1.Dir, "data")
	p.must(os.Chmod(p.cluster.Dir, 0o711))
	p.must(os.Mkdir(data, 0o700))
	own := func(id int) {
		for _, path := range []string{p.lb1.Dir, data, p.lb1.ConfigFile(), filepath.Join(p.lb1.Dir, "secret"), filepath.Join(p.lb1.Dir, "do-token")} {
			p.must(os.Chown(path, id, id))
		}
	}
	own(nobody)
	return func() { own(0) }
}

// finds requires this finding and no other.
func (p *doctorTest) finds(check, text, remedy string) {
	p.Helper()
	p.shows(fmt.Sprintf(`^\w+ +%s +[^\n]*%s[^\n]*\nremedy +[^\n]*%s[^\n]*\n$`, check, text, remedy))
}

// shows waits until the findings match pattern. On a busy machine there may be others at first, because of timeouts.
func (p *doctorTest) shows(pattern string) {
	p.Helper()
	want := regexp.MustCompile(pattern)
	testutil.Eventually(p, "findings that match "+pattern, func(context.Context) error {
		if found := show(p.examine()); !want.MatchString(found) {
			return errors.New(found)
		}
		return nil
	})
}

func show(found []doctor.Finding) string {
	var b strings.Builder
	for _, f := range found {
		output.Finding(&b, string(f.State), f.Check, f.Found, f.Remedy)
	}
	return b.String()
}
