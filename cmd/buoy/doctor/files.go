package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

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
)

const serviceDir = "/var/lib/buoy" // created by the shipped service

// configuration returns the warnings of the configuration, and checks that the daemon can read it. It was read as root.
func (d *doctor) configuration(context.Context) []Finding {
	const check = "configuration"
	f, err := textfile.Open(d.Path)
	if err != nil {
		return []Finding{wrong(check, err, "chmod 644 "+d.Path+"; it holds no secrets")}
	}
	f.Close()
	found := []Finding{fine(check, "%s: %s of cluster %s, run by %s", d.Path, d.Config.Node.ID, d.Config.Cluster, d.User)}
	for _, w := range d.Config.Warnings {
		f := wrong(check, w, "change that key in "+d.Path)
		f.State = Warning
		found = append(found, f)
	}
	return found
}

// secret checks the secret or the certificates.
func (d *doctor) secret(context.Context) []Finding {
	check, path := "secret", d.Config.SecretFile
	if d.Config.TLS != nil {
		check, path = "certificate", d.Config.TLS.CertFile
	}
	if _, err := wiring.Secrets(d.Config); err != nil {
		return []Finding{wrong(check, err, "compare it with that of another member")}
	}
	return []Finding{fine(check, "%s", path)}
}

// dataDir checks that the daemon may write there, and that there is enough space.
func (d *doctor) dataDir(context.Context) []Finding {
	const check = "data"
	dir := d.Config.Node.DataDir
	if err := datadir.Check(dir, d.Config.Cluster, d.Config.Node.ID); err != nil {
		return []Finding{wrong(check, err, "check it: ls -ld "+dir)}
	}
	there := existing(dir)
	if there != dir && dir != serviceDir && unix.Access(there, unix.W_OK|unix.X_OK) != nil {
		return []Finding{problem(check, fmt.Sprintf("install -d -m 700 -o %s %s", d.User, dir),
			"%s does not exist, and %s cannot create it", dir, d.User)}
	}
	free, err := hostcheck.CheckDiskSpace(there)
	switch {
	case err != nil:
		return []Finding{wrong(check, err, "")}
	case there != dir:
		return []Finding{fine(check, "%s will be created at the first start; %.1f GiB are free", dir, float64(free)/(1<<30))}
	}
	return []Finding{fine(check, "%s: %.1f GiB are free", dir, float64(free)/(1<<30))}
}

// started reports whether a daemon has ever used this data directory.
func (d *doctor) started() bool {
	files, _ := os.ReadDir(d.Config.Node.DataDir)
	return len(files) > 0 && datadir.Check(d.Config.Node.DataDir, d.Config.Cluster, d.Config.Node.ID) == nil
}

// existing returns path, or its nearest parent directory that exists.
func existing(path string) string {
	for path != "/" {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}

// hooks checks the hooks and alerts, and that the daemon may run the programs.
func (d *doctor) hooks(context.Context) []Finding {
	const check = "hooks"
	if _, _, err := wiring.Notifiers(d.Config, hclog.NewNullLogger()); err != nil {
		return []Finding{wrong(check, err, "install it, or correct "+d.Path)}
	}
	var found []Finding
	for _, h := range notify.Programs(d.Config.Hooks).List() {
		if _, err := exec.LookPath(h.Argv[0]); err != nil {
			found = append(found, wrong(check, fmt.Errorf("%s: %s cannot run it: %w", h.Key, d.User, err), "chmod a+rx "+h.Argv[0]))
			continue
		}
		if err := program.Inspect(h.Argv); err != nil {
			found = append(found, wrong(check, fmt.Errorf("%s: %w", h.Key, err), ""))
			continue
		}
		found = append(found, fine(check, "%s: %s", h.Key, h.Argv[0]))
	}
	if n := len(d.Config.Alerts); n > 0 {
		found = append(found, fine("alerts", "%d in the configuration", n))
	}
	return found
}

// ports checks that the daemon's ports are free, unless the daemon is running.
func (d *doctor) ports(ctx context.Context) []Finding {
	const check = "ports"
	listen := d.Config.Node.Listen.String()
	switch _, err := d.status(); {
	case err == nil:
		return []Finding{fine(check, "%s is used by the daemon", listen)}
	case !noDaemon(err):
		return nil // it hangs, which d.cluster reports, and uses the ports
	}
	var found []Finding
	if err := d.socket(ctx); err != nil {
		found = append(found, wrong("socket", err, "check it: ls -ld "+d.Config.Socket))
	}
	if err := wiring.ListenError(listen, peernet.CheckListen(ctx, listen)); err != nil {
		remedy := fmt.Sprintf("see what uses it: ss -ltnp 'sport = :%d'", d.Config.Node.Listen.Port())
		if errors.Is(err, unix.EADDRNOTAVAIL) {
			remedy = "set node.listen to an address that this shows: ip address"
		}
		found = append(found, problem(check, remedy, "%v", err))
	}
	if d.Config.HTTP != "" {
		l, err := wiring.ListenHTTP(ctx, d.Config.HTTP)
		if err != nil {
			found = append(found, wrong(check, err, ""))
		} else {
			l.Close()
		}
	}
	if found != nil {
		return found
	}
	if d.Config.HTTP == "" {
		return []Finding{fine(check, "%s is free", listen)}
	}
	return []Finding{fine(check, "%s and %s are free", listen, d.Config.HTTP)}
}

// socket checks that the daemon can create its socket.
func (d *doctor) socket(ctx context.Context) error {
	dir := filepath.Dir(d.Config.Socket)
	made := dir == filepath.Dir(config.DefaultSocket) // created by the shipped service at each start
	if there := existing(dir); there == dir || !made {
		if err := unix.Access(there, unix.W_OK|unix.X_OK); err != nil {
			return remedy.Add(fmt.Errorf("socket %s: %w", d.Config.Socket, err), wiring.OtherSocket)
		}
	}
	_, err := wiring.StaleSocket(ctx, d.Config.Socket)
	return err
}
