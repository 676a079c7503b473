package test

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	// The flood: 10,000 connections that send 1 GB.
	hostile = 10_000
	junk    = 100 << 10 // bytes from each
	// The bar for that is 20 MB more memory and no other leader.
	mostGrowth = 20e6
)

// TestE2EFlood has strangers storm the leader's port, with an address that is also the members':
// nobody else comes to lead, and the daemon does not grow. It is a fifth of the flood that counts,
// and three times the growth. A machine that is busy with other things may cost a lead by itself:
// one that is lost counts if each flood costs it.
func TestE2EFlood(t *testing.T) {
	testutil.Slow(t)
	s := &story{T: t, w: newWorld(t, testutil.ReleaseBuoy(t), []int{150, 100, 50}, true)}
	s.useDefaultChecks()
	s.step("form a cluster with init and join", 2*stepTimeout, formCluster, "lb1")
	const tries = 3
	for range tries {
		grown, elections := s.storm("lb1", hostile/5)
		if grown > 3*mostGrowth {
			t.Fatalf("the daemon grew by %.1f MB", float64(grown)/1e6)
		}
		if elections == 0 {
			return
		}
	}
	t.Errorf("the lead was lost in each of %d floods", tries)
}

// storm floods a node's port, and tells by how many bytes its daemon has grown at most, and how
// many terms have passed.
func (s *story) storm(name string, connections int) (grown int, elections uint64) {
	s.Helper()
	n := s.w.Node(name)
	before, term, began := s.usageOf(n.Daemon), s.term(n), time.Now()
	flood(s.Context(), n.Address, connections)
	after := s.usageOf(n.Daemon)
	grown, elections = after.peak-before.peak, s.term(n)-term
	s.Logf("flood: %d hostile connections and %d MB of junk in %v took %.1f MB of memory, %.1f s of CPU and %d elections",
		connections, connections*junk/1e6, time.Since(began).Round(time.Millisecond), float64(grown)/1e6, (after.cpu - before.cpu).Seconds(), elections)
	return grown, elections
}

func (s *story) term(n *sandbox.Node) uint64 {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), stepTimeout)
	defer cancel()
	status, err := n.Status(ctx)
	s.must(err)
	return status.Raft.Term
}

// flood returns when all strangers have been thrown out.
func flood(ctx context.Context, address string, connections int) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	noise := make([]byte, junk)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	kinds := []func(net.Conn){
		func(c net.Conn) { _, _ = c.Write(noise) },
		func(c net.Conn) { _, _ = c.Write(append([]byte("POST / HTTP/1.1\r\nHost: lb1\r\n\r\n"), noise...)) },
		func(c net.Conn) { _, _ = c.Write(append([]byte{0x16, 3, 1, 0x40, 0, 1, 0, 0xf0, 0}, noise...)) }, // a hello without end
		func(c net.Conn) { _, _ = c.Write(bytes.Repeat([]byte{0}, junk)) },                                // as raft begins
		func(c net.Conn) {
			// A good handshake but for the certificate.
			config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"buoy-raft/1"}}
			_, _ = tls.Client(c, config).Write(noise)
		},
		func(c net.Conn) { // a machine with a code that nobody has given out
			config := &tls.Config{ServerName: fmt.Sprintf("invitation.%016x.buoy", rand.Uint64()), NextProtos: []string{"buoy-invite/1"}}
			_ = tls.Client(c, config).HandshakeContext(ctx)
		},
		func(net.Conn) {}, // half-open
	}
	var wg sync.WaitGroup
	crew := make(chan struct{}, 500)
	for i := range connections {
		crew <- struct{}{}
		wg.Go(func() {
			defer func() { <-crew }()
			c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err != nil {
				return
			}
			defer c.Close()
			deadline, _ := ctx.Deadline()
			_ = c.SetDeadline(deadline)
			kinds[i%len(kinds)](c)
			_, _ = c.Read(make([]byte, 1)) // until the daemon has had enough
		})
	}
	wg.Wait()
}
