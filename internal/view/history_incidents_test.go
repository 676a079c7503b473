package view_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestIncidents(t *testing.T) {
	began := time.Now().UTC()
	record := func(seenBy, member string, code view.Code, from, until int) view.Fault {
		f := view.NewFault(view.NewFinding(code, string(code)).About(member), seenBy, began.Add(time.Duration(from)*time.Second))
		f.Until = new(began.Add(time.Duration(until) * time.Second))
		return f
	}
	unfinished := func(f view.Fault) view.Fault {
		f.AtLeast = true
		return f
	}
	red := func(f view.Fault) view.Fault {
		f.Health = view.HealthDegraded
		return f
	}
	datedBack := func(f view.Fault) view.Fault {
		f.At, f.NoticedAt = f.At.Add(-5*time.Second), new(f.At)
		return f
	}
	for name, tc := range map[string]struct {
		records []view.Fault
		want    string
	}{
		"the beginning of an outage is known": {
			[]view.Fault{datedBack(red(record("lb3", "lb1", view.NoLeader, 5, 12)))},
			"lb1 degraded 12s no_leader. Clients may have been affected",
		},
		"the quorum returns without the holder": {
			[]view.Fault{
				unfinished(datedBack(red(record("lb3", "lb1", view.NoLeader, 5, 12)))),
				red(record("lb2", "lb1", view.Unanswered, 13, 14)), record("lb2", "lb1", view.Unanswered, 14, 20),
			},
			"lb1 degraded 14s no_leader. Clients may have been affected, and certainly were for a part of that time",
		},
		"an isolated node has lost the leader before the leader has missed it": {
			[]view.Fault{
				record("lb1", "lb3", view.Unanswered, 2, 50), datedBack(red(record("lb3", "lb1", view.NoLeader, 5, 51))),
			},
			"lb3 warning 48s unanswered",
		},
		"the checks pass later than the clients are served": {
			[]view.Fault{red(record("lb1", "lb1", view.Bridged, 0, 5)), record("lb1", "lb1", view.Bridged, 5, 8)},
			"lb1 degraded at least 5s bridged. Clients were affected",
		},
		"two leaders in turn": {
			[]view.Fault{record("lb1", "lb3", view.Unanswered, 0, 60), record("lb2", "lb3", view.Unanswered, 62, 120), record("lb2", "lb3", view.Unanswered, 200, 210)},
			"lb3 warning 2m0s unanswered; lb3 warning 10s unanswered",
		},
		"the leader is killed": {[]view.Fault{unfinished(record("lb1", "lb3", view.Unanswered, 0, 12))}, "lb3 warning at least 12s unanswered"},
		"its successor sees the end": {
			[]view.Fault{unfinished(record("lb1", "lb3", view.Unanswered, 0, 12)), record("lb2", "lb3", view.Unanswered, 22, 25)}, "lb3 warning 25s unanswered",
		},
		"the clock is set back": {[]view.Fault{record("lb1", "lb3", view.Unanswered, 100, 10)}, "lb3 warning at least 0s unanswered"},
		"a short outage begins a long fault": {
			[]view.Fault{
				red(record("lb1", "lb1", view.ClientsCutOff, 0, 2)), red(record("lb2", "lb1", view.ClientsCutOff, 1, 3)),
				record("lb2", "lb1", view.PubliclyUnreachable, 3, 50),
			},
			"lb1 warning 50s publicly_unreachable. Clients were affected for at least 3s",
		},
		"an isolated node has believed in an outage": {
			[]view.Fault{record("lb1", "lb3", view.Unanswered, 0, 50), red(record("lb3", "lb1", view.NoLeader, 5, 51))}, "lb3 warning 50s unanswered",
		},
		"the site was down": {
			[]view.Fault{red(record("lb3", "lb1", view.NoLeader, 0, 50))},
			"lb1 degraded at least 50s no_leader. Clients may have been affected",
		},
		"a lost link takes the API with it": {
			[]view.Fault{record("lb2", "lb1", view.CannotWrite, 0, 55), record("lb2", "lb1", view.PubliclyUnreachable, 10, 50)}, "lb1 warning 40s publicly_unreachable",
		},
		"the API fails for longer": {
			[]view.Fault{record("lb2", "lb1", view.CannotWrite, 0, 120), record("lb2", "lb1", view.PubliclyUnreachable, 10, 50)},
			"lb1 warning 2m0s cannot_write; lb1 warning 40s publicly_unreachable",
		},
	} {
		var got []string
		for _, f := range view.MergeFaults(began.Add(time.Hour), tc.records) {
			got = append(got, fmt.Sprintf("%s %s %s %s", f.Member, f.Health, f.FormatLength(), f.Explain()))
		}
		if strings.Join(got, "; ") != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestScriptsAlsoGetTheOutageAsAnEntry(t *testing.T) {
	began := time.Now().UTC()
	// A record that ends at 0 still lasts.
	record := func(code view.Code, from, until int) view.Fault {
		f := view.NewFinding(code, string(code)).About("lb1")
		f.Topic = view.TopicBalancer
		fault := view.NewFault(f, "lb2", began.Add(time.Duration(from)*time.Second))
		if code == view.HolderDown {
			fault = fault.AsOutage(view.OutageCause{IsCertain: true})
		}
		if until > 0 {
			fault.Until = new(began.Add(time.Duration(until) * time.Second))
		}
		return fault
	}
	for name, tc := range map[string]struct {
		records []view.Fault
		want    string
	}{
		"a failover under two leaders": {
			[]view.Fault{record(view.FailedCheck, 0, 60), record(view.HolderDown, 1, 2), record(view.HolderDown, 2, 4)},
			"check warning 1m0s; unserved degraded 3s",
		},
		"two outages in one incident": {
			[]view.Fault{record(view.FailedCheck, 0, 60), record(view.HolderDown, 1, 4), record(view.HolderDown, 7, 9)},
			"check warning 1m0s; unserved degraded 8s",
		},
		"the outage lasts": {
			[]view.Fault{record(view.FailedCheck, 0, 0), record(view.HolderDown, 1, 2), record(view.HolderDown, 2, 0)},
			"check degraded ongoing; unserved degraded ongoing",
		},
		"the incident is the outage": {[]view.Fault{record(view.HolderDown, 0, 9)}, "unserved degraded at least 9s"},
		"no client has noticed":      {[]view.Fault{record(view.FailedCheck, 0, 9)}, "check warning 9s"},
	} {
		forScripts := view.Timeline{Faults: view.MergeFaults(began.Add(time.Hour), tc.records)}.WithOutageEntries()
		var got []string
		for _, f := range forScripts.Faults {
			got = append(got, fmt.Sprint(f.Code, " ", f.Health, " ", f.FormatLength()))
			if f.PartOf != nil && (f.Outages != nil || !f.PartOf.Equal(began)) {
				t.Errorf("%s: the entry for the outage must point to its incident, and not repeat the outages: %+v", name, f)
			}
		}
		if strings.Join(got, "; ") != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
		if incidents := slices.DeleteFunc(forScripts.Faults, func(f view.Fault) bool { return f.PartOf != nil }); len(incidents) != 1 {
			t.Errorf("%s: the entries without part_of are %+v", name, incidents)
		}
	}
}
