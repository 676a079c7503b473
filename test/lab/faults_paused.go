package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/buoy-lb/buoy/test/lab/wire"
)

// usualPauses are around what matters: a lease (150 ms), an election's timers (300 ms), a
// ticket (750 ms), and long enough for the others to have finished.
var usualPauses = []time.Duration{
	100 * time.Millisecond, 300 * time.Millisecond, 700 * time.Millisecond, 800 * time.Millisecond,
	1500 * time.Millisecond, 5 * time.Second,
}

// longestPauses bounds what the pauses of one fault may take together.
const longestPauses = 4 * time.Minute

func pausedFaults() []Fault {
	return []Fault{{
		Key: "paused", Title: "leader's daemon frozen (SIGSTOP) in the middle of a move, 18 times, for 0.1 to 5 s",
		Hold: time.Second, Long: longestPauses + 2*settleTimeout,
		Begin: func(ctx context.Context, s *Scene) error {
			pauses := s.opts.Pauses
			if pauses == nil {
				pauses = usualPauses
			}
			for _, d := range pauses {
				if err := errors.Join(s.pauseFailover(ctx, d), s.pauseRepair(ctx, d), s.pauseWrite(ctx, d)); err != nil {
					return fmt.Errorf("paused for %v: %w", d, err)
				}
			}
			return nil
		},
	}}
}

// pauseFailover freezes the leader while it moves the address away from the holder, whose HAProxy has died.
func (s *Scene) pauseFailover(ctx context.Context, d time.Duration) error {
	holder := s.Holder()
	if holder == nil {
		return errors.New("no member holds the address")
	}
	holder.KillHAProxy()
	if err := s.freeze(ctx, s.leaderBeside(holder), d); err != nil {
		return err
	}
	return errors.Join(s.awaitFit(ctx), holder.StartHAProxy(ctx), s.AwaitRest(ctx))
}

// pauseRepair freezes the leader while it takes the address back from a stranger.
func (s *Scene) pauseRepair(ctx context.Context, d time.Duration) error {
	holder := s.Holder()
	if holder == nil {
		return errors.New("no member holds the address")
	}
	leader := s.leaderBeside(holder)
	log, err := leader.followLog()
	if err != nil {
		return err
	}
	defer log.Close()
	if err := s.steal(s.addStranger()); err != nil {
		return err
	}
	noticed, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for !log.said("drift found") {
		if now := s.Holder(); now != nil {
			return s.AwaitRest(ctx) // on a busy machine, another member has led meanwhile
		}
		// What comes after it is over in a few ms.
		if err := pause(noticed, time.Millisecond); err != nil {
			return fmt.Errorf("no member notices the drift: %w", err)
		}
	}
	if err := s.freeze(ctx, leader, d); err != nil {
		return err
	}
	return errors.Join(s.awaitFit(ctx), s.AwaitRest(ctx))
}

// pauseWrite freezes the leader between its ticket and the bytes of its request:
// the only moment in which a ticket that is checked only once would do harm. It lasts
// a fraction of a ms, unless a connection to a slow cloud has to be made first.
func (s *Scene) pauseWrite(ctx context.Context, d time.Duration) error {
	holder := s.Holder()
	if holder == nil {
		return errors.New("no member holds the address")
	}
	leader := s.leaderBeside(holder)
	log, err := leader.followLog()
	if err != nil {
		return err
	}
	defer log.Close()
	s.Note("the cloud is slow to reach", Cause{Rough: true})
	s.dropConnections()
	if err := pause(ctx, 100*time.Millisecond); err != nil { // that goes fast, still
		return err
	}
	for _, b := range s.Balancers {
		s.Switch.SpoilBoth(b.Name, s.Router.Name, wire.Line{Delay: farAway})
	}
	holder.KillHAProxy()
	if err := log.await(ctx, "ticket granted"); err != nil {
		return err
	}
	// The cloud's last word before the request comes while the daemon is frozen, so that it
	// would go on with the request at once.
	if err := pause(ctx, 3*farAway+time.Duration(s.chance.Int64N(int64(farAway)))); err != nil {
		return err
	}
	leader.HangDaemon()
	err = pause(ctx, d)
	leader.ResumeDaemon()
	s.Switch.Heal()
	s.EndRough("the cloud is fast to reach", Cause{MayMove: true})
	return errors.Join(err, s.awaitFit(ctx), holder.StartHAProxy(ctx), s.AwaitRest(ctx))
}

// farAway is how long a frame takes to the cloud or back in pauseWrite: a connection and
// its handshake take four times that.
const farAway = 60 * time.Millisecond

// freeze stops a daemon for d at a random moment of the claim that begins now. The square
// makes early moments likelier: until the request is sent is the smaller part, and the one
// in which a pause can do harm.
func (s *Scene) freeze(ctx context.Context, b *Balancer, d time.Duration) error {
	at := s.chance.Float64()
	claim := 100*time.Millisecond + s.opts.Assign
	if err := pause(ctx, time.Duration(at*at*float64(claim))); err != nil {
		return err
	}
	b.HangDaemon()
	err := pause(ctx, d)
	b.ResumeDaemon()
	return err
}

// logFollower reads what is added to a daemon's log.
type logFollower struct {
	file *os.File
	seen []byte // the end of what was read, in case a line comes in two parts
	buf  [1 << 12]byte
}

// followLog begins at the log's end. The caller closes it.
func (b *Balancer) followLog() (*logFollower, error) {
	file, err := os.Open(b.Path("daemon.log"))
	if err != nil {
		return nil, err
	}
	_, err = file.Seek(0, io.SeekEnd)
	return &logFollower{file: file}, err
}

func (f *logFollower) Close() { f.file.Close() }

// await waits until the log says text.
func (f *logFollower) await(ctx context.Context, text string) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for !f.said(text) {
		if err := pause(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("%s never says %q: %w", f.file.Name(), text, err)
		}
	}
	return nil
}

// said reads on, and reports whether text was among it.
func (f *logFollower) said(text string) bool {
	for {
		n, _ := f.file.Read(f.buf[:]) // nothing at the end
		if n == 0 {
			return false
		}
		f.seen = append(f.seen, f.buf[:n]...)
		if bytes.Contains(f.seen, []byte(text)) {
			return true
		}
		f.seen = f.seen[max(0, len(f.seen)-len(text)):]
	}
}
