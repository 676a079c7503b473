package demo

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// printNextSteps prints what to try after the demo has ended.
func (d *demo) printNextSteps() {
	d.screen.printText(fmt.Sprintf(`
Next, break the cluster yourself:  %[1]s demo --keep
Then see how to install buoy:      %[1]s setup --help
`, quotePath(os.Args[0])))
}

// printSuggestions prints what to try while --keep leaves the cluster running. All commands talk to lb1, so none of them
// kills its daemon. They kill the HAProxy of the member that has not failed yet, so that no member is damped.
func (d *demo) printSuggestions() {
	buoy := quotePath(filepath.Base(d.binary))
	target, standby := d.cluster.Node(d.freeze.successor), d.cluster.Node(d.freeze.leader)
	user := ""
	if os.Geteuid() == 0 {
		user = ", as root"
	}

	var b strings.Builder
	fmt.Fprintf(&b, "\nThe cluster runs until Ctrl-C. Try this in another terminal%s:\n\n", user)
	for _, variable := range d.listVariables() {
		fmt.Fprintf(&b, "  export %s\n", variable)
	}
	for _, s := range []struct{ command, comment string }{
		{buoy + " transfer " + target.Name, "move the address"},
		{fmt.Sprintf("kill -9 %d", target.HAProxy.PID()), "kill HAProxy on " + target.Name},
		{"curl -sI --retry 5 " + d.cluster.URL, "lb1 takes over"},
		{buoy + " history", "each move and its reason"},
		{fmt.Sprintf("kill -9 %d", standby.Daemon.PID()), "kill buoy on " + standby.Name},
		{buoy + " leader", "two of three are a quorum"},
		{buoy + " status --watch", "see both recover"},
	} {
		fmt.Fprintf(&b, "  %-47s # %s\n", s.command, s.comment)
	}
	fmt.Fprintf(&b, "\nThe demo restarts a killed process after %.0f s.\n", restartDelay.Seconds())
	fmt.Fprintf(&b, "Logs and configuration: %s\n", d.cluster.Dir)
	fmt.Fprintf(&b, "The status page:        http://%s/\n", d.lb1.HTTPAddress)
	d.screen.printText(b.String())
}

// listVariables returns the assignments that make a shell find this program, and point it at lb1.
func (d *demo) listVariables() []string {
	variables := []string{"BUOY_CONFIG=" + quotePath(d.lb1.ConfigFile())}
	if os.Getenv("BUOY_SOCKET") != "" { // This variable would override the configuration.
		variables = append(variables, "BUOY_SOCKET=")
	}
	if found, err := exec.LookPath(filepath.Base(d.binary)); err != nil || found != d.binary {
		variables = append(variables, "PATH="+quotePath(filepath.Dir(d.binary))+`:"$PATH"`)
	}
	return variables
}

var plainPath = regexp.MustCompile(`^[\w./-]+$`)

// quotePath returns path as one word for a shell.
func quotePath(path string) string {
	if plainPath.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
