package view

import "net/netip"

// Cause is the key for what has gone wrong. It tells apart the findings that have one Code, and is never shown to people.
type Cause string

// CauseExpired is the Cause of a finding about a certificate that has expired, and will not merely expire soon.
const CauseExpired Cause = "expired"

// CauseOwnPort is the Cause of the findings that the other members do not reach the port of this node.
const CauseOwnPort Cause = "own port"

// CauseSilentMachine is the Cause of the finding about a member whose machine cannot be reached at all.
const CauseSilentMachine Cause = "silent machine"

// CauseHolderDrained is the Cause of the finding that an address cannot leave its drained holder. Its only argument is
// that address.
const CauseHolderDrained Cause = "holder drained"

// CauseFormerMember is the Cause of the finding that an address is still at a member that has been removed.
const CauseFormerMember Cause = "former member"

// CauseNoAddress returns the key for the error that the cloud does not know ip.
func CauseNoAddress(ip netip.Addr) Cause { return Cause("no address " + ip.String()) }

// ErrorCause is why a member cannot write or a request fails, as the member that has the error describes it.
type ErrorCause struct {
	Key  Cause // empty if the member has named no cause
	Text string
}

// The keys of an ErrorCause that have a meaning here. All others are only compared.
const (
	CauseDataDirectory Cause = "data directory" // the member cannot write to its data directory
	CauseOtherError    Cause = "other error"    // only the Text tells such errors apart
)

// WithError returns f with the cause of an error.
func (f Finding) WithError(cause ErrorCause) Finding {
	f = f.Because(cause.Key)
	switch cause.Key {
	case "":
		f.ListStatement = nil // The text may be worded for one member.
		return f.WithOutput(cause.Text)
	case CauseOtherError:
		return f.WithOutput(cause.Text)
	default:
		return f.ContinueStatement(": " + cause.Text)
	}
}
