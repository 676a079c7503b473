package view

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// These texts are common to the terminal and the status page. Times are in the local time zone.

// Ago returns the time from t to now, in words.
func Ago(now, t time.Time) string {
	return max(now.Sub(t), 0).Truncate(time.Second).String() + " ago"
}

// FormatMillis returns the duration of a stage, rounded to about three digits.
func FormatMillis(ms float64) string {
	d := time.Duration(ms * float64(time.Millisecond))
	switch {
	case d < 10*time.Millisecond:
		return d.Round(100 * time.Microsecond).String()
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Minute:
		return d.Round(10 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// PauseOrigin describes when the pause p began, and which member received the request.
func PauseOrigin(p fsm.Pause) string {
	return fmt.Sprintf("since %s, by %s", p.Since.Local().Format(time.DateTime), p.By)
}

// DrainEnd returns the end of a drain in words; until is nil if there is no planned end.
func DrainEnd(now time.Time, until *time.Time) string {
	if until == nil {
		return "until undrain"
	}
	return "until " + formatTimeOfDay(now, *until)
}

// StateText returns the member's state and, if it is drained, the end of the drain.
func (m Member) StateText(now time.Time) string {
	state := string(m.State)
	if m.Off {
		state = "off"
	}
	switch {
	case m.Drain == nil:
		return state
	case m.State == StateDrained:
		return state + " " + DrainEnd(now, m.Drain.Until)
	default:
		return state + ", drained " + DrainEnd(now, m.Drain.Until)
	}
}

// PriorityText returns the effective priority, followed by the configured priority if the two differ.
func (m Member) PriorityText() string {
	if m.EffectivePriority == m.Priority {
		return fmt.Sprint(m.Priority)
	}
	return fmt.Sprintf("%d/%d", m.EffectivePriority, m.Priority)
}

// maxOutputLength is how many characters of a check's output ChecksText shows. The warnings have the whole output.
const maxOutputLength = 40

// ChecksText returns the state of each check. For a failed check it adds the cause, or else the beginning of the output.
func (m Member) ChecksText() string {
	var checks []string
	for _, c := range m.Checks {
		checks = append(checks, c.describeState())
	}
	if m.PublicFault != "" {
		checks = append(checks, "clients do NOT reach it")
	}
	text := strings.Join(checks, ", ")
	switch {
	case text == "" || m.Off:
		return "-"
	case m.State == StateUnreachable:
		return "unknown; last: " + text
	default:
		return text
	}
}

// describeState returns the name and the state of c in a few words, and its weight if that is not 0.
func (c Check) describeState() string {
	text := c.Name + " ok"
	switch {
	case !c.OK:
		output := []rune(cmp.Or(explanations[c.Cause].short, c.Output))
		if len(output) > maxOutputLength {
			output = append([]rune(strings.TrimSpace(string(output[:maxOutputLength-1]))), '…')
		}
		text = c.Name + " FAILS: " + string(output)
	case c.MoreMissing > 0:
		text += " without " + fsm.ListNames(c.Missing, len(c.Missing)+c.MoreMissing)
	case len(c.Missing) > 0:
		text += " without " + strings.Join(c.Missing, " and ")
	}
	if c.Weight != 0 {
		text += fmt.Sprintf(" (%+d)", c.Weight)
	}
	return text
}

// VotersText returns how many voters answer, how many are needed, and how many can still fail. In a pair, it returns which
// member has the vote.
func (s Status) VotersText() string {
	if s.Pair {
		return s.Vote
	}
	needed := fmt.Sprintf("%d are needed", s.Raft.Quorum)
	if s.Raft.Quorum == 1 {
		needed = "1 is needed"
	}
	text := fmt.Sprintf("%d of %d answer, %s", s.countAnsweringVoters(), s.Raft.Voters, needed)
	if s.Raft.Leader != "" { // Without a leader, the majority may already be lost.
		text += fmt.Sprintf("; survives the loss of %d", s.Raft.Tolerates)
		n := s.Raft.Voters
		if n > 2 && n%2 == 0 {
			text += fmt.Sprintf(" (so would %d voters)", n-1)
		}
	}
	if s.PairObstacle != "" {
		text += "; pair: true has no effect, because " + s.PairObstacle
	}
	return text
}

// NextText returns which member would take over, and why that member comes first.
func (s Status) NextText() string {
	switch {
	case s.Next != nil:
		return s.Next.ID + ": " + s.Next.Reason
	case s.Raft.Leader == "":
		return "unknown without a leader"
	}
	return "none: no other member is eligible now"
}

// HealthLabel returns the word that stands for h.
func HealthLabel(h Health) string {
	return map[Health]string{HealthOK: "healthy", HealthWarning: "warning", HealthDegraded: "DEGRADED"}[h]
}

// Headline returns where the addresses are, in a few words.
func (s Status) Headline() string {
	if len(s.Addresses) == 0 {
		return cmp.Or(s.Raft.Leader, "no member") + " leads"
	}
	holder := s.Addresses[0].Holder
	for _, ip := range s.Addresses {
		if len(s.Addresses) == 1 || (!ip.isSettled() && !s.Electing()) {
			return s.DescribePlace(ip)
		}
		if ip.Holder != holder { // The addresses are spread, or a pause keeps them apart.
			holder = "several members"
		}
	}
	return fmt.Sprintf("%d addresses are on %s", len(s.Addresses), holder)
}

// DescribePlace returns which member has ip, and to which it is moving.
func (s Status) DescribePlace(ip Address) string {
	holder, isMember := s.Member(ip.Holder)
	switch {
	case ip.State == AddressLost:
		return ip.String()
	case isMember && ip.Moving != nil && ip.Moving.To != holder.ID:
		return fmt.Sprintf("%s is moving from %s to %s", ip.IP, holder.ID, ip.Moving.To)
	case isMember:
		return fmt.Sprintf("%s is on %s", ip.IP, holder.ID)
	}
	return ip.String()
}

// String returns the floating IP, its state and its holder in a few words.
func (ip Address) String() string {
	if ip.Holder != "" && ip.State == AddressLost {
		return ip.IP.String() + " does not exist at the cloud, as far as buoy can see"
	}
	state := string(ip.State)
	if ip.State == AddressClaiming {
		state = "being claimed"
	}
	return fmt.Sprintf("%s is %s, held by %s", ip.IP, state, ip.HolderText())
}

// HolderText returns the name of the holder. If the holder is not a member, it describes the machine.
func (ip Address) HolderText() string {
	switch {
	case ip.Holder != "":
		return ip.Holder
	case ip.Instance != "" && isMAC(ip.Instance):
		return "the machine with the MAC address " + ip.Instance + " (not a member)"
	case ip.Instance != "":
		return "instance " + ip.Instance + " (not a member)"
	}
	return "nobody"
}

// isMAC reports whether an instance is a MAC address, as on an own network.
func isMAC(instance string) bool {
	_, err := net.ParseMAC(instance)
	return err == nil && strings.Contains(instance, ":")
}

// VerifiedText returns how certain the holder of ip is. The caller adds the time of the verification, if there is one.
func (s Status) VerifiedText(ip Address) string {
	switch {
	case ip.VerifiedAt != nil && ip.State == AddressUnverified:
		return "last verified"
	case ip.VerifiedAt != nil:
		return "verified"
	case s.Raft.Leader == "":
		return "as last known"
	}
	return "not verified yet"
}

// DescribeHeldSince returns since when and for how long the holder has had ip, after a comma. It is "" if that is not known.
func (s Status) DescribeHeldSince(ip Address) string {
	if ip.Since == nil {
		return ""
	}
	return fmt.Sprintf(", here since %s, %s", formatTimeOfDay(s.Time, *ip.Since), formatRoughDuration(s.Time.Sub(*ip.Since)))
}

// formatTransferCommand returns the command that moves ip to a member, or to the best member if member is "".
func (s Status) formatTransferCommand(ip Address, member string) remedy.Command {
	command := strings.TrimSpace("sudo buoy transfer " + member)
	if len(s.Addresses) > 1 {
		command += " --ip " + ip.IP.String() // The command needs this flag if the addresses are spread.
	}
	return remedy.Command(command)
}

// formatTimeOfDay returns the time of day of t. It adds the date unless t is on the same day as now.
func formatTimeOfDay(now, t time.Time) string {
	if t.Local().Format(time.DateOnly) == now.Local().Format(time.DateOnly) {
		return t.Local().Format("15:04")
	}
	return t.Local().Format("2006-01-02 15:04")
}

// formatRoughDuration returns d in a single unit: minutes, hours or days.
func formatRoughDuration(d time.Duration) string {
	switch {
	case d < time.Minute:
		return "under a minute"
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}
