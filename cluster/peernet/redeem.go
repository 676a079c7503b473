package peernet

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// redeemTimeout limits the whole exchange, as seen from the new machine.
const redeemTimeout = dialTimeout + answerTimeout

// Redeem proves the code to the member at address (host:port) and returns its answer. It needs neither a secret nor a
// daemon, and may be repeated on the same machine. Unless ctx ends, the error wraps an *InviteError. For a code that has an
// address, see [AddressIn].
func Redeem(ctx context.Context, address, code string, request InviteRequest) (answer InviteAnswer, err error) {
	key, ok := parseCode(code)
	if !ok {
		return answer, &InviteError{Reason: CodeMistyped}
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		return answer, (&InviteError{Reason: CodeAlone}).addRemedy("")
	}
	proof, err := deriveProof(key)
	if err != nil {
		return answer, fmt.Errorf("read the code: %w", err)
	}
	limited, cancel := context.WithTimeout(ctx, redeemTimeout)
	defer cancel()
	raw, err := newDialer().DialContext(limited, "tcp", address)
	if err != nil {
		err = &InviteError{Reason: MemberSilent, Err: err}
	} else {
		answer, err = proof.fetchAnswer(limited, raw, request)
		_ = raw.Close()
	}
	if refused, ok := errors.AsType[*InviteError](err); ok {
		err = refused.addRemedy(address)
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return answer, err
}

// fetchAnswer proves the code to the member at the other end of raw, and returns the member's answer.
func (c codeProof) fetchAnswer(ctx context.Context, raw net.Conn, request InviteRequest) (InviteAnswer, error) {
	defer network.InterruptWith(ctx, raw)()
	t := tls.Client(raw, c.tlsConfig())
	if err := t.HandshakeContext(ctx); err != nil {
		return InviteAnswer{}, explainRedeemError(err)
	}
	reply, err := exchangeInviteMessages(t, request)
	switch {
	case err != nil:
		return InviteAnswer{}, &InviteError{Reason: MemberFails, Detail: "stopped in the middle of its answer: try again", Err: err}
	case reply.Refused != nil:
		return InviteAnswer{}, reply.Refused
	}
	return reply.Answer, nil
}

// exchangeInviteMessages sends the request and returns the reply, with unprintable characters removed from the texts that
// may be shown.
func exchangeInviteMessages(t *tls.Conn, request InviteRequest) (reply inviteReply, err error) {
	text, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	if _, err := t.Write(text); err != nil {
		return reply, err
	}
	err = json.NewDecoder(io.LimitReader(t, maxAnswer)).Decode(&reply)
	config, files := reply.Answer.Config, reply.Answer.Files // These are stored as they are, and not shown.
	reply.Answer.Files = nil
	oneline.CleanFields(&reply, oneline.Clean)
	reply.Answer.Config, reply.Answer.Files = config, files
	return reply, err
}
