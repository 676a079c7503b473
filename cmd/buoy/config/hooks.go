package config

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"

	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/view"
)

// Hooks are the programs to run when this node's state changes. Each is an absolute path with arguments, or nil.
type Hooks struct {
	OnMaster, OnBackup, OnFault, OnStop []string
	Notify                              []string // runs after each of the other hooks, with four more arguments
	Timeout                             time.Duration
}

func (s *section) readHooks() Hooks {
	h := s.readSection("hooks")
	return Hooks{
		OnMaster: h.readArgv("on_master"),
		OnBackup: h.readArgv("on_backup"),
		OnFault:  h.readArgv("on_fault"),
		OnStop:   h.readArgv("on_stop"),
		Notify:   h.readArgv("notify"),
		Timeout:  h.readDuration("timeout", 30*time.Second, 100*time.Millisecond, 5*time.Minute),
	}
}

// readAlerts reads the destinations of alerts. Each is a URL without secrets, or file:PATH for a file that lists URLs
// with secrets. A severity may stand before either.
func (s *section) readAlerts() []string {
	if n, ok := s.readValueNode("alerts").(ast.ScalarNode); ok {
		s.hideAlertURL(n.GetToken().Value)
	}
	return readList(s, "alerts", s.readAlert)
}

// readAlert returns an item of the key alerts in its normal form, or else what is allowed.
func (s *section) readAlert(n ast.Node) (text, allowed string) {
	const withSeverity = "a URL or file:PATH, alone or after one of info, warning and critical, " +
		"such as critical file:/etc/buoy/alerts"
	if pairs, ok := n.(*ast.MappingNode); ok { // YAML reads "critical: URL" as a mapping.
		for _, p := range pairs.Values {
			s.hideAlertURL(p.Value.GetToken().Value)
		}
		return "", withSeverity + ", without a colon after the word"
	}
	text = n.GetToken().Value
	s.hideAlertURL(text)
	entry, err := notify.ParseEntry(text)
	if err != nil {
		return "", withSeverity
	}
	if file, ok := entry.File(); ok {
		name, found := strings.CutPrefix(file, credentialsPrefix)
		if path.IsAbs(file) || (found && name != "" && !strings.Contains(name, "/")) {
			return entry.WithFile(s.expandCredentialPath("alerts", file)).String(), ""
		}
	}
	server, _, _ := strings.Cut(entry.Target, "?") // The package notify judges the rest.
	if u, err := url.Parse(server); err == nil && u.User == nil && (u.Scheme == "smtp" || u.Scheme == "smtps") {
		return entry.String(), ""
	}
	return "", "file:/absolute/path or file:" + credentialsPrefix +
		"name, a file of mode 0600 with one URL a line, because URLs hold secrets; " +
		"here, only the smtp URL of a mail server that wants no password"
}

// hideAlertURL keeps text, an item of the key alerts, out of error messages. A severity and a path stay visible.
func (s *section) hideAlertURL(text string) {
	if entry, err := notify.ParseEntry(text); err == nil {
		if _, isFile := entry.File(); isFile || path.IsAbs(entry.Target) {
			return
		}
		s.secretValues = append(s.secretValues, entry.Target)
		return
	}
	// Each word is hidden by itself, because an error shows a tab between them in another form.
	for word := range strings.FieldsSeq(text) {
		isSeverity := slices.Contains(view.Severities, view.Severity(strings.ToLower(word)))
		if !isSeverity && !strings.HasPrefix(word, "file:") {
			s.secretValues = append(s.secretValues, word)
		}
	}
}
