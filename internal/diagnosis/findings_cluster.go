package diagnosis

import (
	"fmt"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// ElectionWindow is the time in which more than maxElections elections are a problem, because no leader then stays
	// long enough to manage the address. A balancer that is restarted again and again causes up to 8 elections in that
	// time.
	ElectionWindow = 10 * time.Second
	maxElections   = 10
)

// clusterFindings returns the findings about the cluster as a whole: too many elections, a cluster that is not found
// yet, and a pause.
func (s *Facts) clusterFindings() (found []view.Finding) {
	if s.Raft.Elections > maxElections && !s.areElectionsHarmless() {
		fact := fmt.Sprintf("the leader has changed %d times in %.0f s, so perhaps no member has the address",
			s.Raft.Elections, ElectionWindow.Seconds())
		advice := remedy.Advise("read the log on each member: %s", commandLog)
		f := view.NewFinding(view.ManyElections, fact).Because("just now")
		found = append(found, f.WithSearchAdvice(advice).WithHealth(view.HealthDegraded))
	}
	if s.Awaited != "" {
		f := view.NewFinding(view.NoCluster, "this node is looking for its cluster, and waits for")
		found = append(found, f.WithOutput(s.Awaited).WithHealth(view.HealthWarning))
	}
	if s.Paused != nil {
		found = append(found, s.pausedFinding())
	}
	return found
}

// adviseOnNoCluster returns what to do on a node that is not a member.
func (s *Facts) adviseOnNoCluster() remedy.Advice {
	switch {
	case s.BlockedByHolder:
		return remedy.Advise("the address is in use, and the warning in the status says what to do")
	case s.Awaited != "":
		return remedy.Advise("start the other nodes in its configuration")
	case s.RejoinAt != "":
		const format = "its cluster was recovered without it. Join it again: %s. " +
			"Only if the recovered cluster is gone for good, " +
			"create a new one on one balancer, and let the others join that: %s"
		return remedy.Advise(format, remedy.Commandf("sudo buoy join %s", s.RejoinAt), remedy.Command("sudo buoy init"))
	case s.HasLeft:
		const format = "it has left its cluster, or was removed. Join it again, with the address of a member: %s. " +
			"Or, without setup: %s"
		return remedy.Advise(format, remedy.Command("sudo buoy setup --join ADDR"), remedy.Command("buoy join ADDR"))
	}
	const format = "join a cluster, with the address of a member: %s. On the first machine, create one: %s. " +
		"Without setup, use one of these: %s, %s"
	return remedy.Advise(format, remedy.Command("sudo buoy setup --join ADDR"), remedy.Setup,
		remedy.Command("buoy join ADDR"), remedy.Command("buoy init"))
}

// clusterSizeFindings returns warnings about the number of voters and balancers, whether they answer or not.
func (s *Facts) clusterSizeFindings() (found []view.Finding) {
	if s.Pair {
		return append(s.holderVoteFindings(), s.blindPairFindings()...)
	}
	switch s.Raft.Voters {
	case 1:
		advice := remedy.Advise("add a balancer and a witness, or two balancers")
		if s.Node.Pair {
			advice = remedy.Advise("add the second balancer of the pair: %s", view.CommandInvite)
		}
		f := view.NewFinding(view.TooFewMembers, "there is no other member to take over from "+s.Self)
		return []view.Finding{f.WithAdvice(advice)}
	case 2:
		advice := remedy.Advise("add a witness or a third balancer")
		if s.CanPair {
			const format = ". Or make the two a pair, on both machines: %s"
			advice = advice.Append(format, remedy.Command("sudo buoy setup --pair"))
		}
		f := view.NewFinding(view.TooFewMembers, "two voters cannot survive the loss of either")
		found = append(found, f.Because("two voters").WithAdvice(advice))
	}
	var balancers []string
	todo := "add one"
	for _, m := range s.Members {
		if m.Role != fsm.RoleBalancer {
			continue
		}
		switch {
		case m.Voter:
			balancers = append(balancers, m.ID)
		case m.Off:
			todo = "start " + m.ID
		}
	}
	if len(balancers) == 1 {
		f := view.NewFinding(view.TooFewMembers, "there is no other balancer to take over from "+balancers[0])
		found = append(found, f.Advise("%s", todo))
	}
	return found
}

// noSpareFindings returns why no member could take over from the holder. It returns nil if the reason has a warning of
// its own.
func (s *Facts) noSpareFindings() []view.Finding {
	switch {
	case len(s.nameDrainedStandbys()) > 0:
		f := view.NewFinding(view.NoSpare, "no other member can take over the address")
		return []view.Finding{f.WithAdvice(s.adviseOnUndrain("when the maintenance is over, "))}
	case s.HasFullStandby && s.Addresses[0].Moving == nil:
		const format = "no other member can take over %s, because each has as many addresses as its machine can have"
		fact := fmt.Sprintf(format, s.Addresses[0].IP)
		return []view.Finding{view.NewFinding(view.NoSpare, fact).Advise("add a balancer")}
	}
	return nil
}

// nameDrainedStandbys returns the drained members other than the holder, unless the address is moving.
func (s *Facts) nameDrainedStandbys() (names []string) {
	if len(s.Addresses) == 0 || s.Addresses[0].Moving != nil {
		return nil
	}
	for _, m := range s.Members {
		if m.State == view.StateDrained && m.ID != s.Addresses[0].Holder {
			names = append(names, m.ID)
		}
	}
	return names
}

// adviseOnUndrain returns how to put a drained standby into service again. when begins the sentence.
func (s *Facts) adviseOnUndrain(when string) remedy.Advice {
	names := strings.Join(s.nameDrainedStandbys(), " or ")
	return remedy.Advise("%sundrain %s there: %s", when, names, view.CommandUndrain)
}

// pausedFinding returns what the pause means for the address, and how to end it.
func (s *Facts) pausedFinding() view.Finding {
	f := view.NewFinding(view.Paused, "failover has been paused "+view.PauseOrigin(*s.Paused))
	if len(s.Addresses) > 0 && s.OfAddress(s.Addresses[0].IP).HeldByKeepalived {
		return f.AddSentence("keepalived moves the address, and buoy only watches").
			WithAdvice(adviseOnHandOver(s.Addresses[0]))
	}
	if s.OnOwnNetwork() {
		// Only a leader that has been keepalived's master knows of keepalived.
		const advice = "end the pause: %s. If keepalived still moves the address, follow %s instead"
		return f.AddSentence("No other member takes the address, even if its holder dies").
			Advise(advice, commandResume, handOverManual)
	}
	return f.AddSentence("The address stays where it is, even if its member dies").
		Advise("end the pause: %s", commandResume)
}

// handOverManual describes how to hand the address over from keepalived.
const handOverManual = "/usr/share/doc/buoy/docs/from-keepalived.md#hand-over-without-a-gap"

// adviseOnHandOver returns how to end the pause while keepalived has ip on the interface of its holder.
func adviseOnHandOver(ip view.Address) remedy.Advice {
	const disable remedy.Command = "sudo systemctl disable --now keepalived"
	return remedy.Advise("to hand over, run on each balancer without the address: %s. Then on %s: %s",
		disable, ip.HolderText(), commandResume+" && "+disable)
}
