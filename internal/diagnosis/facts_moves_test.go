package diagnosis_test

import (
	"cmp"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

func TestMoveSaysWhatItsFormerHolderWas(t *testing.T) {
	for want, move := range map[string]fsm.Transition{
		"":                              {},
		"lb2":                           {From: "lb2", Code: fsm.MoveDrift},
		"instance 199":                  {From: "199", Code: fsm.MoveDrift},
		"MAC address 02:00:00:00:00:07": {From: "02:00:00:00:00:07", Code: fsm.MoveFirst},
		"removed":                       {From: "removed", FromHasLeft: true},
		"former":                        {From: "199", FormerMember: "former"},
		"keepalived":                    {From: "keepalived", Code: fsm.MoveOther},
	} {
		s := diagnosis.Facts{Members: []view.Member{{ID: "lb1"}, {ID: "lb2"}}}
		move.To = "lb1"
		s.History = []fsm.Transition{move}
		if got := s.Moves()[0].DescribeFrom(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestHowLongAMoveHasAffectedClients(t *testing.T) {
	const total = 4 * time.Second
	failing, hang := fsm.Failure{Backends: "app"}, fsm.Failure{Symptom: fsm.SymptomHang}
	gone := fsm.Check{Known: true, Fault: true, Cause: fsm.CauseGone}
	haproxyGone := fsm.Report{Service: &fsm.Service{}, Checks: []fsm.Check{gone}}
	ownCheck := fsm.Report{Service: &fsm.Service{}, Checks: []fsm.Check{{Known: true, Fault: true}}}
	bridged := haproxyGone
	bridged.Bridged = true
	for name, tc := range map[string]struct {
		provider string
		code     fsm.Code
		failure  fsm.Failure
		bridge   time.Duration
		report   fsm.Report // of the former holder, which is in FAULT if the report has checks
		want     time.Duration
	}{
		"a transfer":                {code: fsm.ReasonRequested},
		"a clean stop":              {code: fsm.ReasonStopping},
		"a failback":                {code: fsm.ReasonOutranked},
		"a lost machine":            {code: fsm.MoveUnreachable, want: total},
		"lost after it has bridged": {code: fsm.MoveUnreachable, bridge: time.Minute, want: total},
		"a dead daemon in a cloud":  {code: fsm.MoveStopped},
		"a dead daemon with layer2": {provider: "layer2", code: fsm.MoveStopped, want: total},
		"a dead HAProxy":            {code: fsm.ReasonFault, report: haproxyGone, want: total},
		"the bridge has served":     {code: fsm.ReasonFault, report: haproxyGone, bridge: time.Minute},
		"the bridge serves":         {code: fsm.ReasonFault, report: bridged},
		"an operator's own check":   {code: fsm.ReasonFault, report: ownCheck},
		"a hang":                    {code: fsm.ReasonFault, failure: hang, want: total},
		"failing backends": {
			code: fsm.ReasonDegraded, failure: failing, report: fsm.Report{Service: &fsm.Service{}}, want: total,
		},
	} {
		s := viewtest.Faults(time.Now(), cmp.Or(tc.provider, "digitalocean"))["healthy"]
		s.EditMember("lb2").Report, s.Members[1].ClientsFail = tc.report, len(tc.report.Checks) > 0
		stages := fsm.Stages{Detect: time.Second, Elect: time.Second, Bridge: tc.bridge, Claim: 2 * time.Second}
		move := fsm.Transition{From: "lb2", To: "lb1", Code: tc.code, Failure: tc.failure, Stages: stages}
		if got := s.MeasureOutage(move); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestWhichMovesAreRepeatedTrials(t *testing.T) {
	ip, now := netip.MustParseAddr("203.0.113.10"), time.Now()
	backends := fsm.Failure{Backends: "app", Unchecked: true}
	silence, hang := fsm.Failure{Symptom: fsm.SymptomSilence}, fsm.Failure{Symptom: fsm.SymptomHang}
	followed := func(failure fsm.Failure, times int, lastMove time.Time) fsm.Doubt {
		return fsm.Doubt{IP: ip, Failure: failure, Followed: times, Move: lastMove}
	}
	before, longAgo := now.Add(-time.Minute), now.Add(-5*time.Minute)
	elsewhere := followed(backends, 1, before)
	elsewhere.IP = ip.Next()
	for name, tc := range map[string]struct {
		code    fsm.Code
		failure fsm.Failure
		doubt   fsm.Doubt
		want    bool
	}{
		"the first trial":                  {fsm.ReasonDegraded, backends, followed(backends, 0, time.Time{}), false},
		"the first trial, already counted": {fsm.ReasonDegraded, backends, followed(backends, 1, now), false},
		"the second trial":                 {fsm.ReasonDegraded, backends, followed(backends, 1, before), true},
		"the second, already counted":      {fsm.ReasonDegraded, backends, followed(backends, 2, now), true},
		"probes that fail again":           {fsm.ReasonCutOff, silence, followed(silence, 1, before), true},
		"another symptom has followed":     {fsm.ReasonCutOff, silence, followed(backends, 1, before), false},
		"a new outage":                     {fsm.ReasonDegraded, backends, followed(backends, 1, longAgo), false},
		"another address":                  {fsm.ReasonDegraded, backends, elsewhere, false},
		"a second hang":                    {fsm.ReasonFault, hang, followed(hang, 1, before), false},
		"a lost machine after a trial":     {fsm.MoveUnreachable, fsm.Failure{}, followed(backends, 1, before), false},
		"a transfer after a trial":         {fsm.ReasonRequested, fsm.Failure{}, followed(backends, 1, before), false},
	} {
		s := diagnosis.Facts{Doubts: []fsm.Doubt{tc.doubt}}
		move := fsm.Transition{At: now, IP: ip, Code: tc.code, Failure: tc.failure}
		if got := s.IsRepeatedTrial(move); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}
