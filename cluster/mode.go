package cluster

import "github.com/buoy-lb/buoy/fsm"

// This file names what the kind of provider means to a node. There are three kinds: a cloud, the provider command, and
// the provider layer2. The last two set Config.Local. All other files ask for the meaning that they need.
//
// Packages placement, membership and election get their meaning as a field called Local. Where they need to know the
// provider of another member, they ask fsm/provider.go, which alone compares the providers' names.

// What Config.Local means.

// claimsOnlyForItself reports whether this node cannot move an address to another member, because the provider acts on
// the machine that gets the address. So a claim says nothing about other members, and nobody can write for this node.
func (c *Config) claimsOnlyForItself() bool { return c.Local }

// targetMustLead reports whether a member must become the leader to get an address. Only a leader may claim, and it
// claims only for itself. So each move includes a handover, and a member that does not take over gets no address.
func (c *Config) targetMustLead() bool { return c.Local }

// claimMayEndWithTerm reports whether a machine may lose its addresses when it stops leading, or its daemon ends. In a
// cloud, an address stays until a request moves it. layer2 gives the address up, and command promises nothing.
func (c *Config) claimMayEndWithTerm() bool { return c.Local }

// mayShareWithKeepalived reports whether keepalived may move the addresses during a pause. An operator who replaces
// keepalived on an own network runs both for a while.
func (c *Config) mayShareWithKeepalived() bool { return c.Local }

// hasQuota reports whether requests must be spared. Only a cloud limits them.
func (c *Config) hasQuota() bool { return !c.Local }

// readsHolderFromCloud reports whether a cloud's API says who has an address. Every member then gets the same answer,
// but only with the access that it also needs to write.
func (c *Config) readsHolderFromCloud() bool { return !c.Local }

// What layer2 means beyond that.

// holdsOnlyAsLeader reports whether the claims of member certainly end with its term. It then has addresses only while
// it leads, so a failback takes all of them from the former leader.
func holdsOnlyAsLeader(member fsm.Member) bool { return member.UsesLayer2() }

// mayRetryAtOnce reports whether a failed self-test or call may be repeated without a delay. layer2 asks no API,
// whereas the program of command may.
func (c *Config) mayRetryAtOnce() bool { return c.Member.UsesLayer2() }

// mayHaveSeveralHolders reports whether several machines can have an address at once, for example because an operator
// has added it by hand. On a segment, nothing but the machines' own interfaces says who has an address.
func (c *Config) mayHaveSeveralHolders() bool { return c.Member.UsesLayer2() }
