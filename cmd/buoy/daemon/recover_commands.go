package daemon

import (
	"cmp"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// shellEnv holds the facts about this machine that decide which commands an operator has to type.
type shellEnv struct {
	user string // the user that the daemon runs as
	unit string // the daemon's systemd service; "" if systemd has not started the daemon
	sudo bool   // sudo is installed
}

// detectShellEnv returns the shellEnv of this process.
func detectShellEnv() (s shellEnv) {
	if u, err := user.Current(); err == nil {
		s.user = u.Username
	}
	if os.Getenv("NOTIFY_SOCKET") != "" {
		s.unit = strings.TrimSuffix(cmp.Or(proc.Of(os.Getpid()).Service(), "buoy"), ".service")
	}
	_, err := exec.LookPath("sudo")
	s.sudo = err == nil
	return s
}

// asRoot returns what precedes a command that needs root.
func (s shellEnv) asRoot() string {
	if s.sudo {
		return "sudo "
	}
	return ""
}

// formatProgram returns how to call buoy with the daemon's configuration. args are the daemon's arguments. config is its BUOY_CONFIG,
// which becomes a flag because sudo would drop the variable.
func formatProgram(args []string, config string) string {
	command := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "run" })
	command[0] = strings.TrimPrefix(command[0], "/usr/bin/")
	if config != "" && !strings.Contains(strings.Join(command, " "), "--config") {
		command = append(command, "--config", config)
	}
	return strings.Join(command, " ")
}

// adviseRecoveryCommands returns the commands that stop the daemon, run `buoy recover` and start the daemon again, one on
// each line. args and config are as for formatProgram.
func adviseRecoveryCommands(args []string, config string, s shellEnv) remedy.Advice {
	asRoot := s.asRoot()
	var asDaemon string
	switch {
	case s.user == "root" || s.user == "":
		asDaemon = asRoot
	case s.sudo:
		asDaemon = "sudo -u " + s.user + " "
	default:
		asDaemon = "runuser -u " + s.user + " -- "
	}
	recovery := asDaemon + formatProgram(args, config) + " recover"
	if s.unit == "" {
		return remedy.Advice{Text: "  # stop this daemon\n  " + recovery + "\n  # start it again", Commands: []string{recovery}}
	}
	all := []string{asRoot + "systemctl stop " + s.unit, recovery, asRoot + "systemctl start " + s.unit}
	return remedy.Advice{Text: "  " + strings.Join(all, "\n  "), Commands: all}
}
