package test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestFiguresLargeConfiguration measures what 2,000 backends with 20,000 servers cost, and how soon a lost site moves the
// address. Only the holder's HAProxy has clients, so a standby's shows what buoy costs.
func TestFiguresLargeConfiguration(t *testing.T) {
	testutil.Measurement(t)
	for _, inUse := range []int{1, 200} {
		t.Run(fmt.Sprint(inUse, " in use"), func(t *testing.T) {
			s := newSites(t, []int{100, 100, 50}, manyBackends())
			paths, sitesMap := []string{"app"}, "/app app\n"
			for i := range inUse - 1 {
				paths, sitesMap = append(paths, fmt.Sprint(i)), sitesMap+fmt.Sprintf("/%d customer-%[1]d\n", i)
			}
			for _, n := range s.w.Nodes() {
				n.Binary = testutil.ReleaseBuoy(t)
				s.editFile(n.ConfigFile(), `timing: .*`, config.NewClusterTiming)
				s.editFile(n.ConfigFile(), `      monitor: .*\n`, "") // without it, buoy asks the stats socket most often
				s.writeMap(n.Name, sitesMap)
				s.reload(n.Name, `global`, "global")
			}
			s.formAndStartClients(paths[min(1, len(paths)-1):]...)
			s.visitEvery(time.Second, "app") // Among many, it is too small for the demand.
			<-time.After(time.Minute)        // until the demand is complete
			s.measureAtRest(time.Minute)
			began := time.Now()
			s.wantMove("lose the site", expectedMove{"lb1", "lb2", "could not serve backend app"}, s.servers["lb1 app"].Stop)
			if took := time.Since(began).Round(time.Second); took > 30*time.Second {
				t.Errorf("a lost site moves the address after %v", took)
			} else {
				t.Logf("a lost site moves the address after %v", took)
			}
		})
	}
}

// loggedEntry matches what tells one report or demand in raft.db from the others. The file may have an entry several times.
var loggedEntry = regexp.MustCompile(`"boot":"\w+","seq":\d+,"health"|\],"at":"[^"]+"`)

func (s *sites) loggedEntries() int {
	stored, err := os.ReadFile(filepath.Join(s.w.Node("lb1").Dir, "data", "raft.db"))
	s.must(err)
	entries := loggedEntry.FindAllString(string(stored), -1)
	slices.Sort(entries)
	return len(slices.Compact(entries))
}

func (s *sites) measureAtRest(d time.Duration) {
	before := map[*sandbox.Process]usage{}
	for _, n := range s.w.Nodes() {
		before[n.HAProxy], before[n.Daemon] = s.usageOf(n.HAProxy), s.usageOf(n.Daemon)
	}
	entries := s.loggedEntries()
	<-time.After(d)
	s.Logf("%d new reports and demands in the log", s.loggedEntries()-entries)
	share := func(p *sandbox.Process) float64 {
		return 100 * (s.usageOf(p).cpu - before[p].cpu).Seconds() / d.Seconds()
	}
	for _, n := range s.w.Nodes() {
		s.Logf("%s: HAProxy %.2f %% of a core; the daemon %.2f %%, and %.0f MB at most", n.Name, share(n.HAProxy), share(n.Daemon), float64(s.usageOf(n.Daemon).peak)/1e6)
	}
}
