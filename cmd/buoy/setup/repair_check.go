package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/atomicfile"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/view"
)

// offerCheckRepair offers the changes that make haproxy.cfg and the haproxy check of buoy.yaml match again.
func (s *Setup) offerCheckRepair(ctx context.Context, m *machineFacts, kind view.Repair) error {
	host, err := s.rereadHAProxy(ctx, m)
	if err != nil {
		return err
	}
	p := &plan{action: actionStay, haproxy: m.haproxy.Propose(host)}
	if len(p.haproxy.Ports) == 0 {
		return errNoSite
	}
	if kind == view.RepairPorts {
		s.printOmittedPorts(p.haproxy)
	}
	update := s.chooseUpdate(m, p.haproxy, kind)
	edited, err := s.editConfig(m.config, update, p)
	if err != nil {
		return err
	}
	switch changesHAProxy := len(p.haproxy.Added) > 0; {
	case edited == m.config.Source && !changesHAProxy:
		return s.offerReload(ctx, m, true)
	case edited == m.config.Source:
		return s.offerLines(ctx, m, p)
	case changesHAProxy && p.haproxy.ManualReason != "":
		return s.leaveLinesToOperator(p)
	}
	s.printChanges(s.haproxyFile, strings.TrimSuffix(p.haproxy.String(), "\n"))
	s.printChanges(s.Config, redact.Text(diffLines(m.config.Source, edited)))
	s.printEffects(p.haproxy)
	question := "Apply them and reload buoy?"
	if len(p.haproxy.Added) > 0 {
		question = "Apply them, and reload HAProxy and buoy?"
	}
	if err := s.confirmOrStop(ctx, question, true); err != nil || s.Print {
		return err
	}
	if err := s.changeHAProxy(ctx, m, p); err != nil {
		return err
	}
	if err := s.replaceConfig(ctx, m, edited); err != nil || !needsNewBridge(update) {
		return err
	}
	return s.runOnUnit(ctx, "try-restart", bridgeUnit)
}

// needsNewBridge reports whether u changes a check, which the bridge reads only when it starts. It follows the ports by itself.
func needsNewBridge(u config.Update) bool { return u.Socket != "" || u.Monitor != "" }

// offerPortList offers to write HAProxy's ports into buoy.yaml. The old list may be intended, so it is no error if nobody can answer.
func (s *Setup) offerPortList(ctx context.Context, m *machineFacts) error {
	err := s.offerCheckRepair(ctx, m, view.RepairPorts)
	if _, unanswered := errors.AsType[*prompt.UnansweredError](err); unanswered {
		return errNothingChanged
	}
	return err
}

// rereadHAProxy finds HAProxy again, because an earlier repair may have started it or changed its file. It returns what a
// plan for that file has to know.
func (s *Setup) rereadHAProxy(ctx context.Context, m *machineFacts) (host haproxycfg.Host, err error) {
	if !usesHAProxy(m.config) {
		return host, errors.New("this node has no haproxy check")
	}
	m.haproxy, err = s.Machine.findHAProxy()
	if err != nil {
		return host, fmt.Errorf("haproxy.cfg was not changed: %w", err)
	}
	s.haproxyFile = m.haproxy.Path
	localAddrs, err := wiring.LocalAddrs(ctx, m.config)
	if err != nil {
		return host, fmt.Errorf("find where clients arrive: %w", err)
	}
	return s.newHAProxyHost(m, m.config, localAddrs), nil
}

// chooseUpdate returns the values of the plan that buoy.yaml needs. A socket or a monitor URL that still works stays, because
// the operator may have chosen it.
func (s *Setup) chooseUpdate(m *machineFacts, p haproxycfg.Plan, kind view.Repair) config.Update {
	u := config.Update{Check: slices.IndexFunc(m.config.Checks, func(c config.Check) bool {
		return c.HAProxy != nil && s.canUseSocket(m, c.HAProxy.Socket)
	})}
	if u.Check < 0 {
		u.Check = slices.IndexFunc(m.config.Checks, func(c config.Check) bool { return c.HAProxy != nil })
		u.Socket = p.Socket
	}
	monitor := m.config.Checks[u.Check].HAProxy.Monitor
	keepsMonitor, hasPath := m.haproxy.Serves(monitor)
	if kind == view.RepairPorts {
		u.Ports = p.Ports
	} else {
		keepsMonitor = hasPath
	}
	if !keepsMonitor && monitor != p.Monitor {
		u.Monitor, u.Insecure, u.MonitorOptional = p.Monitor, p.Insecure, p.MonitorAdded
	}
	return u
}

// editConfig returns the text of buoy.yaml with the update. If the operator has to change that file, it prints the values
// and the lines of p instead.
func (s *Setup) editConfig(c *config.Config, u config.Update, p *plan) (string, error) {
	values := c.FormatUpdate(u)
	if values == "" {
		return c.Source, nil
	}
	edited, err := c.Edit(u)
	manualReason := cmp.Or(s.checkConfigIsEditable(c), err)
	if manualReason == nil {
		return edited, nil
	}
	s.printChanges(s.haproxyFile, strings.TrimSuffix(p.haproxy.String(), "\n"))
	s.printEffects(p.haproxy)
	s.printText("\nbuoy does not change %s: %v.\nSet these values:\n\n%s\nThen run:\n\n    sudo buoy reload", s.Config, manualReason, indentLines(values))
	if needsNewBridge(u) {
		s.printText("    sudo systemctl try-restart buoy-bridge")
	}
	return "", errNothingChanged
}

// checkConfigIsEditable returns an error if buoy.yaml belongs to a tool, which would undo an edit.
func (s *Setup) checkConfigIsEditable(c *config.Config) error {
	if target, err := os.Readlink(s.Config); err == nil {
		return fmt.Errorf("it is a link to %s", target)
	}
	if line, says := haproxycfg.FindTool(c.Source); says != "" {
		return fmt.Errorf("line %d says %q", line, says)
	}
	return nil
}

// diffLines returns the lines that an edit removes and adds.
func diffLines(before, after string) string {
	// With a line end after each text, a last line that lacks one does not count as changed.
	normalize := func(text string) []byte { return []byte(strings.ReplaceAll(text, "\r\n", "\n") + "\n") }
	_, hunks, _ := strings.Cut(string(diff.Diff("", normalize(before), "", normalize(after))), "\n@@")
	var changes strings.Builder
	for line := range strings.Lines(hunks) {
		if sign := line[:1]; sign == "-" || sign == "+" {
			changes.WriteString("  " + sign + " " + line[1:])
		}
	}
	return changes.String()
}

// replaceConfig replaces buoy.yaml, keeps a backup, and makes the daemon read the new file if it runs. If the daemon refuses
// the new file, the backup is restored.
func (s *Setup) replaceConfig(ctx context.Context, m *machineFacts, text string) error {
	if now, err := config.Load(s.Config); err != nil || now.Source != m.config.Source {
		return fmt.Errorf("%s has just changed; try again", s.Config)
	}
	backup, err := atomicfile.Backup(s.Config, backupSuffix)
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(s.Config, []byte(text)); err != nil {
		return errors.Join(err, s.restoreConfig(backup))
	}
	if m.status != nil {
		_, err = s.Client().Reload(ctx)
	}
	if _, refused := errors.AsType[*fsm.RefusedError](err); refused {
		return errors.Join(fmt.Errorf("the daemon refuses %s, and the old file is back: %w", s.Config, err), s.restoreConfig(backup))
	}
	s.printText("  updated %s (backup: %s)", filepath.Base(s.Config), filepath.Base(backup))
	if err != nil {
		return fmt.Errorf("reload the daemon: %w", err)
	}
	m.config, err = config.Load(s.Config)
	return err
}

// restoreConfig makes the backup buoy.yaml again.
func (s *Setup) restoreConfig(backup string) error {
	if err := atomicfile.Rename(backup, s.Config); err != nil {
		return err
	}
	return atomicfile.RemoveIfExists(backup) // If both names belong to one file, a rename does nothing.
}

// offerLines prints the changes to haproxy.cfg, prompts, and applies them.
func (s *Setup) offerLines(ctx context.Context, m *machineFacts, p *plan) error {
	if err := s.confirmPlan(ctx, p); err != nil || s.Print {
		return err
	}
	return s.changeHAProxy(ctx, m, p)
}

// offerReload offers to reload HAProxy, which is the repair if the files are right but have not been read. With withDaemon,
// the daemon reloads buoy.yaml too.
func (s *Setup) offerReload(ctx context.Context, m *machineFacts, withDaemon bool) error {
	question := "Test the file and reload HAProxy?"
	if withDaemon {
		question = "Test the file, and reload HAProxy and buoy?"
	}
	s.printText("\n%s is up to date, but a reload is needed.", s.haproxyFile)
	if err := s.confirmOrStop(ctx, question, true); err != nil || s.Print {
		return err
	}
	stopNotice := s.printIfSlow("waiting for HAProxy to reload")
	err := m.haproxy.ValidateAndReload(ctx)
	stopNotice()
	if err != nil {
		return err
	}
	s.printText("  HAProxy was reloaded")
	if !withDaemon {
		return nil
	}
	changed, err := s.Client().Reload(ctx)
	if err != nil {
		return fmt.Errorf("reload the daemon: %w", err)
	}
	if len(changed) == 0 || slices.Equal(changed, []string{"ports"}) {
		return nil
	}
	return s.runOnUnit(ctx, "try-restart", bridgeUnit)
}
