package api

import (
	"context"
	"net/http"
	"time"
)

// inviteTimeout leaves time to read the configuration and its files from a busy disk.
const inviteTimeout = 10 * time.Second

// Inviter lets new machines into the cluster.
type Inviter interface {
	// Invite returns a new code. With token, the new machine gets the API token too.
	Invite(ctx context.Context, token bool) (Invitation, error)
}

// Invitation is a code with which one new machine gets the cluster's configuration.
type Invitation struct {
	Code    string    `json:"code"` // includes the address
	Until   time.Time `json:"until"`
	Address string    `json:"address"` // the host:port at which the new machine reaches this member
	Secret  bool      `json:"secret"`  // the new machine gets the cluster's secret; false if the members have certificates
	Token   bool      `json:"token"`   // the new machine gets the API token, unless it is a witness
	// UsesRole means that the cloud has no tokens, and that a new balancer needs a role there.
	UsesRole bool `json:"uses_role,omitempty"`
}

// inviteRequest is the body of POST /invite.
type inviteRequest struct {
	Token bool `json:"token"`
}

// registerInviter registers POST /invite.
func registerInviter(i Inviter, post func(path string, h http.HandlerFunc)) {
	post("/invite", newBodyHandler(maxSmallBody, inviteTimeout, func(ctx context.Context, r inviteRequest) (Invitation, error) {
		return i.Invite(ctx, r.Token)
	}))
}

// Invite has the daemon make a code for one new machine. The error is an *fsm.RefusedError if it cannot invite.
func (l *Local) Invite(ctx context.Context, token bool) (Invitation, error) {
	return postJSON[Invitation](ctx, l.remote, "/invite", inviteRequest{token}, inviteTimeout+timeoutMargin)
}
