package examples

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	metricsPage = "docs/metrics.md"
	rulesFile   = "prometheus/buoy.rules.yml"
)

// ruleTests are the files with promtool's tests of the rules.
var ruleTests = []string{
	"prometheus/buoy.rules.test.yml", "prometheus/buoy.rules.days.test.yml", "prometheus/buoy.rules.verdict.test.yml",
}

var (
	firstColumn = regexp.MustCompile(`(?m)^\| (.+?) \| `)
	codeSpan    = regexp.MustCompile("`([^`]+)`")
)

// scrapee shows the metrics of a node of which nothing is unknown.
type scrapee struct {
	api.Viewer
	name string
}

func (m scrapee) View() view.Diagnosis {
	now := time.Now()
	return view.Diagnosis{
		Self: m.name, Raft: view.Raft{Leader: "lb1"}, Problems: []view.Finding{view.NewFinding(view.BridgeLines, "a fact").About("lb2")},
		Members: []view.Member{
			{ID: "lb1", State: view.StateMaster, Checks: []view.Check{{Name: "haproxy", Missing: []string{"api"}}}},
			{ID: "lb2", State: view.StateBackup, PubliclyReachable: new(true), Checks: []view.Check{{Name: "haproxy", Missing: []string{"api"}}}},
		},
		Addresses: []view.Address{{IP: netip.MustParseAddr("203.0.113.10"), Holder: "lb1", State: view.AddressClaimed, VerifiedAt: &now}},
	}
}

// metric is one metric as buoy shows it.
type metric struct {
	kind   string
	labels []string // without cluster and node, which all have
	leader bool     // only the leader has it
	values map[string][]string
}

var (
	typeLine    = regexp.MustCompile(`(?m)^# TYPE (buoy_\w+) (\w+)$`)
	sampleLine  = regexp.MustCompile(`(?m)^(buoy_\w+)\{(.*)\} \S+$`)
	sampleLabel = regexp.MustCompile(`(\w+)="([^"]*)"`)
	metricName  = regexp.MustCompile(`\bbuoy_\w+`)
	// recordedName matches the name of a series that a rule records.
	recordedName = regexp.MustCompile(`\w+:buoy_\w+:\w+`)
)

// scraped is what the member called name shows.
func scraped(name string) string {
	m := api.NewMetrics("web", name)
	m.RegisterQuota(func() (left, limit int, known bool) { return 1, 2, true })
	m.RegisterBridge(func() *fsm.Bridge { return &fsm.Bridge{} })
	m.RegisterVerdict(func() bool { return true })
	w := httptest.NewRecorder()
	m.Handler(scrapee{name: name}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return w.Body.String()
}

// exported is every metric of buoy's own, by name.
func exported(t *testing.T) map[string]*metric {
	t.Helper()
	leader, follower := scraped("lb1"), scraped("lb2")
	all := map[string]*metric{}
	for _, m := range typeLine.FindAllStringSubmatch(leader, -1) {
		all[m[1]] = &metric{kind: m[2], leader: !strings.Contains(follower, m[0]+"\n"), values: map[string][]string{}}
	}
	for _, sample := range sampleLine.FindAllStringSubmatch(leader, -1) {
		m := all[family(all, sample[1])]
		for _, l := range sampleLabel.FindAllStringSubmatch(sample[2], -1) {
			if l[1] != "cluster" && l[1] != "node" && l[1] != "le" {
				m.values[l[1]] = append(m.values[l[1]], l[2])
			}
		}
		m.labels = slices.Sorted(maps.Keys(m.values))
	}
	if len(all) < 20 {
		t.Fatalf("%d metrics; want all:\n%s", len(all), leader)
	}
	return all
}

// family is the metric to which a series belongs; a histogram has several.
func family(all map[string]*metric, series string) string {
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if name := strings.TrimSuffix(series, suffix); all[series] == nil && all[name] != nil {
			return name
		}
	}
	return series
}

// TestMetricsAreDocumented compares the tables of the page with what a daemon shows.
func TestMetricsAreDocumented(t *testing.T) {
	page := textOf(t, filepath.Join(root, metricsPage))
	all := exported(t)
	row := regexp.MustCompile("(?m)^\\| `(buoy_\\w+)` \\| (\\w+) \\| (.*?) ?\\| (each|leader) \\| ")
	documented := map[string]bool{}
	for _, r := range row.FindAllStringSubmatch(page, -1) {
		documented[r[1]] = true
		m := all[r[1]]
		if m == nil {
			t.Errorf("%s has a row for %s, which no daemon shows: correct the row, or remove it", metricsPage, r[1])
			continue
		}
		if labels := codes(r[3]); r[2] != m.kind || !slices.Equal(labels, m.labels) || (r[4] == "leader") != m.leader {
			t.Errorf("%s says of %s: %q; it is a %s with the labels %q, the leader's alone: %v", metricsPage, r[1], r[0], m.kind, m.labels, m.leader)
		}
	}
	for name := range all {
		if !documented[name] {
			t.Errorf("%s has no row for %s: add one", metricsPage, name)
		}
	}
}

// TestReasonsAndOutcomesAreDocumented compares the page's other tables with the labels' values.
func TestReasonsAndOutcomesAreDocumented(t *testing.T) {
	page, all := textOf(t, filepath.Join(root, metricsPage)), exported(t)
	for section, values := range map[string][]string{
		"### Reasons": all["buoy_transitions_total"].values["reason"],
		"### Claims":  all["buoy_claims_total"].values["outcome"],
	} {
		_, table, _ := strings.Cut(page, section)
		table, _, _ = strings.Cut(table, "\n#")
		var listed []string
		for _, cell := range firstColumn.FindAllStringSubmatch(table, -1) {
			listed = append(listed, codes(cell[1])...)
		}
		if drift := slices.Index(listed, string(fsm.MoveDrift)); drift >= 0 {
			for i, code := range listed {
				if fsm.Moves[fsm.Code(code)] != (i < drift) {
					t.Errorf("%s, %s: only failovers stand above drift, and all of them: not so %s", metricsPage, section, code)
				}
			}
		}
		slices.Sort(listed)
		if slices.Sort(values); !slices.Equal(listed, values) {
			t.Errorf("%s, %s: %q; the metric has %q", metricsPage, section, listed, values)
		}
	}
}

// codes are the texts in backquotes, sorted.
func codes(cell string) []string {
	var found []string
	for _, code := range codeSpan.FindAllStringSubmatch(cell, -1) {
		found = append(found, code[1])
	}
	slices.Sort(found)
	return found
}

func textOf(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestAlertsAreTested: each alert fires in a test, and leads to a page that exists.
func TestAlertsAreTested(t *testing.T) {
	rules := textOf(t, rulesFile)
	var tests string
	for _, file := range ruleTests {
		tests += textOf(t, file)
	}
	alerts := regexp.MustCompile(`(?m)^ +- alert: (\w+)$`).FindAllStringSubmatch(rules, -1)
	links := regexp.MustCompile(`(?m)runbook_url: https://github.com/buoy-lb/buoy/blob/main/(\S+?)(?:#(\S+))?$`).FindAllStringSubmatch(rules, -1)
	if len(alerts) < 10 || len(links) != len(alerts) {
		t.Fatalf("%d alerts, %d runbooks; want one for each", len(alerts), len(links))
	}
	for _, alert := range alerts {
		fires := regexp.MustCompile(`ALERTS\{alertname="` + alert[1] + `"|alertname: ` + alert[1] + `\n.*\n +exp_alerts:\n`)
		if !fires.MatchString(tests) {
			t.Errorf("%s fires in no test", alert[1])
		}
	}
	for _, link := range links {
		if link[2] != "" && !slices.Contains(anchors(textOf(t, filepath.Join(root, link[1]))), link[2]) {
			t.Errorf("%s has no heading #%s", link[1], link[2])
		}
	}
}

// anchors are the names by which GitHub links to the headings of a page.
func anchors(page string) []string {
	var found []string
	for _, heading := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(page, -1) {
		plain := regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(heading[1]), "")
		found = append(found, strings.ReplaceAll(plain, " ", "-"))
	}
	return found
}

// TestDashboardAndAlertsUseOurMetrics: what they ask for exists, with the labels by which they ask.
func TestDashboardAndAlertsUseOurMetrics(t *testing.T) {
	all := exported(t)
	selector := regexp.MustCompile(`\b(buoy_\w+)\{([^}]*)\}`)
	texts := map[string]string{"dashboard": strings.Join(expressions(t), "\n"), metricsPage: strings.Join(promql(t), "\n")}
	for _, file := range append([]string{rulesFile}, ruleTests...) {
		texts[file] = textOf(t, file)
	}
	for where, text := range texts {
		for _, series := range recordedName.FindAllString(text, -1) {
			if !strings.Contains(texts[rulesFile], "- record: "+series+"\n") {
				t.Errorf("%s: no rule records %s", where, series)
			}
		}
		for _, series := range metricName.FindAllString(text, -1) {
			if all[family(all, series)] == nil {
				t.Errorf("%s: no daemon shows %s", where, series)
			}
		}
		for _, s := range selector.FindAllStringSubmatch(text, -1) {
			for _, l := range regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"`).FindAllStringSubmatch(s[2], -1) {
				m := all[family(all, s[1])]
				isOfAllMetrics := l[1] == "cluster" || l[1] == "node" || l[1] == "instance"
				if m != nil && !isOfAllMetrics && !slices.Contains(m.labels, l[1]) {
					t.Errorf("%s: %s has no label %s", where, s[1], l[1])
				}
			}
		}
	}
}

// expressions are those of the dashboard, with values for Grafana's variables.
func expressions(t *testing.T) []string {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(textOf(t, "grafana/buoy.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			found = append(found, strings.NewReplacer("$cluster", "web", "$__rate_interval", "1m", "$__range", "6h").Replace(target.Expr))
		}
		if len(p.Targets) == 0 {
			t.Errorf("the panel %q asks nothing", p.Title)
		}
	}
	if len(found) < 10 {
		t.Fatalf("%d expressions; want all of the dashboard", len(found))
	}
	return found
}

// promql are the expressions that the page shows.
func promql(t *testing.T) []string {
	t.Helper()
	var found []string
	for _, block := range regexp.MustCompile("(?s)```promql\n(.*?)```").FindAllStringSubmatch(textOf(t, filepath.Join(root, metricsPage)), -1) {
		found = append(found, block[1])
	}
	return found
}

// promtool runs the tool of this name, which comes with Prometheus.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(lookPath(t, "promtool"), args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestPrometheusTakesTheAlerts(t *testing.T) {
	testutil.Slow(t)
	promtool(t, "check", "config", "prometheus/prometheus.yml") // and the rules that it names
	promtool(t, append([]string{"test", "rules"}, ruleTests...)...)
}

// TestPrometheusTakesTheDashboard has promtool read its expressions, as rules that record them.
func TestPrometheusTakesTheDashboard(t *testing.T) {
	testutil.Slow(t)
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for i, e := range append(expressions(t), promql(t)...) {
		quoted, err := json.Marshal(e) // JSON is YAML
		if err != nil {
			t.Fatal(err)
		}
		rules += fmt.Sprintf("  - {record: 'panel:%d', expr: %s}\n", i, quoted)
	}
	file := filepath.Join(t.TempDir(), "dashboard.yml")
	if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}
