package view

import (
	"slices"
	"unicode/utf8"
)

// maxVerdict lets the verdict fit on one line of a terminal.
const maxVerdict = 80

// outcomeSentences has the beginning of the verdict for each Outcome.
var outcomeSentences = map[Outcome]string{
	OutcomeServed:      "Clients are served",
	OutcomeSeemsServed: "Clients seem to be served",
	OutcomeDoubt:       "Clients may not be served",
	OutcomeErrors:      "Clients get errors",
	OutcomeDown:        "Clients are not served",
}

// Verdict returns the first line of the status, which says what clients get. It leaves out where the address is if the
// names are too long.
func (s Status) Verdict() string {
	clients := s.JudgeClients()
	if whole := clients.Describe(); utf8.RuneCountInString(whole) <= maxVerdict {
		return whole
	}
	return outcomeSentences[clients.Outcome]
}

// Describe returns the whole verdict, however long it is.
func (c Clients) Describe() string { return outcomeSentences[c.Outcome] + c.describePlace() }

// describePlace returns the end of the verdict, which says where the address is, or who serves its clients.
func (c Clients) describePlace() string {
	s := c.status
	where := s.describeLastSeen()
	switch bad := c.listBadCauses(); {
	case len(bad) > 0:
		where = c.describePlaceOf(*bad[0].Finding)
	case !c.Outcome.IsGood():
		return ""
	case s.ExpectsLeader():
		return ", and a leader is being elected"
	case s.Electing():
		return ", but too few members answer to elect a leader"
	case where == "":
		return " by " + JoinNames(c.nameServers(), "and")
	}
	if where == "" {
		return ""
	}
	return ": " + where
}

// DescribeSilence returns which members do not answer, or else where the addresses are. It stands in for the cause of
// a warning during an election, which has no findings.
func (s Status) DescribeSilence() string {
	var silent []string
	for _, m := range s.Members {
		if m.State == StateUnreachable {
			silent = append(silent, m.ID)
		}
	}
	if len(silent) == 0 {
		return s.Headline()
	}
	return s.Self + " gets no answer from " + JoinNames(silent, "or")
}

// nameServers returns each Server of the addresses once, in alphabetical order.
func (c Clients) nameServers() (names []string) {
	for _, a := range c.Addresses {
		if a.Server != "" && !slices.Contains(names, a.Server) {
			names = append(names, a.Server)
		}
	}
	slices.Sort(names)
	return names
}

// describePlaceOf returns where the address is that problem concerns, or "" if the verdict is not to say that.
func (c Clients) describePlaceOf(problem Finding) string {
	s := c.status
	i := slices.IndexFunc(s.Addresses, func(ip Address) bool { return ip.IP == problem.Address })
	if i < 0 {
		return s.describeLastSeen()
	}
	var alike []Address // Their clients get the same.
	for _, a := range c.Addresses {
		if a.Outcome == c.Addresses[i].Outcome {
			alike = append(alike, *a.Address)
		}
	}
	switch {
	case s.Addresses[i].IsOnlyLastSeen():
		return s.describeAlike(s.Addresses[i], alike, Address.describeLastSeen)
	case problem.Code == Unheld:
		return ""
	}
	return s.describeAlike(s.Addresses[i], alike, s.DescribePlace)
}

// Summarize returns the verdict and, on the lines below it, the most harmful finding.
func (s Status) Summarize() string {
	if notices := s.Notices(); len(notices) > 0 {
		return s.Verdict() + ".\n" + notices[0].String()
	}
	return s.Verdict() + "."
}
