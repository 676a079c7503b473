package daemon

import (
	"fmt"
	"slices"
	"testing"
)

// fakePortSource is a haproxy.cfg with these ranges of ports. Setup would choose the first port of each.
type fakePortSource struct {
	ranges [][2]uint16
	known  bool
}

func (f fakePortSource) ListClientPorts() ([][2]uint16, bool) { return f.ranges, f.known }

func (fakePortSource) ListUnbridgedPorts() []uint16 { return nil }

func (f fakePortSource) ListDefaultPorts() (ports []uint16) {
	for _, ends := range f.ranges {
		ports = append(ports, ends[0])
	}
	return ports
}

// TestFrontendThatWasDisabled: the port counts from when it is first seen open, and a later pause of the frontend does not end that.
func TestFrontendThatWasDisabled(t *testing.T) {
	web, both := [][2]uint16{{80, 80}}, [][2]uint16{{80, 80}, {8443, 8443}}
	var tracker portTracker
	for i, step := range []struct{ open, want [][2]uint16 }{{web, web}, {both, both}, {web, both}} {
		got := tracker.update(10, fakePortSource{step.open, true}, false)
		if !slices.Equal(got.Served, step.want) || len(got.Default) != len(step.want) {
			t.Errorf("reading %d: got %v, want %v", i, got, step.want)
		}
	}
}

func TestPortTracker(t *testing.T) {
	var tracker portTracker
	for _, step := range []struct {
		name     string
		process  int
		port     uint16 // in haproxy.cfg; 0 if the file cannot be read
		isHolder bool
		want     string
	}{
		{"a standby", 10, 80, false, "&{[[80 80]] [] [80] []}"},
		{"it gets the address", 10, 80, true, "&{[[80 80]] [80] [80] []}"},
		{"an edit without a reload", 10, 81, true, "&{[[80 80]] [80] [80] []}"},
		{"a reload, and a move right after it", 11, 81, false, "&{[[81 81]] [80 81] [81] []}"},
		{"a reload on the standby", 12, 82, false, "&{[[82 82]] [80 81] [82] []}"},
		{"HAProxy is down", 0, 0, false, "<nil>"},
		{"the file cannot be read", 13, 0, false, "<nil>"},
		{"it can be read again", 13, 83, false, "&{[[83 83]] [80 81] [83] []}"},
	} {
		read := fakePortSource{[][2]uint16{{step.port, step.port}}, step.port > 0}
		if got := fmt.Sprint(tracker.update(step.process, read, step.isHolder)); got != step.want {
			t.Errorf("%s: got %s, want %s", step.name, got, step.want)
		}
	}
}
