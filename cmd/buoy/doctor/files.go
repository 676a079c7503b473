package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
)

// serviceDataDir is the data directory that the shipped systemd service creates.
const serviceDataDir = "/var/lib/buoy"

// examineConfiguration returns the warnings of the configuration. It also opens the file as the daemon's user, because
// the command has read it as root.
func (d *doctor) examineConfiguration(context.Context) []Finding {
	const check = "configuration"
	f, err := textfile.Open(d.Path)
	if err != nil {
		return []Finding{newProblemFromError(check, err, config.AdviseOnAccess(d.Path, os.Getegid()))}
	}
	f.Close()
	found := []Finding{newOK(check, "%s: %s of cluster %s, run by %s", d.Path, d.Config.Node.ID, d.Config.Cluster, d.User)}
	t := d.Config.Timing
	found = append(found, newOK("timing", "heartbeat %v, election %v, lease %v", t.Heartbeat, t.Election, t.Lease))
	for _, w := range d.Config.Warnings {
		f := newProblemFromError(check, w, "change that key in "+d.Path)
		f.State = Warning
		found = append(found, f)
	}
	return found
}

// examineSecret examines whether the secret or the certificates can be loaded.
func (d *doctor) examineSecret(context.Context) []Finding {
	check, path := "secret", d.Config.SecretFile
	if d.Config.TLS != nil {
		check, path = "certificate", d.Config.TLS.CertFile
	}
	if _, err := wiring.LoadSecrets(d.Config); err != nil {
		return []Finding{newProblemFromError(check, err, "compare it with that of another member")}
	}
	return []Finding{newOK(check, "%s", path)}
}

// examineDataDir examines whether the daemon may write to its data directory, whether there is enough space, and whether the disk
// is slow.
func (d *doctor) examineDataDir(context.Context) []Finding {
	const check = "data"
	dir := d.Config.Node.DataDir
	if err := datadir.Check(dir, d.Config.Cluster, d.Config.Node.ID); err != nil {
		return []Finding{newProblemFromError(check, err, `check it: "ls -ld `+dir+`"`)}
	}
	nearest := findNearestExisting(dir)
	if nearest != dir && dir != serviceDataDir && unix.Access(nearest, unix.W_OK|unix.X_OK) != nil {
		return []Finding{newProblem(check, fmt.Sprintf("install -d -m 700 -o %s %s", d.User, dir),
			"%s does not exist, and %s cannot create it", dir, d.User)}
	}
	free, err := hostcheck.CheckDiskSpace(nearest)
	status, _ := d.status() // Only a running daemon makes test writes.
	slow := slices.IndexFunc(status.Problems, func(f view.Finding) bool { return f.Code == view.SlowDisk && f.Member == d.Config.Node.ID })
	switch {
	case err != nil:
		return []Finding{newProblemFromError(check, err, "").withCode(view.Disk, false)}
	case slow >= 0:
		return []Finding{d.convertFinding(check, status.Problems[slow])}
	case nearest != dir:
		return []Finding{newOK(check, "%s will be created at the first start; %.1f GiB are free", dir, float64(free)/(1<<30))}
	}
	return []Finding{newOK(check, "%s: %.1f GiB are free", dir, float64(free)/(1<<30))}
}

// findNearestExisting returns path if it exists, and otherwise its nearest parent directory that exists.
func findNearestExisting(path string) string {
	for path != "/" {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}

// examineHooks examines the hooks and alerts, and whether the daemon may run the hooks' programs.
func (d *doctor) examineHooks(context.Context) []Finding {
	const check = "hooks"
	if _, _, err := wiring.Notifiers(d.Config, hclog.NewNullLogger()); err != nil {
		return []Finding{newProblemFromError(check, err, "install it, or correct "+d.Path)}
	}
	var found []Finding
	for _, h := range notify.Programs(d.Config.Hooks).List() {
		if _, err := exec.LookPath(h.Argv[0]); err != nil {
			found = append(found, newProblemFromError(check, fmt.Errorf("%s: %s cannot run it: %w", h.Key, d.User, err), "chmod a+rx "+h.Argv[0]))
			continue
		}
		if err := program.Inspect(h.Argv); err != nil {
			found = append(found, newProblemFromError(check, fmt.Errorf("%s: %w", h.Key, err), ""))
			continue
		}
		found = append(found, newOK(check, "%s: %s", h.Key, h.Argv[0]))
	}
	if n := len(d.Config.Alerts); n > 0 {
		found = append(found, newOK("alerts", "%d in the configuration", n))
	}
	return found
}

// examinePorts examines whether the daemon's ports are free, unless the daemon is running.
func (d *doctor) examinePorts(ctx context.Context) []Finding {
	const check = "ports"
	listen := d.Config.Node.Listen.String()
	switch _, err := d.status(); {
	case err == nil:
		return []Finding{newOK(check, "%s is used by the daemon", listen)}
	case !isDaemonAbsent(err):
		return nil // The daemon hangs and holds the ports. examineCluster reports that.
	}
	var found []Finding
	if err := d.checkSocket(ctx); err != nil {
		found = append(found, newProblemFromError("socket", err, `check it: "ls -ld `+d.Config.Socket+`"`))
	}
	if err := wiring.ExplainListenError(listen, peernet.CheckListen(ctx, listen)); err != nil {
		remedy := fmt.Sprintf("see what uses it: \"ss -ltnp 'sport = :%d'\"", d.Config.Node.Listen.Port())
		if errors.Is(err, unix.EADDRNOTAVAIL) {
			remedy = "set node.listen to an address that this shows: \"ip address\""
		}
		found = append(found, newProblem(check, remedy, "%v", err))
	}
	if d.Config.HTTP != "" {
		l, err := wiring.ListenHTTP(ctx, d.Config.HTTP)
		if err != nil {
			found = append(found, newProblemFromError(check, err, ""))
		} else {
			l.Close()
		}
	}
	if found != nil {
		return found
	}
	if d.Config.HTTP == "" {
		return []Finding{newOK(check, "%s is free", listen)}
	}
	return []Finding{newOK(check, "%s and %s are free", listen, d.Config.HTTP)}
}

// checkSocket returns an error if the daemon could not create its unix socket.
func (d *doctor) checkSocket(ctx context.Context) error {
	dir := filepath.Dir(d.Config.Socket)
	madeByService := dir == filepath.Dir(config.DefaultSocket) // The shipped service creates this directory at each start.
	if nearest := findNearestExisting(dir); nearest == dir || !madeByService {
		if err := unix.Access(nearest, unix.W_OK|unix.X_OK); err != nil {
			return remedy.Add(fmt.Errorf("socket %s: %w", d.Config.Socket, err), wiring.OtherSocketRemedy)
		}
	}
	_, err := wiring.IsStaleSocket(ctx, d.Config.Socket)
	return err
}
