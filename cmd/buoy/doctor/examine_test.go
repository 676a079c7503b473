package doctor

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestExaminationThatHangs: the findings of the others are still reported.
func TestExaminationThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := make(chan struct{})
		all := []examination{{"disk", func(context.Context) []Finding { <-end; return nil }}}
		for range 20 {
			all = append(all, examination{"well", func(context.Context) []Finding { return []Finding{newOK("well", "")} }})
		}
		count := map[State]int{}
		if err := runExaminations(t.Context(), all, func(f Finding) { count[f.State]++ }); err != nil {
			t.Error(err)
		}
		if count[Problem] != 1 || count[OK] != 20 {
			t.Errorf("%v, want 1 problem and 20 that are ok", count)
		}
		close(end)
	})
}

// TestExaminationsCutShort: an interrupt causes no false problems.
func TestExaminationsCutShort(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	all := []examination{{"disk", func(looking context.Context) []Finding {
		cancel()
		<-looking.Done()
		return []Finding{newProblem("disk", "", "no answer in time")}
	}}}
	if err := runExaminations(ctx, all, func(f Finding) { t.Errorf("%+v", f) }); err == nil {
		t.Error("it claims to have seen all")
	}
}

// TestPortsOfADaemonThatHangs: its own ports are not reported as taken by another process.
func TestPortsOfADaemonThatHangs(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	d := &doctor{
		Config: &config.Config{Node: config.Node{Listen: netip.MustParseAddrPort(l.Addr().String())}, HTTP: l.Addr().String()},
		status: func() (view.Status, error) { return view.Status{}, context.DeadlineExceeded },
	}
	if found := d.examinePorts(t.Context()); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}
