package view

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// serversDownEverywhereFinding returns the finding that all balancers that answer have the same fault as holder: no working server at
// all, or none for the backends in down. It returns false if that is not so. down has only backends that clients have asked for.
func (s Status) serversDownEverywhereFinding(holder Member, down []string) (Finding, bool) {
	hasNoServer, hasSilentBalancer, answering := holder.hasNoServer(), false, 0
	for _, m := range s.Members {
		mayWork := func(name string) bool {
			b, _ := cmp.Or(m.Report.Service, &fsm.Service{}).FindBackend(name)
			return b.State != fsm.BackendBroken
		}
		switch {
		case m.Role != fsm.RoleBalancer:
			continue
		case m.State == StateUnreachable:
			hasSilentBalancer = true
		case m.hasNoServer() != hasNoServer, !hasNoServer && slices.ContainsFunc(down, mayWork):
			return Finding{}, false
		default:
			answering++
		}
	}
	if len(down) == 0 && hasNoServer {
		down = holder.Report.WorstCheck().Missing
	}
	where := "every balancer"
	if hasSilentBalancer {
		where += " that answers"
	}
	fact := "all servers are down on " + where
	if len(down) > 0 {
		fact = "all servers of " + fsm.ListBackends(down) + " are down on " + where
	}
	f := NewFinding(NoServer, fact).Because("down everywhere", down, hasSilentBalancer).WithAdvice(adviceStartServers).About(holder.ID)
	f.IsAboutAll = true
	return f, answering > 1 && (hasNoServer || len(down) > 0)
}

// hasNoServer reports whether the balancer of m has had no working server at all for some seconds.
func (m Member) hasNoServer() bool {
	return slices.ContainsFunc(m.Report.Checks, func(c fsm.Check) bool { return c.AllServersDown })
}
