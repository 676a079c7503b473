//go:build machines

package systemd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestFaultsOnAWS lets setup refuse machines that could not take the address, and then moves the address in spite of each fault
// that is usual there.
func TestFaultsOnAWS(t *testing.T) {
	s, region := onAWS(t, 10*time.Second) // longer than the probes need to call a member silent
	refusesUnfitInstance(s.machines[0], region)
	s.beforeJoin = func(m *machine, code string) {
		if m == s.machines[1] {
			refusesStandbyWithoutAPI(m, region, code)
		}
	}
	s.setUp()
	s.transfersQuietly(region)

	region.SetAddressDelay(time.Second)
	for _, fault := range []struct {
		name  string
		begin func()
	}{
		{"credentials that expire", region.ExpireCredentials},
		{"a throttled API", func() {
			for _, action := range []string{awstest.Associate, awstest.Describe} {
				region.Inject(awstest.Fault{Action: action, Effect: awstest.Refuse, Code: "RequestLimitExceeded", Count: 2})
			}
		}},
		{"a clock that is an hour off", func() { region.SetClockOffset(time.Hour) }},
		{"reads that lag", func() { region.SetReadLag(5 * time.Second) }},
	} {
		holder, before, began := s.awaitHolder(region), len(region.Writes()), time.Now()
		fault.begin()
		holder.run("systemctl stop haproxy")
		s.awaitServedBy(slices.DeleteFunc([]string{"lb1", "lb2", "lb3"}, func(name string) bool { return name == holder.name })...)
		t.Logf("%s: served again after %v", fault.name, time.Since(began))
		holder.run("systemctl start haproxy")
		s.awaitHolder(region)
		if targets := listTargets(region.Writes()[before:]); len(targets) != 1 {
			t.Errorf("%s: the address has moved to %q, want one move:\n%s", fault.name, targets, holder.run("buoy history"))
		}
	}
	s.hidesCredentials(region)
}

// refusesUnfitInstance wants setup to refuse a role that can only read, and an instance with another Elastic IP.
func refusesUnfitInstance(m *machine, region *awstest.Server) {
	m.t.Helper()
	m.run("apt install ./buoy_*.deb")
	region.SetRole(instances[0], awstest.ReadOnly)
	m.refusesSetup("", "lacks ec2:AssociateAddress", `"Action": "ec2:AssociateAddress"`, "elastic-ip/eipalloc-")
	region.SetRole(instances[0], awstest.ReadWrite)

	forSSH := netip.MustParseAddr("203.0.113.22")
	region.AddAddress(forSSH, instances[0])
	m.refusesSetup("--ip "+floatingIP.String(), forSSH.String(), "displace")
	if len(region.Writes()) > 0 {
		m.t.Errorf("setup has refused, and yet written: %+v", region.Writes())
	}
	region.ReleaseAddress(forSSH)
	region.SetNoPublic(instances[0], false)
}

// refusesStandbyWithoutAPI wants setup to refuse the second machine while it has no public address, and so no way to the API.
func refusesStandbyWithoutAPI(m *machine, region *awstest.Server, code string) {
	m.t.Helper()
	m.run("apt install ./buoy_*.deb")
	m.writeFile("/root/code", code+"\n")
	region.SetNoPublic(instances[1], true)
	m.refusesSetup("--code-file code", "must reach the API", "VPC endpoint")
	region.SetNoPublic(instances[1], false)
	m.run("rm code")
}

// refusesSetup wants setup to fail with all of these words, and to change no file.
func (m *machine) refusesSetup(flags string, words ...string) {
	m.t.Helper()
	const state = "find /etc/buoy /etc/haproxy -type f -exec sha256sum {} + | sort"
	before := m.run(state)
	out := m.runIgnoringStatus("buoy setup --yes " + flags + " 2>&1 || echo refused")
	m.t.Log(out)
	if after := m.run(state); after != before {
		m.t.Errorf("%s: setup has changed files:\n%s\nwas\n%s", m.name, after, before)
	}
	unwrapped := strings.Join(strings.Fields(out), " ")
	if !strings.HasSuffix(out, "refused\n") || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(unwrapped, w) }) {
		m.t.Fatalf("%s: want setup to refuse with %q", m.name, words)
	}
}

// transfersQuietly moves the address from lb1 to lb2 while the probes work. It wants one write, and no red status until lb1 has
// a new public address and the probes work again.
func (s *scene) transfersQuietly(region *awstest.Server) {
	s.t.Helper()
	first := s.awaitHolder(region)
	s.awaitProbes(region)
	before := len(region.Writes())
	stop := s.watchForRed()
	defer stop()
	first.run("buoy transfer lb2")
	s.awaitServedBy("lb2")
	s.awaitProbes(region)
	s.awaitHolder(region)
	if writes := region.Writes()[before:]; len(writes) != 1 || writes[0].Instance != instances[1] {
		s.t.Errorf("want one write for lb2: %+v\n%s", writes, first.run("buoy history"))
	}
}

// awaitProbes waits until each machine has a public address, which the others probe, and probes of the holder count.
func (s *scene) awaitProbes(region *awstest.Server) {
	s.t.Helper()
	testutil.Eventually(s.t, "the probes work at the present public addresses", func(context.Context) error {
		probed, err := exec.CommandContext(s.t.Context(), "nft", "list set ip gateway probed").Output()
		if err != nil {
			return err
		}
		for _, id := range instances {
			if public := region.PublicAddress(id); !slices.Contains(strings.Fields(strings.ReplaceAll(string(probed), ",", " ")), public.String()) {
				return fmt.Errorf("%s has %v: %s", id, public, probed)
			}
		}
		if v, err := s.machines[0].readStatus(); err != nil || !slices.Contains(v.Addresses[0].WorkingProbes, fsm.ProbeFloatingIP) {
			return fmt.Errorf("no probe of the floating IP counts: %s", s.machines[0].runIgnoringStatus("buoy doctor"))
		}
		return nil
	})
}

// awaitHolder waits until each machine has a public address, is well, and names the holder that the cloud has. A
// warning is allowed, since a member that has failed twice is damped.
func (s *scene) awaitHolder(region *awstest.Server) (holder *machine) {
	s.t.Helper()
	testutil.Eventually(s.t, "all are well", func(context.Context) error {
		holder = s.machines[slices.Index(instances, region.Holder(floatingIP))]
		for i, m := range s.machines {
			v, err := m.readStatus()
			if err != nil || !region.PublicAddress(instances[i]).IsValid() || v.Health == view.HealthDegraded || slices.ContainsFunc(v.Members, isInFault) ||
				v.Addresses[0].State != view.AddressClaimed || v.Addresses[0].Moving != nil || v.Addresses[0].Holder != holder.name {
				return fmt.Errorf("%s: %s", m.name, m.runIgnoringStatus("buoy status"))
			}
		}
		return nil
	})
	return holder
}

func isInFault(m view.Member) bool { return m.State == view.StateFault }

func (m *machine) readStatus() (v view.Status, err error) {
	out := m.runIgnoringStatus("buoy status --json")
	if json.Unmarshal([]byte(out), &v) != nil || len(v.Addresses) == 0 {
		return v, errors.New(out)
	}
	return v, nil
}

// watchForRed reads the status of each machine ten times a second until stop is called. A red one fails the test.
func (s *scene) watchForRed() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var watchers sync.WaitGroup
	for _, m := range s.machines {
		watchers.Go(func() {
			for tick := time.NewTicker(100 * time.Millisecond); ctx.Err() == nil; <-tick.C {
				if v, err := m.readStatus(); err != nil || v.Health == view.HealthDegraded {
					s.t.Errorf("%s shows a red status: %v %+v", m.name, err, v)
					return
				}
			}
		})
	}
	return func() { cancel(); watchers.Wait() }
}

// listTargets returns the instances to which these writes have moved the address. A claim that is repeated moves nothing.
func listTargets(writes []awstest.Write) (targets []string) {
	for _, w := range writes {
		if !w.Accepted.IsZero() {
			targets = append(targets, w.Instance)
		}
	}
	return slices.Compact(targets)
}

// hidesCredentials wants no token file, and none of the cloud's secrets in what the machines let out.
func (s *scene) hidesCredentials(region *awstest.Server) {
	s.t.Helper()
	for _, m := range s.machines {
		m.writeFile("/root/secrets", strings.Join(region.Secrets(), "\n")+"\n")
		m.keepsItsSecrets("/root/secrets")
		if files := m.run("rm secrets; ls /etc/buoy"); strings.Contains(files, "token") {
			s.t.Errorf("%s has a token file:\n%s", m.name, files)
		}
	}
}
