package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/haproxyfile"
)

// haproxyMaxconn is more than the client ever needs.
const haproxyMaxconn = 2000

func (b *Balancer) haproxyFile() string   { return b.Path("haproxy.cfg") }
func (b *Balancer) haproxySocket() string { return b.Path("haproxy.sock") }
func (b *Balancer) adminSocket() string   { return b.Path("admin.sock") }

// writeHAProxyConfig writes examples/haproxy.cfg, less what a single frontend with one backend does not need.
func (b *Balancer) writeHAProxyConfig() error {
	o := b.world.opts
	f := haproxyfile.File{
		Socket: b.haproxySocket(), MaxConnections: haproxyMaxconn,
		Global: []string{"stats socket " + b.adminSocket() + " mode 600 level admin"},
		Binds:  []string{":" + strings.Join(o.ports(), ",:")}, HasMonitor: true,
		Backend: []string{"server app1 " + Backend + " check inter 1s"},
	}
	if o.Light {
		f.Global = append(f.Global, "nbthread 1")
	}
	if o.Bridge {
		f.Rules = append(f.Rules, b.world.expectProxy())
	}
	if !o.LenientMonitor {
		f.Rules = append(f.Rules, "monitor fail if { stopping } || { nbsrv(app) lt 1 }")
	}
	f.Rules = append(f.Rules, "http-response set-header X-Served-By "+b.Name)
	if o.EditHAProxy != nil {
		if err := o.EditHAProxy(b, &f); err != nil {
			return err
		}
	}
	return os.WriteFile(b.haproxyFile(), []byte(f.String()), 0o644)
}

// breakHAProxyConfig makes the file one that HAProxy refuses, for its next reload.
func (b *Balancer) breakHAProxyConfig() error {
	return os.WriteFile(b.haproxyFile(), []byte("nonsense\n"), 0o644)
}

// StartHAProxy starts HAProxy, unless it is already running, and waits until it serves.
func (b *Balancer) StartHAProxy(ctx context.Context) error {
	if !b.HAProxy.Running() {
		if err := b.writeHAProxyConfig(); err != nil {
			return err
		}
		if err := b.runHAProxy(); err != nil {
			return err
		}
	}
	err := sandbox.Poll(ctx, "HAProxy of "+b.Name+" to serve", func(ctx context.Context) error {
		if !b.HAProxy.Running() {
			return errors.New("it has ended; see haproxy.log")
		}
		conn, err := dial(ctx, cmp.Or(b.container, b.Host), &net.Dialer{Timeout: time.Second}, "127.0.0.1:80")
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if err != nil {
		return err
	}
	b.cond.Serving = true
	// Without preemption, its return is no reason for a move.
	b.world.Note("HAProxy of "+b.Name+" serves", Cause{MayMove: b.world.outranks(b)})
	return nil
}

// runHAProxy starts HAProxy in the foreground, with more flags.
func (b *Balancer) runHAProxy(flags ...string) (err error) {
	argv := append([]string{b.Path(b.haproxyName), "-db", "-f", b.haproxyFile()}, flags...)
	if !b.world.opts.Light {
		argv = append(argv, "-W") // a master and a worker, as in Debian's unit
	}
	if b.container != nil {
		argv = append([]string{"unshare", "--pid", "--kill-child"}, argv...)
	}
	b.HAProxy, err = b.startOn(cmp.Or(b.container, b.Host), 0, "haproxy.log", nil, argv...)
	return err
}

// SignalHAProxy sends sig to all of HAProxy's processes, without recording anything for the checker.
func (b *Balancer) SignalHAProxy(sig syscall.Signal) { signalGroup(b.HAProxy, sig) }

// KillHAProxy kills all of HAProxy's processes with SIGKILL, and records the fault for the checker.
func (b *Balancer) KillHAProxy() {
	b.noteFault("HAProxy of "+b.Name+" killed", func() { b.cond.Serving = false })
	killGroup(b.HAProxy)
}

// HangHAProxy freezes HAProxy: the kernel still accepts connections for it.
func (b *Balancer) HangHAProxy() {
	b.noteFault("HAProxy of "+b.Name+" hung", func() { b.cond.Serving = false })
	b.SignalHAProxy(syscall.SIGSTOP)
}

// ResumeHAProxy ends what HangHAProxy began.
func (b *Balancer) ResumeHAProxy() {
	b.SignalHAProxy(syscall.SIGCONT)
	b.cond.Serving = b.HAProxy.Running()
	b.world.Note("HAProxy of "+b.Name+" goes on", Cause{MayMove: true})
}

// StopHAProxy ends HAProxy as `systemctl stop haproxy` does.
func (b *Balancer) StopHAProxy(ctx context.Context) error {
	b.noteFault("HAProxy of "+b.Name+" stopped", func() { b.cond.Serving = false })
	return b.HAProxy.Stop(ctx)
}

// ReloadHAProxy replaces the workers. No client and no daemon should notice.
func (b *Balancer) ReloadHAProxy() { b.HAProxy.Signal(syscall.SIGUSR2) }

// ReplaceHAProxy is the reload of a light world, whose HAProxy has no master: a new process takes over from the old one.
func (b *Balancer) ReplaceHAProxy() error { return b.runHAProxy("-sf", strconv.Itoa(b.HAProxy.PID())) }

// TellHAProxy sends a command to HAProxy as an administrator, and returns an error if HAProxy complains.
func (b *Balancer) TellHAProxy(command string) error {
	answer, err := b.AskHAProxy(command)
	if answer = strings.TrimSpace(answer); answer != "" && !strings.Contains(answer, "updated") {
		return fmt.Errorf("HAProxy answers %q to %q", answer, command)
	}
	return err
}

// AskHAProxy sends a command to HAProxy as an administrator, and returns the answer.
func (b *Balancer) AskHAProxy(command string) (string, error) {
	conn, err := net.DialTimeout("unix", b.adminSocket(), settleTimeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(settleTimeout))
	fmt.Fprintln(conn, command) // If this fails, the read fails too.
	answer, err := io.ReadAll(conn)
	if err != nil {
		return "", fmt.Errorf("send %q to HAProxy: %w", command, err)
	}
	return string(answer), nil
}
