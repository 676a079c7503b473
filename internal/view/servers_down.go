package view

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// describeServersDownEverywhere returns the fact that all balancers that answer have the same fault as holder: no working server at
// all, or none for the backends in down. It returns "" if that is not so. down has only backends that clients have asked for.
func (s Status) describeServersDownEverywhere(holder Member, down []string) string {
	hasNoServer, where, answering := holder.hasNoServer(), "every balancer", 0
	for _, m := range s.Members {
		mayWork := func(name string) bool {
			b, _ := cmp.Or(m.Report.Service, &fsm.Service{}).FindBackend(name)
			return b.State != fsm.BackendBroken
		}
		switch {
		case m.Role != fsm.RoleBalancer:
			continue
		case m.State == StateUnreachable:
			where = "every balancer that answers"
		case m.hasNoServer() != hasNoServer, !hasNoServer && slices.ContainsFunc(down, mayWork):
			return ""
		default:
			answering++
		}
	}
	if len(down) == 0 && hasNoServer {
		down = holder.Report.WorstCheck().Missing
	}
	switch {
	case answering > 1 && len(down) > 0:
		return "all servers of " + fsm.ListBackends(down) + " are down on " + where
	case answering > 1 && hasNoServer:
		return "all servers are down on " + where
	}
	return ""
}

// hasNoServer reports whether the balancer of m has had no working server at all for some seconds.
func (m Member) hasNoServer() bool {
	return slices.ContainsFunc(m.Report.Checks, func(c fsm.Check) bool { return c.AllServersDown })
}
