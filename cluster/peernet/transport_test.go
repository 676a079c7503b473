package peernet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// pipes is a network within a synctest bubble: a dial reaches the same node.
type pipes struct {
	streams chan net.Conn
	ctx     context.Context
	cancel  context.CancelFunc
}

func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.streams:
		return c, nil
	case <-p.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (p pipes) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	ours, theirs := net.Pipe()
	p.streams <- theirs
	return ours, nil
}

func (p pipes) Close() error {
	p.cancel()
	return nil
}

// TestSnapshotForABusyDisk: a leader that does not wait for the answer sends the snapshot again, for ever.
func TestSnapshotForABusyDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		layer := pipes{streams: make(chan net.Conn)}
		layer.ctx, layer.cancel = context.WithCancel(t.Context())
		trans := Transport(layer, nil)(nil)
		defer trans.Close()
		const state = 4 << 10 // of a young cluster
		answered := make(chan struct{})
		go func() {
			rpc := <-trans.Consumer()
			_, err := io.Copy(io.Discard, rpc.Reader)
			time.Sleep(8 * 500 * time.Millisecond)
			rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, err)
			close(answered)
		}()
		var resp raft.InstallSnapshotResponse
		err := trans.InstallSnapshot("lb2", "", &raft.InstallSnapshotRequest{Size: state}, &resp, strings.NewReader(strings.Repeat("x", state)))
		if err != nil || !resp.Success {
			t.Errorf("installed: %t, %v", resp.Success, err)
		}
		<-answered
	})
}

// memberList is a raft.ServerAddressProvider whose members a test can change.
type memberList struct{ sync.Map }

func (m *memberList) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if _, ok := m.Load(id); !ok {
		return "", errors.New("not a member")
	}
	return raft.ServerAddress(id), nil
}

// countedPipes counts, by address, the streams that have been dialled and closed.
type countedPipes struct {
	pipes
	dialled, closed map[raft.ServerAddress]int
}

type countedConn struct {
	net.Conn
	onClose func()
}

func (c countedConn) Close() error {
	c.onClose()
	return c.Conn.Close()
}

func (p countedPipes) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := p.pipes.Dial(to, timeout)
	context.AfterFunc(p.ctx, func() { _ = conn.Close() })
	p.dialled[to]++
	return countedConn{conn, func() { p.closed[to]++ }}, err
}

func TestOnlyStreamsToAFormerMemberAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		layer := countedPipes{pipes{streams: make(chan net.Conn)}, map[raft.ServerAddress]int{}, map[raft.ServerAddress]int{}}
		layer.ctx, layer.cancel = context.WithCancel(t.Context())
		var members memberList
		trans := Transport(layer, hclog.NewNullLogger())(&members)
		defer trans.Close()
		send := func(id raft.ServerID) {
			go func() { rpc := <-trans.Consumer(); rpc.Respond(&raft.RequestVoteResponse{}, nil) }()
			if err := trans.RequestVote(id, "", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{}); err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range []raft.ServerID{"stays", "leaves"} {
			members.Store(id, true)
			send(id)
		}
		members.Delete(raft.ServerID("leaves"))
		time.Sleep(pruneInterval)
		send("stays")
		if layer.closed["leaves"] != 1 || layer.closed["stays"] != 0 || layer.dialled["stays"] != 1 {
			t.Errorf("dialled %v, closed %v", layer.dialled, layer.closed)
		}
	})
}

func TestQuietLoggerDropsRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log := DropRepeats(hclog.New(&hclog.LoggerOptions{Output: &out, Level: hclog.Debug}), hclog.Error)
		for range 5 {
			log.Error("failed to heartbeat to", "peer", "10.0.0.2", "backoff", time.Now())
			log.Error("failed to heartbeat to", "peer", "10.0.0.3")
			log.Warn("election timeout reached")
			log.Error("failed to take snapshot")
			log.Info("entering leader state")
			time.Sleep(time.Second)
		}
		time.Sleep(repeatInterval)
		log.Error("failed to heartbeat to", "peer", "10.0.0.2")
		for text, want := range map[string]int{"10.0.0.2": 2, "10.0.0.3": 1, "[DEBUG] election timeout": 1, "[ERROR] failed to take": 1, "[ERROR]": 1, "entering leader": 0} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%q logged %d times, want %d", text, got, want)
			}
		}
	})
}
