//go:build machines

package systemd

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/lab/variant"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestHistoryHungLoopOnLayer2 has no watchdog of systemd, and no restart, as under another init.
func TestHistoryHungLoopOnLayer2(t *testing.T) {
	program := filepath.Join(t.TempDir(), "buoy")
	if err := variant.Build(t.Context(), variant.HungLoop(), ".", program); err != nil {
		t.Fatal(err)
	}
	s := setUpLayer2(newScene(t))
	lb1 := s.machines[0]
	lb1.copyToHome(program)
	lb1.run(`install -m 755 buoy /usr/bin/buoy; mkdir -p /etc/systemd/system/buoy.service.d
		printf '[Service]\nWatchdogSec=0\nRestart=no\n' >/etc/systemd/system/buoy.service.d/test.conf
		sed -i '/^priority:/d' /etc/buoy/buoy.yaml; echo priority: 110 >>/etc/buoy/buoy.yaml
		systemctl daemon-reload; systemctl restart buoy`)
	awaitHolding := func() {
		s.awaitGreen()
		lb1.run("buoy transfer lb1")
		s.awaitServedBy("lb1")
	}
	hang := func() {
		began := time.Now()
		lb1.run(`sed -i 's/^priority: .*/priority: 113/' /etc/buoy/buoy.yaml
			systemctl kill --kill-whom=main -s HUP buoy`)
		lb1.awaitOutput("the daemon has ended", "systemctl show --property ExecMainStatus buoy", "ExecMainStatus=70")
		t.Logf("the daemon has ended after %v", time.Since(began))
		testutil.Eventually(t, "the address has left lb1", func() bool { return !s.isCarriedBy(lb1) })
		s.awaitServedBy("lb2", "lb3")
		t.Logf("another member serves alone after %v", time.Since(began))
		lb1.run(`sed -i 's/^priority: .*/priority: 110/' /etc/buoy/buoy.yaml`)
	}

	awaitHolding()
	pid := lb1.pid()
	lb1.pause(15 * time.Second)
	awaitHolding()
	if now := lb1.pid(); now != pid {
		t.Fatalf("a pause has ended the daemon %s", strings.TrimSpace(pid))
	}

	hang()
	for _, text := range []string{"the main loop has hung", "cluster.(*loop).run"} {
		lb1.awaitOutput("the log says where it hung", "journalctl --no-pager --unit buoy", text)
	}

	// Nobody reads this pipe, and it is full.
	lb1.run(`mkfifo /run/log.pipe
		systemd-run --quiet --unit log-pipe sh -c 'exec 3<>/run/log.pipe; cat /dev/zero >&3'
		echo StandardError=file:/run/log.pipe >>/etc/systemd/system/buoy.service.d/test.conf
		systemctl daemon-reload; systemctl start buoy`)
	awaitHolding()
	hang()
}
