package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// reviewedFlags has the flags of each command but setup. A flag belongs here once it is known to take effect on a new
// node, a member, a witness and a node that has left, or to call printNotApplied where it does not. A global flag is
// listed if it takes effect.
var reviewedFlags = map[string]string{
	"init":       "config socket paused take-over",
	"invite":     "config socket code-file no-token",
	"join":       "config socket replace",
	"keygen":     "",
	"convert":    "host instance",
	"check":      "config",
	"status":     "config socket check json watch",
	"history":    "config socket faults json lines since",
	"leader":     "config socket address json self",
	"doctor":     "config socket json",
	"transfer":   "config socket ip no-wait",
	"drain":      "config socket for force no-wait node",
	"undrain":    "config socket node",
	"pause":      "config socket",
	"resume":     "config socket",
	"reload":     "config socket",
	"alert test": "config socket",
	"hook test":  "config socket yes",
	"leave":      "config socket",
	"remove":     "config socket force",
	"recover":    "config force",
	"run":        "config socket",
	"bridge":     "config socket",
	"demo":       "keep",
	"probe":      "config socket between json metadata-url poll provider rounds token-config url yes",
	"assign":     "config timeout token-config",
	"version":    "json",
	"completion": "",
	"help":       "",
}

func TestEachFlagIsAppliedOrReported(t *testing.T) {
	t.Setenv("BUOY_SOCKET", "")
	file := filepath.Join(t.TempDir(), "buoy.yaml")
	if err := os.WriteFile(file, []byte("socket: "+file+".sock\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, cmd := range listCommands(newRootCommand()) {
		name := strings.TrimPrefix(cmd.CommandPath(), "buoy ")
		if cmd.HasSubCommands() || name == "setup" {
			continue
		}
		applied := strings.Fields(reviewedFlags[name])
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !slices.Contains(applied, f.Name) {
				t.Errorf("buoy %s --%s is not in reviewedFlags", name, f.Name)
			}
		})
		for _, global := range []string{"config", "socket"} {
			said := collectNotices(t, name, "--"+global, file)
			if isReported := strings.Contains(said, "--"+global+" was not applied: "); isReported == slices.Contains(applied, global) {
				t.Errorf("buoy %s --%s says %q", name, global, said)
			}
		}
	}
}

// collectNotices returns what a command prints about its flags before it begins. The command itself does not run.
func collectNotices(t *testing.T, name string, flags ...string) string {
	t.Helper()
	root := newRootCommand()
	root.InitDefaultHelpCmd()
	var said strings.Builder
	root.SetErr(&said)
	cmd, _, err := root.Find(strings.Fields(name))
	if err == nil {
		cmd.SetContext(t.Context())
		err = cmd.ParseFlags(flags)
	}
	if err == nil {
		err = root.PersistentPreRunE(cmd, nil)
	}
	if err != nil {
		t.Fatalf("buoy %s %q: %v", name, flags, err)
	}
	return said.String()
}
