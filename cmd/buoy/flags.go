package main

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// printNotApplied tells the operator that a flag has no effect, why, and what to do instead. It does nothing unless the
// flag is on the command line. The command continues, because scripts may have passed the flag for a long time.
func printNotApplied(cmd *cobra.Command, flag, explanation string) {
	if cmd.Flags().Changed(flag) {
		output.Progress(cmd.ErrOrStderr(), "--%s was not applied: %s", flag, explanation)
	}
}

// reportUnusedGlobals prints a notice if cmd does not use --config or --socket.
func (g *globals) reportUnusedGlobals(cmd *cobra.Command) {
	switch cmd.Name() {
	case "setup", "run", "bridge", "doctor", "probe": // They use both flags.
		return
	case "reload", "invite", "test": // The daemon does the work, with its own file.
		if cmd.Flags().Changed("config") && (isPipe(g.config) || g.hasDaemonOtherConfig(cmd)) {
			printNotApplied(cmd, "config", "the daemon uses the file that it was started with; make your changes there")
		}
		return
	}
	if cmd.Flags().Changed("config") && g.doSocketsAgree() {
		return // Scripts pass both flags to every command.
	}
	switch cmd.Name() {
	case "keygen", "convert", "demo", "version", "completion", "help":
		printNotApplied(cmd, "config", "this command reads no configuration; leave the flag out")
		fallthrough
	case "check", "recover", "assign":
		printNotApplied(cmd, "socket", "this command does not contact the daemon; leave the flag out")
	default: // The other commands read the configuration only to find the daemon's socket.
		if g.explicitSocket() != "" {
			printNotApplied(cmd, "config", "--socket or BUOY_SOCKET selects the daemon; give only one of them")
		} else if _, err := textfile.Read(g.config, textfile.MaxConfig); err != nil && !isPipe(g.config) {
			printNotApplied(cmd, "config", err.Error()+"; the default socket is used, unless you name another with --socket")
		}
	}
}

// doSocketsAgree reports whether --socket or BUOY_SOCKET names the socket of the configuration. A configuration in a pipe is
// assumed to agree, because the command may still need to read it.
func (g *globals) doSocketsAgree() bool {
	given := g.explicitSocket()
	return given != "" && (isPipe(g.config) || resolvePath(given) == resolvePath(g.configuredSocket()))
}

// resolvePath returns path as an absolute path without symbolic links, such as /var/run. The end of the path need not exist.
func resolvePath(path string) string {
	absolute, err := filepath.Abs(path)
	if err != nil || absolute == "/" {
		return path
	}
	if resolved, err := filepath.EvalSymlinks(absolute); err == nil {
		return resolved
	}
	return filepath.Join(resolvePath(filepath.Dir(absolute)), filepath.Base(absolute))
}

// configSetting finds the last name of a configuration file in the environment and the arguments of a process.
var configSetting = regexp.MustCompile(`(?s).*\x00(?:BUOY_CONFIG=|--config[=\x00])([^\x00]+)`)

// hasDaemonOtherConfig reports whether a daemon is known to run with another file than that of --config.
func (g *globals) hasDaemonOtherConfig(cmd *cobra.Command) bool {
	pid, _ := network.FindListener(cmd.Context(), cmp.Or(g.explicitSocket(), g.configuredSocket()))
	daemon, path := proc.Of(pid), config.DefaultPath
	environment := daemon.Read("environ")
	if found := configSetting.FindStringSubmatch("\x00" + environment + daemon.Read("cmdline")); found != nil {
		path = found[1]
	} else if environment == "" {
		return false // No daemon runs, or this user may not read its environment.
	}
	if !filepath.IsAbs(path) {
		path = string(daemon) + "/cwd/" + path
	}
	used, err := os.Stat(path)
	named, _ := os.Stat(g.config)
	return err == nil && !os.SameFile(used, named)
}

// isPipe reports whether path is a pipe, as with --config <(make-config). A pipe can be read only once.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// reportLostValues prints a notice for each flag in args whose value is empty, as it is if a shell variable is not set,
// or is replaced by a later value.
func reportLostValues(cmd *cobra.Command, args []string) {
	earlier := map[string]string{}
	// With ParseAll, no flag is set again. cobra has parsed the same arguments, so there is no error.
	_ = cmd.Flags().ParseAll(args, func(f *pflag.Flag, value string) error {
		isList := f.Value.Type() == "stringSlice" || (cmd.Name() == "setup" && f.Name == "ip")
		if value == "" {
			printNotApplied(cmd, f.Name, "its value is empty; give it one, or leave the flag out")
		} else if old := earlier[f.Name]; old != "" && old != value && !isList {
			output.Progress(cmd.ErrOrStderr(), "--%s %s was not applied: a later value replaces it; give the flag only once", f.Name, old)
		}
		earlier[f.Name] = value
		return nil
	})
}
