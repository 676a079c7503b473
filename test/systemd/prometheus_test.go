//go:build machines

package systemd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

// prometheus is the address of a Prometheus that has the alert rules of examples/.
type prometheus string

// startPrometheus starts a Prometheus that asks all machines once a second.
func startPrometheus(t *testing.T, machines []*machine) prometheus {
	t.Helper()
	var targets []string
	for _, m := range machines {
		targets = append(targets, m.tunnel())
	}
	rules, err := filepath.Abs("examples/prometheus/buoy.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	config := fmt.Sprintf(`global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs: [{job_name: buoy, static_configs: [{targets: ["%s"]}]}]
`, rules, strings.Join(targets, `", "`))
	if err := os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	server, _ := runPrometheus(t, filepath.Join(dir, "prometheus.yml"), filepath.Join(dir, "data"))
	return server
}

// runPrometheus starts a Prometheus, which runs until the test ends or kill is called.
func runPrometheus(t *testing.T, configFile, dataDir string) (server prometheus, kill func()) {
	t.Helper()
	address := testutil.FreePort(t).String()
	cmd := exec.CommandContext(context.Background(), "prometheus", "--log.level=warn", "--config.file="+configFile,
		"--storage.tsdb.path="+dataDir, "--web.listen-address="+address)
	cmd.Stderr = t.Output()
	process, err := sandbox.StartProcess(cmd, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(process.Kill)
	return prometheus(address), process.Kill
}

// sample is one series in the answer to a query.
type sample struct {
	Metric map[string]string
	Value  [2]json.Number // the time of the query, and the value
}

// queryValue returns the value of the only series that a query finds.
func (p prometheus) queryValue(ctx context.Context, query string) (float64, error) {
	found, err := p.query(ctx, query)
	if err != nil {
		return 0, err
	}
	if len(found) != 1 {
		return 0, fmt.Errorf("%s: want one series, got %v", query, found)
	}
	return found[0].Value[1].Float64()
}

// query returns the series that a query finds.
func (p prometheus) query(ctx context.Context, query string) ([]sample, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+string(p)+"/api/v1/query?query="+url.QueryEscape(query), nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", query, resp.Status)
	}
	var answer struct {
		Data struct{ Result []sample }
	}
	err = json.NewDecoder(resp.Body).Decode(&answer)
	return answer.Data.Result, err
}

// seesRest returns an error unless so many members answer Prometheus, and no rule is about to fire. Versions may differ: they do in
// each upgrade, and that rule waits for a day. BuoyWarning stays pending for minutes after its finding has gone.
func (p prometheus) seesRest(ctx context.Context, members int) error {
	up, upErr := p.query(ctx, "up == 1")
	pending, pendingErr := p.query(ctx, `ALERTS{alertstate="pending", alertname!~"BuoyVersionsDiffer|BuoyWarning"}`)
	switch {
	case upErr != nil || pendingErr != nil:
		return errors.Join(upErr, pendingErr)
	case len(up) != members:
		return fmt.Errorf("only these answer Prometheus: %v", up)
	case len(pending) > 0:
		return fmt.Errorf("alerts are pending: %v", pending)
	}
	return nil
}

// wokeNobody wants no alert to have fired.
func (p prometheus) wokeNobody(t *testing.T) {
	t.Helper()
	if fired, err := p.query(t.Context(), `count_over_time(ALERTS{alertstate="firing"}[1d])`); err != nil || len(fired) > 0 {
		t.Errorf("alerts have fired: %v, %v", fired, err)
	}
}

// tunnel returns an address here that leads to the pages of m's daemon, as `ssh -L` does.
func (m *machine) tunnel() string {
	m.t.Helper()
	ctx := m.t.Context()
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	m.must(err)
	context.AfterFunc(ctx, func() { _ = l.Close() })
	m.goes.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			m.goes.Go(func() { m.visitors.Load().relay(ctx, c) })
		}
	})
	return l.Addr().String()
}

// relay connects a client with the daemon until one of them closes its connection.
func (v *visitors) relay(ctx context.Context, client net.Conn) {
	defer client.Close()
	daemon, err := v.dial(ctx, "tcp", pages)
	if err != nil {
		return
	}
	end := func() { _, _ = client.Close(), daemon.Close() }
	defer context.AfterFunc(ctx, end)()
	var both sync.WaitGroup
	both.Go(func() { _, _ = io.Copy(daemon, client); end() })
	both.Go(func() { _, _ = io.Copy(client, daemon); end() })
	both.Wait()
}
