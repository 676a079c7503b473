package bridge

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestServersAreLeftAlone: a server behind HAProxy in TCP mode gets requests of the bridge only after a change of HAProxy,
// whether that runs here or on another machine. One that speaks first gets none again: MySQL adds up such connections for
// months. On a busy machine, a request may be repeated.
func TestServersAreLeftAlone(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	const times = 10
	at, _ := startProved(t)
	count := serveCounted(t, at)
	expect := func(when string, test func(), spared string) {
		t.Helper()
		for _, n := range count {
			n.Store(0)
		}
		for range times {
			test()
		}
		for name, n := range count {
			switch got := n.Load(); {
			case name == spared && got > 0:
				t.Errorf("%s, the server %s has got %d connections again", when, name, got)
			case name != spared && (got == 0 || got > times/2):
				t.Errorf("%s, the server %s has got %d connections in %d tests, want one or a few", when, name, got, times)
			}
		}
	}
	mail, web, silent := at["mail"], at["passed"], at["waits"]
	targets := newTargets([]uint16{mail.Port(), web.Port(), silent.Port()}, prober{path: "/"}, hclog.NewNullLogger())
	now, lb2 := time.Now(), peer{name: "lb2", address: mail.Addr(), healthy: true, process: 1}
	there := func() {
		now = now.Add(time.Hour)
		targets.probeDuePorts(t.Context(), now)
	}
	targets.setPeers([]peer{lb2})
	expect("at first", there, "")
	lb2.process++
	targets.setPeers([]peer{lb2})
	expect("after a reload", there, "smtp")
	if len(targets.findForPorts(web.Port())) == 0 || len(targets.findForPorts(mail.Port(), silent.Port())) > 0 {
		t.Errorf("the targets are not only that with TLS: %v", targets.findForPorts(targets.ports...))
	}

	local := localDialects{prober: prober{headerOptional: true}, known: map[netip.AddrPort]dialect{}, tried: map[netip.AddrPort]int{}}
	here := func() { local.findProxiedPorts(t.Context(), lb2.process, []netip.AddrPort{mail, web, silent}) }
	expect("from here", here, "")
	lb2.process++
	expect("from here, after a reload", here, "smtp")
}

// serveCounted runs the servers of provedConfig, and counts the connections of each.
func serveCounted(t *testing.T, at map[string]netip.AddrPort) map[string]*atomic.Int64 {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cert.pem")
	if err := writeCertificate(file); err != nil {
		t.Fatal(err)
	}
	certificate, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	count := map[string]*atomic.Int64{}
	for name, serve := range map[string]func(net.Conn){
		"smtp": func(c net.Conn) {
			fmt.Fprint(c, "220 mail.example.com ESMTP\r\n")
			io.Copy(io.Discard, c)
		},
		"https": func(c net.Conn) {
			secure := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{certificate}})
			if secure.Handshake() == nil {
				io.Copy(io.Discard, secure)
			}
		},
		"silent": func(c net.Conn) { io.Copy(io.Discard, c) },
	} {
		n := &atomic.Int64{}
		count[name] = n
		serveTCP(t, at[name].String(), func(c net.Conn) {
			n.Add(1)
			serve(c)
		})
	}
	return count
}
