package probe

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// Report is what was measured. Times are in milliseconds since the POST began.
type Report struct {
	Cloud      string     `json:"cloud"`
	Version    string     `json:"version"`
	Begun      time.Time  `json:"begun"`
	IP         netip.Addr `json:"ip"`
	Between    [2]int     `json:"between"`
	Home       int        `json:"home"` // the machine where the address was, and is again if Restored
	Here       int        `json:"here"` // the machine on which the probe ran; 0 if it is neither of the two
	URL        string     `json:"url"`
	Difference string     `json:"told_by"` // the trait that tells the two machines apart, or ""
	Rounds     int        `json:"rounds"`
	Poll       string     `json:"poll"` // the interval between two reads of the API
	Moves      []Move     `json:"moves"`
	Summary    []Figure   `json:"summary"`
	Restored   bool       `json:"restored"`

	// SameHolder is the answer to an assign to the machine that held the address. Second is the answer to an assign while
	// the first move was under way. Each is nil if the request was not sent.
	SameHolder   *Answer      `json:"same_holder"`
	Second       *Answer      `json:"second_while_moving"`
	Limits       Limits       `json:"rate_limit"`
	Reachability Reachability `json:"outside"`

	machineNoun string // the cloud's word for a machine: droplet or server
}

// Limits are the rate limits in the headers of the last answer. A value is -1 if its header was missing.
type Limits struct {
	Requests   int    `json:"requests"` // how many requests the probe made
	Limit      int    `json:"limit"`
	Remaining  int    `json:"remaining"`
	ResetIn    string `json:"reset_in,omitempty"`
	Refused    int    `json:"refused"` // how many requests were refused with status 429
	RetryAfter string `json:"retry_after,omitempty"`
}

// Move has the measurements of one move. A time is nil if its event was not seen.
type Move struct {
	To         int    `json:"to"`
	Accept     Answer `json:"accept"`
	State      string `json:"state"` // the action's last status
	Accepted   *MS    `json:"accepted_ms"`
	Completed  *MS    `json:"completed_ms"`
	Holder     *MS    `json:"holder_ms"`   // GET shows the new holder, unlocked
	Metadata   *MS    `json:"metadata_ms"` // the metadata of the droplet where the probe runs shows it
	LastOld    *MS    `json:"last_old_ms"` // the end of the last answer of the old holder
	FirstNew   *MS    `json:"first_new_ms"`
	ServiceGap *MS    `json:"unserved_ms"`
	Views      []View `json:"views"`
	Failed     int    `json:"failed_requests"` // how many of the requests through the address have failed
	Requests   int    `json:"requests"`
	// Held counts the connections that were open before the move, by their name in connectionOutcomes.
	Held map[string]int `json:"open_connections"`

	from             int       // the other droplet
	begun            time.Time // when the POST began
	actionID         int       // 0 if the API has returned no action
	actionReadErrors int       // how often a read of the action got status 5xx
	lastState        string    // the state of the address in words
}

// MS is a time in milliseconds.
type MS float64

// View is a state of the address that GETs showed for a while.
type View struct {
	Droplet string `json:"droplet"` // old, new, null or an ID
	Locked  bool   `json:"locked"`
	First   MS     `json:"first_ms"`
	Last    MS     `json:"last_ms"`
}

// Figure is the distribution of one time over all moves.
type Figure struct {
	Name string `json:"name"`
	N    int    `json:"n"`
	Min  MS     `json:"min_ms"`
	P50  MS     `json:"p50_ms"`
	Max  MS     `json:"max_ms"`
}

// timeRows are the rows of the report's table.
var timeRows = []struct {
	name, what string
	of         func(Move) *MS
}{
	{"accepted", "POST answered", func(m Move) *MS { return m.Accepted }},
	{"completed", "action no longer in progress", func(m Move) *MS { return m.Completed }},
	{"holder", "GET shows the new holder, unlocked", func(m Move) *MS { return m.Holder }},
	{"metadata", "metadata here shows it", func(m Move) *MS { return m.Metadata }},
	{"first new", "first answer of the new holder", func(m Move) *MS { return m.FirstNew }},
	{"unserved", "last old answer to first new one", func(m Move) *MS { return m.ServiceGap }},
}

// summariseTimes computes the distribution of each time.
func (r *Report) summariseTimes() {
	for _, t := range timeRows {
		var all []MS
		for _, m := range r.Moves {
			if v := t.of(m); v != nil {
				all = append(all, *v)
			}
		}
		f := Figure{Name: t.name, N: len(all)}
		slices.Sort(all)
		if len(all) > 0 {
			f.Min, f.P50, f.Max = all[0], all[(len(all)-1)/2], all[len(all)-1]
		}
		r.Summary = append(r.Summary, f)
	}
}

// Print writes the report as text. entry writes text beside its label, and breaks it where a terminal's lines end.
func (r *Report) Print(w io.Writer, entry func(w io.Writer, label, text string)) error {
	entry(w, "", fmt.Sprintf("%s between %ss %d and %d, %s, buoy %s", r.IP, r.machineNoun, r.Between[0], r.Between[1], r.Begun.Format(time.RFC3339), r.Version))
	moves := view.FormatCount(len(r.Moves), "move")
	entry(w, "", fmt.Sprintf("%s; the API was read every %s, address and action in turn, so their times are up to twice that late\n", moves, r.Poll))
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SINCE THE POST\tMIN\tP50\tMAX\tMOVES\t")
	for i, f := range r.Summary {
		fmt.Fprintf(table, "%s\t%s\t%d of %d\t\n", timeRows[i].what, f.formatColumns(), f.N, len(r.Moves))
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	fmt.Fprintln(w)
	for _, f := range r.listFindings() {
		entry(w, fmt.Sprintf("%-31s", f[0]), f[1])
	}
	return nil
}

func (f Figure) formatColumns() string {
	if f.N == 0 {
		return "not measured\t\t"
	}
	return fmt.Sprintf("%s\t%s\t%s", f.Min, f.P50, f.Max)
}

// String returns the time in ms if it is below a second, and otherwise in s.
func (t MS) String() string {
	if t < 1000 {
		return fmt.Sprintf("%.0f ms", float64(t))
	}
	return fmt.Sprintf("%.2f s", float64(t)/1000)
}

// listFindings returns the part of the report below the table, as pairs of a label and a text.
func (r *Report) listFindings() [][2]string {
	answer := func(a *Answer) string {
		if a == nil {
			return "not measured"
		}
		return a.String()
	}
	back := "the address is back at %s %d"
	if !r.Restored {
		back = "THE ADDRESS IS NOT BACK at %s %d"
	}
	return [][2]string{
		{"while it moves, GET shows", r.describeViews()},
		{"the action ends as", r.describeActionStates()},
		{"an assign to the holder", answer(r.SameHolder)},
		{"a second assign while it moves", answer(r.Second) + r.describeSecondAssign()},
		{"through the address", r.describeService()},
		{"open connections", r.describeHeldConnections()},
		{"metadata", r.describeMetadata()},
		{"from a neighbour to it", r.Reachability.ToNeighbour.String()},
		{"from it to the API", r.Reachability.ToAPI.String()},
		{"requests to the API", fmt.Sprintf("%d; limit %d, remaining %d, oldest expires in %s; refused with 429: %d",
			r.Limits.Requests, r.Limits.Limit, r.Limits.Remaining, cmp.Or(r.Limits.ResetIn, "?"), r.Limits.Refused)},
		{fmt.Sprintf(back, r.machineNoun, r.Home)},
	}
}

// describeViews returns in how many moves each state of the address was seen, apart from the final state.
func (r *Report) describeViews() string {
	count := map[string]int{}
	for _, m := range r.Moves {
		states := map[string]bool{}
		for _, v := range m.Views {
			switch {
			case v.Locked:
				states[v.Droplet+", locked"] = true
			case v.Droplet != "new":
				states[v.Droplet] = true
			}
		}
		for state := range states {
			count[state]++
		}
	}
	return cmp.Or(r.formatMoveCounts(count), "nothing else: it was over before the first check")
}

func (r *Report) describeActionStates() string {
	count := map[string]int{}
	for _, m := range r.Moves {
		count[cmp.Or(m.State, "not seen")]++
	}
	return cmp.Or(r.formatMoveCounts(count), "not measured")
}

func (r *Report) formatMoveCounts(count map[string]int) string {
	var parts []string
	for name, n := range count {
		parts = append(parts, fmt.Sprintf("%s (%d of %d moves)", name, n, len(r.Moves)))
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}

func (r *Report) describeSecondAssign() string {
	switch {
	case r.Second == nil:
		return ": the first move was over within 2 s"
	case r.Second.isSuccess():
		return ": accepted"
	}
	return ": refused"
}

func (r *Report) describeService() string {
	if r.Difference == "" {
		return fmt.Sprintf("not measured: the answers of %s do not tell the two %ss apart", r.URL, r.machineNoun)
	}
	requests, failed, silent := 0, 0, 0
	for _, m := range r.Moves {
		requests += m.Requests
		failed += m.Failed
		if m.FirstNew == nil {
			silent++
		}
	}
	text := fmt.Sprintf("%d of %d requests to %s failed; the %ss are told apart by: %s", failed, requests, r.URL, r.machineNoun, r.Difference)
	if silent > 0 {
		text += fmt.Sprintf("; THE NEW HOLDER HAS NOT ANSWERED after %d of %d moves", silent, len(r.Moves))
	}
	return text
}

func (r *Report) describeMetadata() string {
	switch {
	case r.Cloud == Hetzner:
		return "not measured: Hetzner's does not show floating IPs"
	case r.Here == 0:
		return "not measured: the probe did not run on one of the two droplets"
	}
	return fmt.Sprintf("seen on droplet %d", r.Here)
}
