package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"strings"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/vrrp"
)

// doctorTimeout is far longer than `buoy doctor` takes, because each of its examinations has its own timeout.
const doctorTimeout = 2 * time.Minute

// Daemon is the daemon of this machine, as [api.Local] reaches it.
type Daemon interface {
	Status(ctx context.Context) (view.Status, error)
	Init(ctx context.Context, takeOver, paused bool) (notes []string, err error)
	Join(ctx context.Context, address string, replace bool, progress func(string)) error
	Invite(ctx context.Context, token bool) (api.Invitation, error)
	Reload(ctx context.Context) (changed []string, err error)
}

// Machine has the operations of setup that need root's rights, systemd or the network. Tests replace them.
type Machine struct {
	// findDaemonUID returns the ID of the daemon's user, or an error if this process cannot install anything.
	findDaemonUID func(printOnly bool) (uid int, err error)
	daemonGID     int // the group that may read a new buoy.yaml
	systemctl     func(ctx context.Context, args ...string) error
	canDaemonRead func(path string) bool
	unitDir       string // where systemd finds the operator's additions to units
	credentialDir string // where systemd puts the credentials of the running daemon
	unitMentions  func(ctx context.Context, path string) bool
	runDoctor     func(ctx context.Context, config, socket string) ([]doctor.Finding, error)
	runRecover    func(ctx context.Context, config string) error

	findHAProxy   func() (*haproxycfg.Running, error)               // errStopped if it is installed, and does not run
	explainStart  func(ctx context.Context, since time.Time) string // why HAProxy has not started; "" if unknown
	canDaemonOpen func(socket string) bool                          // whether the daemon may open this stats socket

	findKeepaliveds func() []vrrp.Keepalived // those that run

	findCloud     func(ctx context.Context) (cloud clouds.Cloud, place assigner.Place, answers bool)
	findInterface func(own netip.Addr) (name string, network netip.Prefix, err error)
	findTaken     func(ctx context.Context, iface string, ips []netip.Addr) (takenAddress, error)
	listAddresses func(iface string) (addresses []netip.Prefix, exists bool)
	canKeep       func(ctx context.Context, c *config.Config) bool // whether keep_without_majority would work
	findFirewall  func() hostcheck.Firewall
	checkListen   func(ctx context.Context, address string) error
}

// ThisMachine returns the machine on which this process runs.
func ThisMachine() Machine {
	return Machine{
		findDaemonUID: findDaemonUID, systemctl: runSystemctl, unitDir: "/etc/systemd/system", runDoctor: runDoctor, runRecover: runRecover,
		findHAProxy: findRunningHAProxy, explainStart: haproxycfg.ExplainFailedStart, canDaemonOpen: canDaemonOpen, canDaemonRead: canDaemonRead,
		findCloud:     func(ctx context.Context) (clouds.Cloud, assigner.Place, bool) { return wiring.FindCloud(ctx, "") },
		findInterface: findInterface, findTaken: findTakenOnLink, checkListen: peernet.CheckListen,
		findKeepaliveds: func() []vrrp.Keepalived { return vrrp.FindRunning("") },
		listAddresses:   listAddresses, canKeep: canKeepOnLink, findFirewall: hostcheck.FindFirewall,
		unitMentions: unitMentions, credentialDir: "/run/credentials/buoy.service",
		daemonGID: config.FindServiceGroup(),
	}
}

func findDaemonUID(printOnly bool) (uid int, err error) {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return 0, remedy.Add(errors.New("systemd does not run here, as in a container"),
			"write the files by hand: /usr/share/doc/buoy/docs/by-hand.md, or containers.md beside it")
	}
	if os.Geteuid() != 0 && printOnly {
		return 0, errors.New(`only root can read how HAProxy runs: run "sudo buoy setup --print"`)
	}
	if os.Geteuid() != 0 {
		return 0, errors.New(`setup changes the system: run "sudo buoy setup"`)
	}
	owner, err := doctor.Credential(daemonUser)
	if _, unknown := errors.AsType[user.UnknownUserError](err); unknown {
		return 0, remedy.Add(fmt.Errorf("there is no user %s", daemonUser), `install the package with "apt install ./buoy_*.deb"`)
	}
	if err != nil {
		return 0, err
	}
	return int(owner.Uid), nil
}

func runSystemctl(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	out, err := program.Run(ctx, append([]string{"systemctl"}, args...), nil)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("systemctl did not finish within %v", startTimeout)
	}
	_, stderr := out.Redact()
	if message := strings.TrimSpace(stderr); err != nil && message != "" {
		first, _, _ := strings.Cut(message, "\n")
		return errors.New(first)
	}
	return err
}

// unitMentions reports whether the command line or the environment of buoy.service contains path.
func unitMentions(ctx context.Context, path string) bool {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	out, err := program.Run(ctx, []string{"systemctl", "show", "--property=ExecStart,Environment", "buoy.service"}, nil)
	return err == nil && strings.Contains(out.Stdout, path)
}

// errStopped means that HAProxy is installed, and does not run.
var errStopped = errors.New("HAProxy is not running")

func findRunningHAProxy() (*haproxycfg.Running, error) {
	r, err := haproxycfg.Find()
	if _, lookErr := exec.LookPath("haproxy"); errors.Is(err, haproxycfg.ErrNone) && lookErr == nil {
		return nil, errStopped
	}
	return r, err
}

// runDoctor returns the findings of `buoy doctor`. The doctor runs in a process of its own, because it gives up root's
// rights.
func runDoctor(ctx context.Context, config, socket string) (found []doctor.Finding, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, doctorTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, self, "doctor", "--json", "--config", config)
	cmd.Env = append(os.Environ(), "BUOY_SOCKET="+socket)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	parseErr := json.Unmarshal(out, &found)
	if parseErr == nil { // The exit status only repeats whether there is a problem.
		return found, nil
	}
	if message := oneline.Of(strings.TrimPrefix(stderr.String(), "buoy: ")); message != "" {
		return nil, errors.New(message)
	}
	return nil, errors.Join(err, parseErr)
}

// runRecover runs `buoy recover` as the daemon's user.
func runRecover(ctx context.Context, config string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	owner, err := doctor.Credential(daemonUser)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, doctorTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, self, "recover", "--config", config)
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Credential: owner}, time.Second
	out, err := cmd.CombinedOutput()
	if err != nil && len(out) > 0 {
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		return errors.New(strings.TrimPrefix(lines[len(lines)-1], "buoy: "))
	}
	return err
}
