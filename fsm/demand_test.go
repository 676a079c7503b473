package fsm

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func used(name string, size int) Backend {
	return Backend{Name: name, State: BackendWorks, Used: true, Size: size}
}

// TestDemandAtRest: steady clients on 2,000 backends cause few entries, and then one an hour.
func TestDemandAtRest(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	sizes := make([]float64, 2000)
	var d Demand
	entries := map[int]int{} // by hour
	const step = 10 * time.Second
	for at := time.Duration(0); at < 4*time.Hour; at += step {
		var reported []Backend
		for i := range sizes {
			sizes[i] = DecaySize(sizes[i], step) + float64(random.IntN(20))
			reported = append(reported, used(fmt.Sprint("site", i), int(sizes[i])))
		}
		slices.SortFunc(reported, func(a, b Backend) int { return b.Size - a.Size })
		if next, due := d.withReported(reported[:80], start.Add(at)); due {
			d = next
			entries[int(at.Hours())]++
		}
	}
	if entries[0] > 6 || entries[1] != 1 || entries[3] != 1 || len(d.Backends) != maxBusiest {
		t.Errorf("entries by hour: %v, and %d backends", entries, len(d.Backends))
	}
}

func TestDemandKeepsWhatMatters(t *testing.T) {
	var busy []Backend
	for i := range maxBusiest {
		busy = append(busy, used(fmt.Sprint("site", i), 1000))
	}
	full, _ := Demand{}.withReported(busy, start)
	for name, tc := range map[string]struct {
		reported Backend
		after    time.Duration
		has      string
		want     bool
	}{
		"a small backend that works":          {used("small", 5), 0, "small", false},
		"a small backend that clients miss":   {Backend{Name: "small", State: BackendBroken, Used: true, Missed: true}, 0, "small", true},
		"a scanner's two requests":            {Backend{Name: "junk", State: BackendBroken, Missed: true}, 0, "junk", false},
		"a new backend that is much busier":   {used("new", 5000), 0, "new", true},
		"a backend without clients for hours": {Backend{}, 23 * time.Hour, "site1", true},
		"a backend without clients for a day": {Backend{}, 24 * time.Hour, "site1", false},
	} {
		d := full
		if next, due := d.withReported([]Backend{tc.reported}, start.Add(tc.after)); due {
			d = next
		}
		if _, got := d.Find(tc.has); got != tc.want {
			t.Errorf("%s: in the demand: %v", name, got)
		}
	}
}

// TestLargestReportFits: a report with all the backends that it can have is still one entry.
func TestLargestReportFits(t *testing.T) {
	var checks []Check
	for i := range 32 {
		s := &Service{}
		for j := range maxReportedBackends {
			s.Backends = append(s.Backends, Backend{
				Name: fmt.Sprintf("%032d%032d", i, j), State: BackendUnknown, Size: 1 << 40,
				Used: true, Proven: true, Backup: true, Observed: true, Missed: true, Errors: true, Failing: true,
			})
		}
		missing := slices.Repeat([]string{strings.Repeat("n", 64)}, MaxNames)
		checks = append(checks, Check{Name: fmt.Sprint("check", i), Output: strings.Repeat("o", 256), Missing: missing[:i/8], Service: s})
	}
	if _, err := (Command{Report: &Report{Checks: checks, Service: ServiceOf(checks)}}).Encode(); err != nil {
		t.Error(err)
	}
}

// TestServiceOfSeveralHAProxies: each speaks for its own backends, and one that is dead has lost those.
func TestServiceOfSeveralHAProxies(t *testing.T) {
	web := &Service{Backends: []Backend{used("web", 9), {Name: "db", State: BackendAbsent}}}
	db := &Service{Dead: true, Backends: []Backend{{Name: "web", State: BackendAbsent}, used("db", 9)}}
	s := ServiceOf([]Check{{Service: db}, {}, {Service: web}})
	site, _ := s.findBackend("web")
	database, _ := s.findBackend("db")
	if s.Dead || site.State != BackendWorks || !s.isMissedByClients(database) {
		t.Errorf("%+v", s)
	}
}

// TestMissingBackendsOfOlderBuilds: the names that 18e01466 reports are read, and nothing is written that it would count.
func TestMissingBackendsOfOlderBuilds(t *testing.T) {
	var r Report
	if err := json.Unmarshal([]byte(`{"checks":[{"name":"haproxy","backends":{"missing":["web"],"count":1}}]}`), &r); err != nil {
		t.Fatal(err)
	}
	written, err := json.Marshal(r)
	if err != nil || !slices.Equal(r.Checks[0].Missing, []string{"web"}) || strings.Contains(string(written), `"backends"`) {
		t.Errorf("%s, %v", written, err)
	}
}

// TestReportStoredByAnOlderLeader: the same report replaces it, because the older leader has dropped its Service.
func TestReportStoredByAnOlderLeader(t *testing.T) {
	stored := Report{Boot: "b", Seq: 7}
	own := Report{Boot: "b", Seq: 7, Service: &Service{}}
	if !own.Supersedes(stored) || stored.Supersedes(own) || own.Supersedes(own) {
		t.Error("only the report with the Service is newer")
	}
}

func TestListNames(t *testing.T) {
	names := strings.Split("abcdefghij", "")
	for total, want := range map[int]string{2: "a, b", 10: "a, b, c, d, e, f, g, h and 2 more", 2000: "a, b, c, d, e, f, g, h and 1,992 more"} {
		if got := ListNames(names[:min(total, len(names))], total); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
