package peernet

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	repeatInterval  = time.Minute
	maxMessageKinds = 256 // how many kinds of messages are remembered
)

// logLimiter counts messages, so that each kind is logged once a minute. It is safe for concurrent use.
type logLimiter struct {
	mu    sync.Mutex
	kinds map[string]messageCount
}

// messageCount says when a message of one kind was last logged, and how often it has occurred since.
type messageCount struct {
	count    int
	loggedAt time.Time
}

// countMessage counts a message. If the message should be logged, it returns how often its kind has occurred since it was
// last logged; otherwise it returns 0. Kinds beyond maxMessageKinds share one counter.
func (l *logLimiter) countMessage(kind string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if _, known := l.kinds[kind]; !known && len(l.kinds) >= maxMessageKinds {
		maps.DeleteFunc(l.kinds, func(_ string, old messageCount) bool { return now.Sub(old.loggedAt) >= repeatInterval })
		if len(l.kinds) >= maxMessageKinds {
			kind = ""
		}
	}
	m := l.kinds[kind]
	m.count++
	if now.Sub(m.loggedAt) < repeatInterval {
		l.kinds[kind] = m
		return 0
	}
	l.kinds[kind] = messageCount{loggedAt: now}
	return m.count
}

// logRefusal logs why a connection was refused.
func (p *Port) logRefusal(source netip.Addr, reason error) {
	if count := p.refusals.countMessage(source.String()); count > 0 {
		p.logger.Warn("refused a peer", "from", source, "count", count, "reason", reason)
	}
}

// quietLogger limits the messages of raft, which would log each failed heartbeat, several times a second.
type quietLogger struct {
	hclog.Logger // silent, for the levels below Warn
	out          hclog.Logger
	errorLevel   hclog.Level // the level for errors that are not about a member
	limiter      *logLimiter
}

// DropRepeats returns a logger that passes on each of raft's warnings and errors once a minute. Errors are logged at
// errorLevel. Warnings, and all messages about a member, are logged at level Debug: the node itself logs which members do
// not answer.
func DropRepeats(l hclog.Logger, errorLevel hclog.Level) hclog.Logger {
	return &quietLogger{Logger: hclog.NewNullLogger(), out: l, errorLevel: errorLevel, limiter: &logLimiter{kinds: map[string]messageCount{}}}
}

// With returns a logger that adds args to each message.
func (q *quietLogger) With(args ...any) hclog.Logger {
	return &quietLogger{Logger: q.Logger, out: q.out.With(args...), errorLevel: q.errorLevel, limiter: q.limiter}
}

// Error logs msg once a minute for each member.
func (q *quietLogger) Error(msg string, args ...any) { q.logLimited(q.errorLevel, msg, args) }

// Warn logs msg once a minute for each member.
func (q *quietLogger) Warn(msg string, args ...any) { q.logLimited(hclog.Debug, msg, args) }

// logLimited logs msg unless it was logged for the same member within the last minute.
func (q *quietLogger) logLimited(level hclog.Level, msg string, args []any) {
	var kind strings.Builder
	kind.WriteString(msg)
	for i := 0; i+1 < len(args); i += 2 {
		if args[i] == "peer" || args[i] == "target" || args[i] == "server-id" {
			fmt.Fprint(&kind, args[i+1])
			level = hclog.Debug
		}
	}
	if q.limiter.countMessage(kind.String()) > 0 {
		q.out.Log(level, msg, args...)
	}
}
