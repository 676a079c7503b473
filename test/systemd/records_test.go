//go:build machines

package systemd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file compare what the history and the journal say with what has happened.

// readJournal logs the journal of the daemon on m, and expects each of the texts in it.
func (m *machine) readJournal(texts ...string) {
	m.t.Helper()
	journal := m.run("journalctl -u buoy -o short-precise --no-hostname --no-pager")
	m.t.Logf("%s# journalctl -u buoy\n%s", m.name, journal)
	for _, text := range texts {
		if !strings.Contains(journal, text) {
			m.t.Errorf("the journal of %s lacks %q", m.name, text)
		}
	}
}

// TestLossesAreInTheHistoryAfterRecover recovers the cluster while a client gets nothing.
func TestLossesAreInTheHistoryAfterRecover(t *testing.T) {
	s := newLossScene(t, false)
	c := startPollingClient(t, s.deliver)
	survivor, lost, offered := s.loseMajority()
	survivor.awaitOutput("the record of the outage", "buoy history --faults | tr -s '\n ' ' '", "may have been affected")
	for _, command := range offered[len(offered)-3:] {
		survivor.runInTerminal(command)
	}
	s.awaitServedBy(survivor.name)
	survivor.awaitOutput("the move", "buoy history", s.holder.name+" was lost")
	c.end()
	c.done.Wait()
	outage := c.gap
	t.Logf("clients got nothing for %v\n%s", outage, survivor.run("buoy history; buoy history --faults"))

	var events []view.Event
	survivor.must(json.Unmarshal([]byte(survivor.run("buoy history --faults --json")), &events))
	// buoy needs a few seconds to notice the outage, and the client may wait for a request to time out.
	isAbout := func(length time.Duration) bool { return length <= outage+time.Second && length > outage/2 }
	for what, matches := range map[string]func(view.Event) bool{
		"the outage": func(e view.Event) bool {
			f := e.Fault
			return f != nil && f.Member == s.holder.name && f.Health == view.HealthDegraded && f.Until != nil && isAbout(f.Until.Sub(f.At))
		},
		"the recovery": func(e view.Event) bool {
			return e.Fault != nil && strings.Contains(e.Fault.Fact, "recovered on "+survivor.name)
		},
		"the move": func(e view.Event) bool {
			return e.Move != nil && e.Move.From == s.holder.name && isAbout(time.Duration(e.Move.StagesMS.Total)*time.Millisecond)
		},
	} {
		if !slices.ContainsFunc(events, matches) {
			t.Errorf("the history lacks %s", what)
		}
	}
	survivor.readJournal(fmt.Sprintf(`missing="%s, %s"`, lost[0].name, lost[1].name), "leader="+survivor.name)
}

// TestLossesAreInTheJournal plays a failover, the loss of a member, the loss of the quorum, and the return of the members.
func TestLossesAreInTheJournal(t *testing.T) {
	s := newLossScene(t, false)
	first := s.holder
	first.run("systemctl stop haproxy")
	first.awaitOutput("the failover", "buoy history", "HAProxy was not running")
	first.run("systemctl start haproxy")
	s.awaitRest()
	second := s.holder
	second.cutPower()
	others := slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m == second })
	others[0].awaitFirstWarning(second.name + " does not answer")
	others[1].cutPower()
	others[0].awaitOutput("the missing members", "journalctl -u buoy", "no quorum")
	second.switchOn()
	others[1].switchOn()
	s.awaitRest()
	others[0].readJournal("leader="+first.name, "leader="+second.name, "missing=")
	others[1].readJournal()
}
