//go:build full

package examples

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// promtool runs the tool of this name, which comes with Prometheus.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(lookPath(t, "promtool"), args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestPrometheusTakesTheAlerts(t *testing.T) {
	promtool(t, "check", "config", "prometheus/prometheus.yml") // and the rules that it names
	promtool(t, "test", "rules", "prometheus/buoy.rules.test.yml", "prometheus/buoy.rules.days.test.yml")
}

// TestPrometheusTakesTheDashboard has promtool read its expressions, as rules that record them.
func TestPrometheusTakesTheDashboard(t *testing.T) {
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
