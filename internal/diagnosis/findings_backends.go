package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// clientErrorsFinding returns why the clients of a holder whose HAProxy runs get errors.
func (s *Facts) clientErrorsFinding(v placement.Verdict, m view.Member) view.Finding {
	var ports, endpoints, down, failing []string
	for _, b := range v.Failing {
		switch {
		case b.IsPartlyOpen():
			endpoints = append(endpoints, b.Name+" of "+b.ClosedAt.String())
		case b.Port:
			ports = append(ports, b.Name)
		case b.State == fsm.BackendBroken && !b.Observed:
			down = append(down, b.Name)
		default:
			failing = append(failing, b.Name)
		}
	}
	newFinding := func(cause view.Cause, format string, args ...any) view.Finding {
		f := view.NewSharedFinding(view.NoServer, m.ID, format, args...).Because(cause)
		f.IsUncertain = hasOnlyDoubtfulPorts(v)
		return f
	}
	adviceReadLog := remedy.Advise("look in HAProxy's log there for timeouts, overloaded servers, " +
		"and rules that deny requests")
	report := s.OfMember(m.ID).Report
	everywhere, isEverywhere := s.serversDownEverywhereFinding(m, down)
	switch {
	case isEverywhere && len(ports)+len(endpoints) == 0 && !v.Stopped:
		return everywhere
	case v.NoServer:
		check := fsm.Check{Cause: fsm.CauseNoBackends, Missing: report.WorstCheck().Missing}
		return DescribeCheck(m.ID, check).WithCode(view.NoServer)
	case v.Stopped:
		return newFinding("no backend", "HAProxy finds no backend for any request on {subject}").
			Advise("correct the use_backend rules and their maps in haproxy.cfg there")
	case len(ports) > 0 && isBusy(report, ports[0]): // buoy.yaml does not list this port.
		return newFinding("ports closed", "HAProxy does not listen at %s on {subject}", fsm.ListBackends(ports)).
			Advise("correct the bind lines in haproxy.cfg there. " +
				"If the port is retired, remove its bind on each balancer")
	case len(ports) > 0:
		return newFinding("ports closed", "HAProxy does not listen at %s on {subject}", fsm.ListBackends(ports)).
			Advise("correct the bind lines in haproxy.cfg there. "+
				"If the port is retired, correct ports in buoy.yaml on each balancer: %s", remedy.Setup)
	case len(endpoints) > 0:
		closed := fsm.ListNames(endpoints, len(endpoints))
		return newFinding("ports closed", "HAProxy does not listen at %s on {subject}", closed).
			Advise("correct the bind lines in haproxy.cfg there. " +
				"If the service has left that address, remove its bind on each balancer")
	case len(down) > 0:
		return newFinding("servers down", "HAProxy on {subject} has no working server for %s", fsm.ListBackends(down)).
			WithAdvice(adviceStartServers)
	case len(failing) > 0:
		return newFinding("requests fail", "all requests for %s fail on {subject}", fsm.ListBackends(failing)).
			WithAdvice(adviceReadLog)
	}
	return newFinding("errors", "requests to {subject} get errors instead of the usual responses").
		WithAdvice(adviceReadLog)
}

// hasOnlyDoubtfulPorts reports whether nothing fails in v but ports that may be open where the clients arrive.
func hasOnlyDoubtfulPorts(v placement.Verdict) bool {
	isCertain := func(b fsm.Backend) bool { return !b.MayBeOpen }
	return len(v.Failing) > 0 && !slices.ContainsFunc(v.Failing, isCertain) && !v.Stopped && !v.Starved
}

// isBusy reports whether the port with this name is among the report's BusyPorts.
func isBusy(report fsm.Report, name string) bool {
	return slices.ContainsFunc(report.BusyPorts, func(port uint16) bool { return fsm.PortName(port) == name })
}

// serversDownEverywhereFinding returns the finding that all balancers that answer have the same fault as holder: no
// working server at all, or none for the backends in down. It returns false if that is not so. down has only backends
// that clients have asked for.
func (s *Facts) serversDownEverywhereFinding(holder view.Member, down []string) (view.Finding, bool) {
	holderFacts := s.OfMember(holder.ID)
	hasNoServer, hasSilentBalancer, answering := holderFacts.hasNoServer(), false, 0
	for _, m := range s.Members {
		facts := s.OfMember(m.ID)
		mayWork := func(name string) bool {
			b, _ := cmp.Or(facts.Report.Service, &fsm.Service{}).FindBackend(name)
			return b.State != fsm.BackendBroken
		}
		switch {
		case m.Role != fsm.RoleBalancer:
			continue
		case m.State == view.StateUnreachable:
			hasSilentBalancer = true
		case facts.hasNoServer() != hasNoServer, !hasNoServer && slices.ContainsFunc(down, mayWork):
			return view.Finding{}, false
		default:
			answering++
		}
	}
	if len(down) == 0 && hasNoServer {
		down = holderFacts.Report.WorstCheck().Missing
	}
	where := "every balancer"
	if hasSilentBalancer {
		where += " that answers"
	}
	fact := "all servers are down on " + where
	if len(down) > 0 {
		fact = "all servers of " + fsm.ListBackends(down) + " are down on " + where
	}
	f := view.NewFinding(view.NoServer, fact).Because("down everywhere", down, hasSilentBalancer).
		WithAdvice(adviceStartServers).About(holder.ID)
	f.IsAboutAll = true
	return f, answering > 1 && (hasNoServer || len(down) > 0)
}

// backendFindings returns the warnings about the backends of the holders, and about what the standbys lack.
func (s *Facts) backendFindings() (found []view.Finding) {
	add := func(member string, cause view.Cause, format string, names []string, todo string) {
		f := view.NewSharedFinding(view.Backends, member, format, fsm.ListBackends(names)).
			Because(cause).Advise("%s", todo)
		if m, _ := s.Member(member); !s.Holds(m) {
			f.Topic = view.TopicServers // The fault that has moved an address lasts.
		}
		if !slices.ContainsFunc(found, f.IsSame) { // Several addresses may have the same holder.
			found = append(found, f)
		}
	}
	for _, ip := range s.Addresses {
		v := s.OfAddress(ip.IP).Verdict
		if len(v.OnBackup) > 0 {
			add(ip.Holder, "backup", "only backup servers answer for %s on {subject}", v.OnBackup,
				"start the regular servers")
		}
		if len(v.Errors) > 0 && !v.NoServer {
			add(ip.Holder, "some errors", "some requests for %s fail on {subject}", v.Errors,
				"check whether the servers are down, overloaded or timing out")
		}
		_, portsChanged := s.findFinding(ip.Holder, view.PortsChanged)
		if len(v.NeverOpen) > 0 && !portsChanged {
			add(ip.Holder, "never open", "nothing listens at %s on {subject}", v.NeverOpen,
				"add a bind line to haproxy.cfg, or correct ports in buoy.yaml")
		}
		for _, m := range s.Members {
			facts := s.OfMember(m.ID)
			lacking := v.Lacking[facts.RaftID]
			if facts.Report.Certificate() == fsm.CertificateExpired {
				// The member's own warning says why it cannot serve this port.
				isHTTPS := func(name string) bool { return name == fsm.HTTPSPort }
				lacking = slices.DeleteFunc(slices.Clone(lacking), isHTTPS)
			}
			if len(lacking) > 0 {
				add(m.ID, "lacks", "{subject} cannot serve %s, which clients use", lacking,
					fmt.Sprintf("compare haproxy.cfg and the state of the servers there with those on %s", ip.Holder))
			}
		}
	}
	return found
}

// MissingPortsFinding returns the warning that HAProxy on member lacks ports at which a holder has served clients. The
// balancer called other has one of them.
func MissingPortsFinding(member string, ports []uint16, other string) view.Finding {
	var names []string
	for _, port := range ports[:min(len(ports), fsm.MaxNames)] {
		names = append(names, fsm.PortName(port))
	}
	const format = "HAProxy on {subject} does not serve clients at %s, although %s does"
	const advice = "give haproxy.cfg bind lines for the same ports on all balancers, " +
		"and reload HAProxy where you have changed it: %s"
	return view.NewSharedFinding(view.PortMissing, member, format, fsm.ListNames(names, len(ports)), other).
		Advise(advice, remedy.Command("sudo systemctl reload haproxy"))
}
