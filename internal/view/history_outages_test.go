package view_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

var midnight = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

func atSecond(n float64) time.Time { return midnight.Add(time.Duration(n * float64(time.Second))) }

// records is the record of one member. Its methods append to it.
type records struct {
	member string
	faults []view.Fault
}

func recordsOf(member string) records { return records{member: member} }

func (r records) fault(member string, code view.Code, topic view.Topic, from, until float64) records {
	finding := view.NewFinding(code, member+" "+string(code)).About(member)
	finding.Topic = topic
	f := view.NewFault(finding, r.member, atSecond(from))
	f.Until = new(atSecond(until))
	r.faults = append(slices.Clone(r.faults), f)
	return r
}

// outage appends an outage whose beginning is known. HAProxy has failed on member.
func (r records) outage(member string, from, until float64) records {
	return r.fault(member, view.HolderDown, view.TopicBalancer, from, until).asOutage(true)
}

// doubt appends the doubt of a member without a leader, to which member is silent.
func (r records) doubt(member string, from, until float64) records {
	return r.fault(member, view.NoLeader, view.TopicContact, from, until).asOutage(false)
}

func (r records) asOutage(isCertain bool) records {
	last := &r.faults[len(r.faults)-1]
	*last = last.AsOutage(view.OutageCause{IsCertain: isCertain, MayStand: last.Code == view.Certificate})
	last.NoticedAt = new(last.At)
	return r
}

// unseenEnd says that the member has not seen the end of its last record.
func (r records) unseenEnd() records {
	r.faults[len(r.faults)-1].AtLeast = true
	return r
}

func (r records) gap(from, until float64) records {
	r.faults = view.AddGap(r.faults, r.member, atSecond(from), atSecond(until))
	return r
}

// restarts appends a short gap every ten seconds.
func (r records) restarts(count int) records {
	for i := range count {
		r = r.gap(float64(100+10*i), float64(100+10*i)+0.3)
	}
	return r
}

// reboots appends a gap of ten seconds every twenty.
func (r records) reboots(count int) records {
	for i := range count {
		r = r.gap(float64(100+20*i), float64(110+20*i))
	}
	return r
}

func (r records) firstStart(at float64) records {
	r.faults = view.AddGap(r.faults, r.member, time.Time{}, atSecond(at))
	return r
}

// describeRows returns the rows about outages and unknown times.
func describeRows(members []records) string {
	var all [][]view.Fault
	for _, r := range members {
		all = append(all, r.faults)
	}
	var rows []string
	for _, f := range view.MergeFaults(atSecond(3600), all...) {
		at := f.At.Sub(midnight).Seconds()
		if f.Code == view.NotRunning {
			rows = append(rows, fmt.Sprintf("%v: %s unknown", at, f.FormatLength()))
		} else if len(f.Outages) > 0 {
			rows = append(rows, fmt.Sprintf("%v: %s %s", at, f.FormatLength(), f.Explain()))
		}
	}
	return strings.Join(rows, "; ")
}

func TestEachOutageIsOneRow(t *testing.T) {
	lb1, lb2, lb3 := recordsOf("lb1"), recordsOf("lb2"), recordsOf("lb3")
	for name, test := range map[string]struct {
		members []records
		want    string
	}{
		"the quorum is lost meanwhile": {
			[]records{lb1.outage("lb1", 0, 3).unseenEnd().outage("lb1", 12, 16), lb3.doubt("lb1", 3, 11).unseenEnd()},
			"0: 16s lb1 unserved. Clients may have been affected, and certainly were for a part of that time",
		},
		"the next holder fails too": {
			[]records{lb1.outage("lb1", 0, 2).outage("lb2", 2.5, 30)}, "0: 30s lb1 unserved. Clients were affected",
		},
		"the leader is killed before it has stored the end": {
			[]records{lb1.outage("lb1", 0, 2).unseenEnd(), lb2.outage("lb1", 12, 20)},
			"0: 20s lb1 unserved. Clients were affected",
		},
		"clients are served in between": {
			[]records{lb1.outage("lb1", 0, 2).outage("lb1", 12, 20)},
			"0: 2s lb1 unserved. Clients were affected; 12: 8s lb1 unserved. Clients were affected",
		},
		"the fault comes and goes": {
			[]records{lb1.outage("lb1", 0, 4).outage("lb1", 7, 11)}, "0: 8s lb1 unserved. Clients were affected",
		},
		"the fault is much older": {
			[]records{lb1.fault("lb1", view.Bridged, view.TopicBalancer, 0, 600).outage("lb1", 600, 605)},
			"600: 5s lb1 unserved. Clients were affected",
		},
		"a doubt becomes certain at once": {
			[]records{lb1.fault("lb1", view.Stalls, view.TopicBalancer, 0, 0.3).asOutage(false).outage("lb1", 0.3, 5)},
			"0: 5s lb1 unserved. Clients were affected",
		},
		"a doubt stands for an hour": {
			[]records{lb1.fault("lb1", view.Certificate, view.TopicServers, 0, 3000).asOutage(false).outage("lb1", 600, 609)},
			"0: 50m0s lb1 certificate. Clients may have been affected; 600: 9s lb1 unserved. Clients were affected",
		},
		"a quick failover": {
			[]records{lb1.outage("lb1", 0, 0.02).fault("lb1", view.FailedCheck, view.TopicBalancer, 0.02, 60)},
			"0: 1m0s lb1 check. Clients were affected for 20ms",
		},
		"a moment without a holder, in a planned move": {
			[]records{lb2.fault("", view.Unheld, "", 0, 0.1).asOutage(true)}, "",
		},
		"a long time without a holder": {
			[]records{lb2.fault("", view.Unheld, "", 0, 9).asOutage(true)}, "0: 9s unheld. Clients were affected",
		},
		"a member is isolated under two leaders": {
			[]records{
				lb1.fault("lb3", view.Unanswered, view.TopicContact, 0, 60).unseenEnd().outage("lb1", 59.7, 60),
				lb2.fault("lb3", view.Unanswered, view.TopicContact, 61, 600), lb3.doubt("lb1", 1, 601),
			},
			"59.7: 300ms lb1 unserved. Clients were affected",
		},
		"a member is isolated, and the leader is lost later": {
			[]records{lb1.fault("lb3", view.Unanswered, view.TopicContact, 0, 600).unseenEnd(), lb3.doubt("lb1", 1, 615)},
			"600: at least 15s lb1 no_leader. Clients may have been affected",
		},
	} {
		if got := describeRows(test.members); got != test.want {
			t.Errorf("%s:\n got %q\nwant %q", name, got, test.want)
		}
	}
}

func TestUnknownTimes(t *testing.T) {
	lb1, lb2, lb3 := recordsOf("lb1").firstStart(0), recordsOf("lb2").firstStart(1), recordsOf("lb3").firstStart(2)
	for name, test := range map[string]struct {
		members []records
		want    string
	}{
		"a new cluster":                             {[]records{lb1, lb2, lb3}, ""},
		"one restart after another":                 {[]records{lb1.gap(10, 20), lb2.gap(20, 30), lb3.gap(30, 40)}, ""},
		"one member has run":                        {[]records{lb1.gap(10, 20), lb2.gap(10, 20), lb3}, ""},
		"no member has run":                         {[]records{lb1.gap(10, 25), lb2.gap(12, 20), lb3.gap(8, 22)}, "12: 8s unknown"},
		"the others do not answer":                  {[]records{lb1.gap(10, 25)}, "10: 15s unknown"},
		"a member has joined since":                 {[]records{lb1.gap(10, 25), recordsOf("lb4").firstStart(99)}, "10: 15s unknown"},
		"a restart, while the others do not answer": {[]records{lb1.gap(10, 10.2)}, ""},
		"many restarts later":                       {[]records{lb1.gap(10, 25).restarts(110)}, "10: 15s unknown"},
		"after many longer reboots": {
			[]records{lb1.reboots(40).gap(2000, 2005).gap(2100, 2100.3), lb2.gap(2000, 2005)}, "2000: 5s unknown",
		},
		"starts fail": {[]records{lb1.gap(10, 25).gap(25.1, 30).gap(30.1, 35)}, "10: 25s unknown"},
		"within an outage": {
			[]records{lb1.outage("lb1", 10, 12).unseenEnd().gap(18, 25).outage("lb1", 25, 30)},
			"10: at least 8s lb1 unserved. Clients were affected; 18: 7s unknown; 25: 5s lb1 unserved. Clients were affected",
		},
	} {
		if got := describeRows(test.members); got != test.want {
			t.Errorf("%s:\n got %q\nwant %q", name, got, test.want)
		}
	}
}

// TestRecordOfPreviousReleaseOpensWhole reads a faults.json that a daemon of that release has written.
func TestRecordOfPreviousReleaseOpensWhole(t *testing.T) {
	data, err := os.ReadFile("testdata/faults-9f2802ac.json")
	var stored []view.Fault
	if err != nil || json.Unmarshal(data, &stored) != nil {
		t.Fatal(err)
	}
	now := stored[len(stored)-1].End(time.Time{}).Add(time.Hour)
	shown := view.Timeline{Faults: view.MergeFaults(now, stored)}.WithOutageEntries().Faults
	for _, record := range stored {
		isShown := func(f view.Fault) bool {
			covers := !f.At.After(record.At) && !f.End(now).Before(record.End(now))
			return covers && f.Member == record.Member && (record.Health == view.HealthWarning || f.Health == record.Health)
		}
		if !slices.ContainsFunc(shown, isShown) {
			t.Errorf("no entry has %+v", record)
		}
	}
}
