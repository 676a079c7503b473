package peernet

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/test/testutil"
)

// members returns the ports lb1, lb2 and so on, which know one another. asked counts how often one has asked the others.
func members(t *testing.T, n int) (all []*testPort, asked *atomic.Int64) {
	t.Helper()
	asked = new(atomic.Int64)
	for i := range n {
		all = append(all, newPort(t, newIdentity(t, "web", fmt.Sprintf("lb%d", i+1), keyB)))
	}
	for _, p := range all {
		p.RelayTo(func(context.Context) map[string]raft.ServerAddress {
			asked.Add(1)
			from := map[string]raft.ServerAddress{}
			for _, other := range all {
				for _, name := range other.CodeNames() {
					if other != p {
						from[name] = StreamAddress(other.identity.serverID, other.addr)
					}
				}
			}
			return from
		})
	}
	return all, asked
}

// getIn waits until a new machine has its answer. On a busy machine, the first handshakes may take too long.
func getIn(t *testing.T, p *testPort, code string) {
	t.Helper()
	testutil.Eventually(t, "a new machine gets in", func(context.Context) error {
		_, err := redeemFrom(t, "127.0.0.1", p, code)
		return err
	})
}

// connect waits until a raft stream between members is open.
func connect(t *testing.T, from, to *testPort) {
	t.Helper()
	testutil.Eventually(t, "a member connects", func(context.Context) error {
		_, err := dial(t, from, protoRaft, to.addr, to.identity.serverID)
		return err
	})
}

// TestInventedCodes: however many machines come with codes that nobody has given out, the members hardly notice, and a
// machine with a good one gets in.
func TestInventedCodes(t *testing.T) {
	all, asked := members(t, 3)
	lb1, lb2 := all[0], all[1]
	began := time.Now()
	ctx, cancel := context.WithCancel(t.Context())
	var refused atomic.Int64
	var flood sync.WaitGroup
	defer flood.Wait()
	defer cancel()
	for i := range 20 { // more would leave no processor for the others
		flood.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				c := dialRaw(t, fmt.Sprintf("127.0.1.%d", i+1), lb2.addr)
				name := dnsName(codeCommonName, fmt.Sprintf("%08x%08x", i, n))
				_ = tls.Client(c, &tls.Config{ServerName: name, NextProtos: []string{protoInvite}}).HandshakeContext(ctx)
				_ = c.Close()
				refused.Add(1)
			}
		})
	}
	enough := func(n int64) func() bool { return func() bool { return refused.Load() >= n } }
	testutil.Eventually(t, "the flood begins", enough(50))
	code := invite(t, lb1, "the secret")
	getIn(t, lb2, code)
	connect(t, lb1, lb2)
	testutil.Eventually(t, "the flood goes on", enough(100))
	if n, most := asked.Load(), int64(time.Since(began)/inviterQueryInterval)+1; n > most {
		t.Errorf("lb2 has asked the others %d times for %d machines, want %d times at most", n, refused.Load(), most)
	}
}

// TestRelaysAreLimited: machines that know the name of a code, which is sent in clear, and then say nothing, leave room for
// members and for the machine that has the code.
func TestRelaysAreLimited(t *testing.T) {
	all, _ := members(t, 2)
	lb1, lb2 := all[0], all[1]
	code := invite(t, lb1, "the secret")
	hello := &tls.Config{ServerName: proofOf(t, code).serverName, NextProtos: []string{protoInvite}, InsecureSkipVerify: true}
	for range 2 * maxPerSource {
		c := tls.Client(dialRaw(t, "127.0.0.9", lb2.addr), hello)
		go func() { _ = c.HandshakeContext(t.Context()) }()
	}
	testutil.Eventually(t, "lb2 relays", func() bool { return openConns(lb1) > 0 })
	getIn(t, lb2, code)
	connect(t, lb2, lb1)
	if n := openConns(lb1); n > maxPerSource/2 {
		t.Errorf("%d connections from lb2 to lb1", n)
	}
}

// TestCodeOfAnotherMember: every member takes the code, which is still for one machine, and nobody else gets an answer.
func TestCodeOfAnotherMember(t *testing.T) {
	testutil.Slow(t)
	all, _ := members(t, 3)
	lb1, lb2 := all[0], all[1]
	secret := strings.Repeat("the secret", 10000)
	code := invite(t, lb1, secret)
	for _, p := range []*testPort{lb2, lb1, lb2} {
		if answer, err := redeemFrom(t, "127.0.0.1", p, code); err != nil || len(answer.Files) != 1 || answer.Files[0].Text != secret {
			t.Errorf("got %d files, %v", len(answer.Files), err)
		}
	}
	for _, p := range []*testPort{lb2, lb1} {
		_, err := redeemFrom(t, "127.0.0.2", p, code)
		wantReason(t, err, CodeUsed, "127.0.0.1 used this code")
		_, err = redeemFrom(t, "127.0.0.1", p, someCode)
		wantReason(t, err, CodeUnknown, "does not know this code")
	}
	awaitLog(t, lb2.log, errUnknownCode.Error())
	awaitLog(t, lb1.log, `a machine got no answer for its code: from=127.0.0.2 name=lb9 reason="127.0.0.1 used this code a minute ago"`)

	proof := proofOf(t, code) // its name is sent in clear, and opens nothing
	proof.leaf = proofOf(t, someCode).leaf
	if answer, err := proof.fetchAnswer(t.Context(), dialRaw(t, "127.0.0.1", lb2.addr), InviteRequest{}); err == nil {
		t.Errorf("the name of a code is enough for %+v", answer)
	}
}
