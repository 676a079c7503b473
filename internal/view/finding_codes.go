package view

// Code says what kind of fault a Finding is about. Programs use the code, because texts may change. docs/findings.md lists
// all codes.
type Code string

// Codes about the cluster as a whole.
const (
	NoCluster     Code = "no_cluster"     // this node is not a member
	NoLeader      Code = "no_leader"      // this node knows no leader
	OwnView       Code = "own_view"       // the leader could not be queried for its view
	ManyElections Code = "many_elections" // the leader changes too often
	TooFewMembers Code = "too_few"        // the cluster is too small to survive the loss of a member
	NoSpare       Code = "no_spare"       // no other member can take an address
	HolderVotes   Code = "holder_votes"   // the holder of a pair keeps a vote, so Member could not take over alone
	PairBlind     Code = "pair_blind"     // Member, the standby of a pair, could not tell whether a silent holder serves
	Paused        Code = "paused"         // an operator has paused all moves
	Other         Code = "other"          // a member has sent a finding without a code
)

// Codes about Finding.Address.
const (
	Unheld         Code = "unheld"          // no member has the address
	SlowMove       Code = "slow_move"       // a move has not ended in time
	Unconfirmed    Code = "unconfirmed"     // the cloud does not confirm the holder
	Unverifiable   Code = "unverifiable"    // the provider cannot tell the holder
	Contested      Code = "contested"       // another client keeps moving the address away
	Duplicate      Code = "duplicate"       // several machines on an own network have the address
	HolderDown     Code = "unserved"        // Member has the address, and its clients get no answer
	NoServer       Code = "no_server"       // Member has the address, and its clients get errors
	ClientsCutOff  Code = "clients_cut_off" // Member has the address, and its clients do not reach it
	ClientsMissing Code = "clients_missing" // Member has the address, and no client has followed it there
)

// Codes about the daemon of Finding.Member. In the comments, "it" is that daemon.
const (
	NoNetwork         Code = "no_network"         // it reaches neither another member nor the cloud
	Unanswered        Code = "unanswered"         // it does not answer the others
	PortClosed        Code = "port_closed"        // it is up, and another member cannot open a new connection to it
	HandshakeFails    Code = "handshake_fails"    // it is up, and the TLS handshake of another member's new connection fails
	Ineligible        Code = "ineligible"         // it may not have an address, and its checks do not say why
	CatchingUp        Code = "catching_up"        // it lacks the newest entries of the log
	Damped            Code = "damped"             // its faults have moved the address too often
	Differs           Code = "differs"            // its configuration differs from that of this node
	CannotWrite       Code = "cannot_write"       // it cannot write to the cloud
	AwaitsAddress     Code = "awaits_address"     // it cannot write until it has its new public address, and no other standby can
	CannotAlert       Code = "cannot_alert"       // it cannot send an alert
	ReloadFailed      Code = "reload_failed"      // it does not use the configuration on its disk
	WouldNotStart     Code = "would_not_start"    // it would not start with the files on its disk
	LostLogLines      Code = "lost_log_lines"     // it cannot write its log
	MemberCertificate Code = "member_certificate" // the certificate that it shows the other members expires soon
	CopiedData        Code = "copied_data"        // its data directory is a copy or a backup
)

// Codes about the balancer of Finding.Member. In the comments, "it" is that balancer.
const (
	FailedCheck         Code = "check"                // a check fails, or passes with a warning
	Stalls              Code = "stalls"               // it hangs for longer than its check waits, and a move does not help
	Backends            Code = "backends"             // some requests fail, backup servers answer, or it lacks what clients use
	PortsChanged        Code = "ports_changed"        // haproxy.cfg serves clients at other ports than buoy.yaml names
	PortMissing         Code = "port_missing"         // it lacks a port at which a holder has served clients
	HAProxyLines        Code = "haproxy_lines"        // haproxy.cfg has lost lines that the check needs
	HAProxyWouldFail    Code = "haproxy_would_fail"   // HAProxy does not accept haproxy.cfg; only root can find that out
	PubliclyUnreachable Code = "publicly_unreachable" // clients would not reach it
	ConnectionsLost     Code = "connections_lost"     // it loses probes that another balancer does not lose
	Certificate         Code = "certificate"          // clients get a certificate that has expired, or will soon
)

// Codes about the bridge.
const (
	Bridged       Code = "bridged"        // other balancers serve the clients of Member
	BridgeLines   Code = "bridge_lines"   // the bridge's lines in haproxy.cfg on Member do not match the members
	BridgeRules   Code = "bridge_rules"   // rules in haproxy.cfg on Member would misjudge relayed clients
	BridgeBlocked Code = "bridge_blocked" // another bridge cannot use a port of Member
	BridgeStopped Code = "bridge_stopped" // the bridge on Member is enabled, and does not run
)

// Codes about the machine of Finding.Member. In the comments, "it" is that machine.
const (
	AddressMissing Code = "address_missing" // it lacks the local address at which the clients of Address arrive
	UnitDisabled   Code = "unit_disabled"   // its next boot would not start a unit that runs now
	Keepalived     Code = "keepalived"      // a keepalived that may move a floating IP runs on it, or is enabled
	Disk           Code = "disk"            // its disk is full
	SlowDisk       Code = "slow_disk"       // its disk is slow
	Clock          Code = "clock"           // its clock is wrong
	DNS            Code = "dns"             // it resolves no names
)
