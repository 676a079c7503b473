package proxies

import (
	"reflect"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/oneline"
)

func parse(t testing.TB, lines string) Table {
	t.Helper()
	table, err := Parse(strings.NewReader("# pxname,svname\n"+lines), false)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestFrontends(t *testing.T) {
	frontend := func(name, used, limit, rate, maxRate, status string) string {
		return row(map[int]any{
			colName: name, colSessions: used, colMaxSessions: limit, colRate: rate, colMaxRate: maxRate, colStatus: status, colType: 0,
			colDeniedRequests: 1, colDeniedConns: 2, colDeniedSessions: 4,
		})
	}
	www := []string{"www"}
	for lines, want := range map[string]Frontends{
		frontend("www", "5", "5", "0", "0", "OPEN"): {Open: www, Full: "frontend www: 5 of 5 connections in use", Denied: 7},
		frontend("www", "5", "5", "0", "0", "FULL"): {Open: www, Full: "frontend www: 5 of 5 connections in use", Denied: 7},
		frontend("www", "0", "9", "5", "5", "OPEN"): {Open: www, Full: "frontend www: 5 of 5 sessions a second", Denied: 7},
		frontend("www", "4", "5", "4", "5", "OPEN"): {Open: www, Denied: 7},
		frontend("www", "5", "5", "5", "5", "STOP"): {Shut: www, Denied: 7},
		frontend("a", "1", "5", "", "", "OPEN") + frontend("b", "9", "9", "", "", "OPEN"): {
			Open: []string{"a", "b"}, Full: "frontend b: 9 of 9 connections in use", Denied: 14,
		},
		frontend("www", "0", "0", "0", "0", "OPEN") + frontend("x", "-1", "-1", "-1", "", "PAUSED"): {Open: www, Shut: []string{"x"}, Denied: 14},
		"short\n\n": {},
		"":          {},
	} {
		if got := parse(t, lines).Frontends; !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, want %+v", lines, got, want)
		}
	}
}

// TestLineBreakInQuotes: HAProxy quotes what a failed `tcp-check expect` has wanted. A lone quote in `show info` means nothing.
func TestLineBreakInQuotes(t *testing.T) {
	const colLastCheck = 56
	server := row(map[int]any{colType: 2, colActive: 1, colStatus: "DOWN", colLastCheck: "\"no match for '+PONG\r\n# a,\"\"b\"\"\n'\""})
	table, err := Parse(strings.NewReader("description: a 19\" rack\nPid: 7\n\n# pxname\n"+server+row(map[int]any{colType: 1})), false)
	if err != nil || table.PID != 7 || len(table.details) != 1 || table.details[0].regular.count != 1 {
		t.Errorf("%+v, %v", table, err)
	}
}

func TestConditionOfServers(t *testing.T) {
	server := func(status, check string, more ...any) string {
		columns := map[int]any{colType: 2, colActive: 1, colWeight: 1, colStatus: status, colCheck: check}
		if check != "" {
			columns[colFailedChecks] = 0
		}
		if len(more) > 0 {
			columns[more[0].(int)] = more[1]
		}
		return row(columns)
	}
	dead := server("DOWN", "L4CON")
	for name, tc := range map[string]struct {
		servers string
		want    serverCondition
	}{
		"none":                            {"", down},
		"up and passed":                   {server("UP", "L7OK"), working},
		"being checked again":             {server("UP", "* L4OK"), working},
		"up since the start":              {server("UP 1/3", "INI"), unproven},
		"the same with fall 1":            {server("UP", "INI"), unproven},
		"the same, through track":         {server("UP 1/3", "", colTracked, "a/b"), unproven},
		"it tracks one that has passed":   {server("UP", "", colTracked, "a/b"), working},
		"up, and the latest check failed": {server("UP 2/3", "L4CON"), unproven},
		"down":                            {dead, down},
		"down by its agent":               {server("DOWN (agent)", "L7OK"), down},
		"with a comma in its reason":      {server("DOWN", "L7STS", 56, `"down, really"`), down},
		"coming up":                       {server("DOWN 1/2", "L7OK"), rising},
		"one of two":                      {dead + server("UP", "L7OK"), working},
		"in maintenance":                  {server("MAINT", ""), shut},
		"through another backend":         {server("MAINT (via a/b)", ""), shut},
		"lost from DNS":                   {server("MAINT (resolution)", ""), down},
		"drained":                         {server("DRAIN", "L7OK"), shut},
		"with the weight 0":               {server("UP", "L7OK", colWeight, 0), down}, // until weighWeightless has seen it
		"a free slot beside a dead one":   {server("MAINT", "") + dead, down},
		"not checked":                     {server("no check", ""), working},
		"only a backup server is left":    {dead + server("UP", "L4OK", colActive, 0), down},
		"it has only backup servers":      {server("UP", "L4OK", colActive, 0), working},
	} {
		if got := parse(t, tc.servers+row(map[int]any{colType: 1})).details[0].classifyServers(); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestLongNamesStayDifferent(t *testing.T) {
	long := strings.Repeat("n", 100)
	if a, b := shortenName([]byte(long+"a")), shortenName([]byte(long+"b")); a == b || len(a) != maxName {
		t.Errorf("%s and %s", a, b)
	}
}

func TestTrafficInTCPMode(t *testing.T) {
	reading := func(connections, failures, retries, bytes int) backendDetails {
		return backendDetails{
			line:    backendLine{tcp: true, active: 1, requests: connections, failures: failures, retries: retries},
			regular: serverGroup{answers: bytes},
		}
	}
	for name, tc := range map[string]struct {
		now    backendDetails
		proven bool
		want   int
	}{
		"connections have ended with data": {reading(3, 0, 0, 9000), false, 3},
		"connections are still open":       {reading(3, 0, 0, 0), true, 3},
		"it has never worked":              {reading(3, 0, 0, 0), false, 0},
		"HAProxy tries again":              {reading(3, 0, 2, 0), true, 0},
		"all have failed":                  {reading(3, 3, 9, 0), true, 0},
	} {
		if got := tc.now.trafficSince(backendDetails{}, tc.proven).answers; got != tc.want {
			t.Errorf("%s: %d answers, want %d", name, got, tc.want)
		}
	}
}

func BenchmarkParse(b *testing.B) {
	backend := newFakeHAProxy("site").backends[0]
	lines := strings.Repeat(backend.serverLines()+backend.ownLine(1), 300)
	b.ReportAllocs()
	for b.Loop() {
		parse(b, lines)
	}
}

func TestNamesStayText(t *testing.T) {
	for _, name := range []string{"a\x1b[2J\u202e\x9b", strings.Repeat("ä", 100)} {
		var c columns
		c[colName] = []byte(name)
		var f Frontends
		f.addFrontend(&c)
		for _, got := range append(f.Shut, parseBackend(&c).name) {
			if got != oneline.Clean(got) {
				t.Errorf("%q", got)
			}
		}
	}
}
