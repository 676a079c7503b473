package notify

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// turnTime is how long a mail keeps the next one waiting. A mail that takes longer continues beside the next.
	turnTime = 5 * time.Second
	// maxConnections is what Microsoft 365 allows for one account.
	maxConnections = 3
	// anySender is the key of a refusal that came before the server knew the sender.
	anySender = ""
)

// mailAccount lets the mails through one account at a server take turns, in the order of their arrival. Servers limit
// an account's connections, and the other members need some at the same moment. It also remembers the refusals that
// concern several recipients, so that a wrong password is not tried for each. It is safe for concurrent use.
type mailAccount struct {
	turn        chan struct{} // holds a value while a mail keeps the next one waiting
	connections chan struct{} // holds a value for each mail that is being sent

	mu sync.Mutex
	// line ends with the first error that is about the server. The mails that are waiting then fail with that error, so
	// a dead server is not waited for once for each recipient. Later mails form a new line.
	line     context.Context
	failLine context.CancelCauseFunc
	refusals map[string]permanentRefusalError // the last refusal for each sender's address, and for anySender
}

func newMailAccount() *mailAccount {
	return &mailAccount{
		turn: make(chan struct{}, 1), connections: make(chan struct{}, maxConnections),
		refusals: map[string]permanentRefusalError{},
	}
}

// awaitTurn waits until a connection may be opened. The caller calls release when it has closed the connection, with
// its error if that is about the server, and otherwise with nil.
func (a *mailAccount) awaitTurn(ctx context.Context) (release func(serverErr error), err error) {
	line, failLine := a.joinLine()
	take := func(place chan struct{}) error {
		select {
		case place <- struct{}{}:
			return nil
		case <-line.Done():
			return context.Cause(line)
		case <-ctx.Done():
			return fmt.Errorf("not tried: %w", ctx.Err())
		}
	}
	if err := take(a.turn); err != nil {
		return nil, err
	}
	endTurn := sync.OnceFunc(func() { <-a.turn })
	if err := take(a.connections); err != nil {
		endTurn()
		return nil, err
	}
	timer := time.AfterFunc(turnTime, endTurn)
	return func(serverErr error) {
		if serverErr != nil {
			failLine(serverErr)
		}
		timer.Stop()
		<-a.connections
		endTurn()
	}, nil
}

// joinLine returns the present line, or a new one if that has failed.
func (a *mailAccount) joinLine() (context.Context, context.CancelCauseFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.line == nil || a.line.Err() != nil {
		a.line, a.failLine = context.WithCancelCause(context.Background())
	}
	return a.line, a.failLine
}

// recordRefusal notes that the server refuses all mails from sender, which may be anySender.
func (a *mailAccount) recordRefusal(sender string, refusal permanentRefusalError) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refusals[sender] = refusal
}

// forgetRefusals notes that the server has accepted a mail from sender.
func (a *mailAccount) forgetRefusals(sender string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.refusals, anySender)
	delete(a.refusals, sender)
}

// findRefusal returns the refusal because of which alert must not be sent from sender now, or nil. A test ignores the
// refusals from before its start, so it asks the server at once, but not for each recipient.
func (a *mailAccount) findRefusal(sender string, alert message) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, key := range []string{anySender, sender} {
		refusal, isRefused := a.refusals[key]
		isIgnored := alert.Kind == string(kindTest) && refusal.at.Before(alert.madeAt)
		if isRefused && !isIgnored && time.Now().Before(refusal.retryAt()) {
			return refusal
		}
	}
	return nil
}

// joinAccount makes t take turns with other, if both send mail through the same account. t must not be sending yet.
func (t urlTarget) joinAccount(other urlTarget) {
	own, isMail := t.target.(*mailer)
	if theirs, ok := other.target.(*mailer); isMail && ok && own.mailLogin == theirs.mailLogin {
		own.account = theirs.account
	}
}
