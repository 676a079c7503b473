package view

import (
	"net/netip"
	"strings"
)

// Health sums up a status in one word, or says how bad a Finding is.
type Health string

// The values of Health.
const (
	HealthOK Health = "ok"
	// HealthWarning: clients are served, but perhaps not after the next fault.
	HealthWarning Health = "warning"
	// HealthDegraded: an address is not, or not surely, at a member that serves clients.
	HealthDegraded Health = "degraded"
)

// Code says what a Finding is about. Programs use it, because texts may change.
type Code string

// The codes on which something depends.
const (
	Unanswered  Code = "unanswered"   // Member does not answer
	Ineligible  Code = "ineligible"   // Member may not have an address, and its checks do not say why
	Unserved    Code = "unserved"     // Member has an address, but its clients get no answer
	NoServer    Code = "no_server"    // Member has Address, and its clients get errors
	Backends    Code = "backends"     // some requests fail at Member, backup servers answer there, or it lacks what clients use
	Bridged     Code = "bridged"      // others serve the clients of Member
	FailedCheck Code = "check"        // of Member: it fails, or passes with a warning
	Differs     Code = "differs"      // the configurations of Member and of this node
	Unconfirmed Code = "unconfirmed"  // the cloud does not confirm the holder of Address
	CannotWrite Code = "cannot_write" // Member cannot write to the cloud
	Contested   Code = "contested"    // another client keeps moving Address away

	// About the way of clients.
	ClientsCutOff       Code = "clients_cut_off"      // Member has Address, and its clients do not reach it
	PubliclyUnreachable Code = "publicly_unreachable" // clients would not reach Member
	ConnectionsLost     Code = "connections_lost"     // Member loses probes that another balancer does not lose

	// About the machine of Member.
	Disk        Code = "disk"        // it is full
	Clock       Code = "clock"       // it is wrong
	Names       Code = "dns"         // it resolves no names
	Certificate Code = "certificate" // clients get one that has ended, or will soon
)

// Finding is something that an operator should know or do. Whoever notices it makes it; the status, the page, alerts
// and buoy doctor show it.
type Finding struct {
	Health Health `json:"health"` // HealthWarning or HealthDegraded
	// Text is the fact and, after a semicolon, the Remedy, if one is known.
	Text string `json:"text"`
	Code Code   `json:"code,omitempty"`
	// Member is the name of the member, and Address the floating IP, that it is about.
	Member  string     `json:"member,omitempty"`
	Address netip.Addr `json:"address,omitzero"`
	Remedy  string     `json:"remedy,omitempty"`
}

// Warning returns a Finding that does not concern the clients yet. remedy may be empty.
func Warning(fact, remedy string) Finding {
	f := Finding{Health: HealthWarning, Text: fact, Remedy: remedy}
	if remedy != "" {
		f.Text += "; " + remedy
	}
	return f
}

// Degraded is like Warning, for what the clients notice.
func Degraded(fact, remedy string) Finding {
	f := Warning(fact, remedy)
	f.Health = HealthDegraded
	return f
}

// About returns f as a Finding about member.
func (f Finding) About(code Code, member string) Finding {
	f.Code, f.Member = code, member
	return f
}

// ParseWarning returns the Finding that another member has sent as a text. It is for nothing else: this process knows the
// remedies of its own findings.
func ParseWarning(text string) Finding {
	fact, remedy, _ := strings.Cut(text, "; ")
	return Warning(fact, remedy)
}

// Fact returns the text without the remedy.
func (f Finding) Fact() string { return strings.TrimSuffix(f.Text, "; "+f.Remedy) }
