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
)

// Report is what was measured. Times are in milliseconds since the POST began.
type Report struct {
	Cloud      string     `json:"cloud"`
	Version    string     `json:"version"`
	Begun      time.Time  `json:"begun"`
	IP         netip.Addr `json:"ip"`
	Between    [2]int     `json:"between"`
	Home       int        `json:"home"` // the machine where the address was, and is again if Restored
	Here       int        `json:"here"` // the one of the two that the probe ran on; 0: neither
	URL        string     `json:"url"`
	Difference string     `json:"told_by"` // the trait that tells the two machines apart; "": none
	Rounds     int        `json:"rounds"`
	Poll       string     `json:"poll"` // between two reads of the API
	Moves      []Move     `json:"moves"`
	Summary    []Figure   `json:"summary"`
	Restored   bool       `json:"restored"`

	// SameHolder is the answer to an assign to the droplet that held the address, Second to one while the first move
	// was under way; null: not asked.
	SameHolder *Answer `json:"same_holder"`
	Second     *Answer `json:"second_while_moving"`
	Limits     Limits  `json:"rate_limit"`
	Ways       Ways    `json:"outside"`

	machine string // the cloud's word for it
}

// Limits are the request limits in the headers of the last answer; -1: no such header.
type Limits struct {
	Requests   int    `json:"requests"` // that the probe made
	Limit      int    `json:"limit"`
	Remaining  int    `json:"remaining"`
	ResetIn    string `json:"reset_in,omitempty"`
	Refused    int    `json:"refused"` // with 429
	RetryAfter string `json:"retry_after,omitempty"`
}

// Move is one move. What was not seen is null.
type Move struct {
	To        int    `json:"to"`
	Accept    Answer `json:"accept"`
	State     string `json:"state"` // the action's last status
	Accepted  *MS    `json:"accepted_ms"`
	Completed *MS    `json:"completed_ms"`
	Holder    *MS    `json:"holder_ms"`   // GET shows the new holder, unlocked
	Metadata  *MS    `json:"metadata_ms"` // the metadata of the droplet where the probe runs shows it
	LastOld   *MS    `json:"last_old_ms"` // the end of the last answer of the old holder
	FirstNew  *MS    `json:"first_new_ms"`
	Unserved  *MS    `json:"unserved_ms"`
	Views     []View `json:"views"`
	Failed    int    `json:"failed_requests"` // of those that the probe made through the address
	Asked     int    `json:"requests"`
	// Held is how many connections that were open before the move have each of the fates.
	Held map[string]int `json:"open_connections"`

	from   int       // the other droplet
	begun  time.Time // when the POST began
	action int       // its ID; 0 if there is none
	unread int       // how often the API failed to say how it is
	last   string    // the state of the address in words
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

// times are the rows of the report's table.
var times = []struct {
	name, what string
	of         func(Move) *MS
}{
	{"accepted", "POST answered", func(m Move) *MS { return m.Accepted }},
	{"completed", "action no longer in progress", func(m Move) *MS { return m.Completed }},
	{"holder", "GET shows the new holder, unlocked", func(m Move) *MS { return m.Holder }},
	{"metadata", "metadata here shows it", func(m Move) *MS { return m.Metadata }},
	{"first new", "first answer of the new holder", func(m Move) *MS { return m.FirstNew }},
	{"unserved", "last old answer to first new one", func(m Move) *MS { return m.Unserved }},
}

// summarise computes the distribution of each time.
func (r *Report) summarise() {
	for _, t := range times {
		var all []MS
		for _, m := range r.Moves {
			if v := t.of(m); v != nil {
				all = append(all, *v)
			}
		}
		f := Figure{Name: t.name, N: len(all)}
		if slices.Sort(all); len(all) > 0 {
			f.Min, f.P50, f.Max = all[0], all[(len(all)-1)/2], all[len(all)-1]
		}
		r.Summary = append(r.Summary, f)
	}
}

// Print writes the report as text. entry writes text beside its label, and breaks it where a terminal's lines end.
func (r *Report) Print(w io.Writer, entry func(w io.Writer, label, text string)) error {
	entry(w, "", fmt.Sprintf("%s between %ss %d and %d, %s, buoy %s", r.IP, r.machine, r.Between[0], r.Between[1], r.Begun.Format(time.RFC3339), r.Version))
	moves := fmt.Sprintf("%d moves", len(r.Moves))
	if len(r.Moves) == 1 {
		moves = "1 move"
	}
	entry(w, "", fmt.Sprintf("%s; the API was read every %s, address and action in turn, so their times are up to twice that late\n", moves, r.Poll))
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SINCE THE POST\tMIN\tP50\tMAX\tMOVES\t")
	for i, f := range r.Summary {
		fmt.Fprintf(table, "%s\t%s\t%d of %d\t\n", times[i].what, f.spread(), f.N, len(r.Moves))
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	fmt.Fprintln(w)
	for _, f := range r.findings() {
		entry(w, fmt.Sprintf("%-31s", f[0]), f[1])
	}
	return nil
}

func (f Figure) spread() string {
	if f.N == 0 {
		return "not measured\t\t"
	}
	return fmt.Sprintf("%s\t%s\t%s", f.Min, f.P50, f.Max)
}

// String returns times below a second in ms, others in s.
func (t MS) String() string {
	if t < 1000 {
		return fmt.Sprintf("%.0f ms", float64(t))
	}
	return fmt.Sprintf("%.2f s", float64(t)/1000)
}

// findings returns the rest of the report: labels and their texts.
func (r *Report) findings() [][2]string {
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
		{"while it moves, GET shows", r.viewsText()},
		{"the action ends as", r.statesText()},
		{"an assign to the holder", answer(r.SameHolder)},
		{"a second assign while it moves", answer(r.Second) + r.secondNote()},
		{"through the address", r.serviceText()},
		{"open connections", r.heldText()},
		{"metadata", r.metadataText()},
		{"from a neighbour to it", r.Ways.ToNeighbour.String()},
		{"from it to the API", r.Ways.ToAPI.String()},
		{"requests to the API", fmt.Sprintf("%d; limit %d, remaining %d, oldest expires in %s; refused with 429: %d",
			r.Limits.Requests, r.Limits.Limit, r.Limits.Remaining, cmp.Or(r.Limits.ResetIn, "?"), r.Limits.Refused)},
		{fmt.Sprintf(back, r.machine, r.Home)},
	}
}

// viewsText returns in how many moves each state of the address was seen, apart from the final one.
func (r *Report) viewsText() string {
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
	return cmp.Or(r.counted(count), "nothing else: it was over before the first check")
}

func (r *Report) statesText() string {
	count := map[string]int{}
	for _, m := range r.Moves {
		count[cmp.Or(m.State, "not seen")]++
	}
	return cmp.Or(r.counted(count), "not measured")
}

func (r *Report) counted(count map[string]int) string {
	var parts []string
	for name, n := range count {
		parts = append(parts, fmt.Sprintf("%s (%d of %d moves)", name, n, len(r.Moves)))
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}

func (r *Report) secondNote() string {
	switch {
	case r.Second == nil:
		return ": the first move was over within 2 s"
	case r.Second.ok():
		return ": accepted"
	}
	return ": refused"
}

func (r *Report) serviceText() string {
	if r.Difference == "" {
		return fmt.Sprintf("not measured: the answers of %s do not tell the two %ss apart", r.URL, r.machine)
	}
	asked, failed, silent := 0, 0, 0
	for _, m := range r.Moves {
		asked, failed = asked+m.Asked, failed+m.Failed
		if m.FirstNew == nil {
			silent++
		}
	}
	text := fmt.Sprintf("%d of %d requests to %s failed; the %ss are told apart by: %s", failed, asked, r.URL, r.machine, r.Difference)
	if silent > 0 {
		text += fmt.Sprintf("; THE NEW HOLDER HAS NOT ANSWERED after %d of %d moves", silent, len(r.Moves))
	}
	return text
}

func (r *Report) metadataText() string {
	switch {
	case r.Cloud == Hetzner:
		return "not measured: Hetzner's does not show floating IPs"
	case r.Here == 0:
		return "not measured: the probe did not run on one of the two droplets"
	}
	return fmt.Sprintf("seen on droplet %d", r.Here)
}
