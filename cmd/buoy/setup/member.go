package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// electionTimeout is how long a daemon that has just started usually takes to find its leader. Until then, the doctor would
// report faults that go away by themselves.
const electionTimeout = 5 * time.Second

var errLostContact = remedy.Add(errors.New("this node has lost contact with its cluster"), `see why with "buoy status"`)

// updateMember applies the flags to a machine that is a member already. Without --pair, it also offers the repairs that the
// member needs, and prints the findings that remain.
func (s *Setup) updateMember(ctx context.Context, m *machineFacts) error {
	if err := s.checkSameCluster(ctx, m); err != nil {
		return err
	}
	s.printUnappliedFlags(ctx, m, actionStay)
	if s.Pair {
		return s.pairMember(ctx, m)
	}
	if err := s.rotateToken(ctx, m); err != nil {
		return err
	}
	if _, hasLostVoter := m.status.FindLostVoter(); !hasLostVoter {
		_ = s.awaitStatus(ctx, electionTimeout, "waiting for this node to sync with the cluster", isCaughtUp) // The doctor reports a failure.
	}
	found, failures, err := s.repairAll(ctx, m)
	if err != nil {
		return err
	}
	status, err := s.Client().Status(ctx)
	if err != nil {
		return err
	}
	if s.hasRepaired && holdsWithoutLeader(status) { // Its clients are served again, and a leader may not come for hours.
		s.printResult(status, found)
		return failures
	}
	if s.Print || failures != nil || isSettled(m, status) {
		s.printResult(status, found)
		return errors.Join(failures, checkCaughtUp(status))
	}
	// The findings are printed first: the wait may take a minute, and they may explain why it will fail.
	s.printFindings(found)
	if err := s.awaitSettled(ctx, m); err != nil {
		return err
	}
	found, err = s.collectFindings(ctx, m)
	if err != nil {
		return err
	}
	status, err = s.Client().Status(ctx)
	if err != nil {
		return err
	}
	s.printResult(status, found)
	return nil
}

// holdsWithoutLeader reports whether this node has an address, and has lost its leader for longer than an election takes.
func holdsWithoutLeader(status view.Status) bool {
	return status.Holds(view.Member{ID: status.Self}) && status.Raft.Leader == "" && !status.Electing()
}

// explainLostConfig returns an error that says how a running member gets its buoy.yaml back. setup does not write a new
// file, because it cannot know what the operator had set.
func (s *Setup) explainLostConfig(status view.Status) error {
	self, _ := status.Own()
	node := fmt.Sprintf("id: %s, listen: %q", status.Self, self.Address)
	if self.Role == fsm.RoleWitness {
		node += ", role: witness"
	}
	source := "copy it from another member"
	if len(status.Members) == 1 {
		source = "write it as in /usr/share/doc/buoy/docs/by-hand.md"
	}
	fact := fmt.Errorf("%s is a member of cluster %s, but its configuration is gone from %s, and the daemon would not start again",
		status.Self, status.Cluster, s.Config)
	return remedy.Add(fact, "restore the file from a backup, or %s, with this as its section node:\n    node: {%s}\n"+
		`Then run "sudo chown root:buoy %[3]s", "sudo chmod 640 %[3]s" and "sudo buoy reload"`,
		source, node, s.Config)
}

// checkSameCluster returns an error if --join names a member of another cluster.
func (s *Setup) checkSameCluster(ctx context.Context, m *machineFacts) error {
	if !s.belongsToOtherCluster(ctx, m) {
		return nil
	}
	leave := "sudo buoy leave"
	if len(m.status.Members) == 1 {
		// The last member cannot leave.
		leave = "sudo systemctl stop buoy && sudo rm -r /var/lib/buoy && sudo systemctl start buoy"
	}
	return remedy.Add(fmt.Errorf("%s is in another cluster than %s", m.status.Self, s.Join), "to join that one, first leave this one:\n    %s", leave)
}

// checkCaughtUp returns an error unless this node has caught up. Tools that restart one member after the other rely on this
// error.
func checkCaughtUp(status view.Status) error {
	if isCaughtUp(status) {
		return nil
	}
	return errLostContact
}

// isSettled reports whether awaitSettled has nothing to wait for.
func isSettled(m *machineFacts, status view.Status) bool {
	confirmed := haveHolders(status.Addresses) && findWriteProblem(status) == ""
	return isCaughtUp(status) && (confirmed || !needsHolders(m, status))
}

// needsHolders reports whether setup has to wait until the cloud confirms the holders. Only that shows whether the token may
// move the addresses.
func needsHolders(m *machineFacts, status view.Status) bool {
	return m.config.Provider.Cloud != nil && status.Paused == nil
}

// awaitSettled waits until this node has caught up, and the cloud has confirmed the holders.
func (s *Setup) awaitSettled(ctx context.Context, m *machineFacts) error {
	err := s.awaitStatus(ctx, catchUpTimeout, "waiting for this node to sync with the cluster", isCaughtUp)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return errLostContact
	}
	if !needsHolders(m, *m.status) {
		return nil
	}
	return s.awaitAddresses(ctx, m)
}

// collectFindings returns the doctor's problems and warnings, and a warning each if haproxy.cfg lacks lines, and if the
// interface for layer2 lacks an address of its own.
func (s *Setup) collectFindings(ctx context.Context, m *machineFacts) ([]doctor.Finding, error) {
	defer s.printIfSlow("running the checks of buoy doctor")()
	found, err := s.Machine.runDoctor(ctx, s.Config, s.Socket)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("examine this machine: %w", err)
	}
	found = slices.DeleteFunc(found, func(f doctor.Finding) bool { return f.State != doctor.Problem && f.State != doctor.Warning })
	// The doctor queries the running HAProxy, so it may miss lines that have been removed from the file since the last
	// reload.
	m.haproxy, _ = s.Machine.findHAProxy() // If HAProxy does not run, the doctor has reported that.
	isKnown := func(f doctor.Finding) bool {
		return f.Repair == view.RepairHAProxyLines || f.Repair == view.RepairPorts
	}
	if !slices.ContainsFunc(found, isKnown) && len(s.findMissingLines(ctx, m).Added) > 0 {
		found = append(found, doctor.Finding{
			Check: "haproxy", State: doctor.Warning, Code: view.HAProxyLines, Repair: view.RepairHAProxyLines,
			Found: m.haproxy.Path + " lacks lines that buoy needs", Remedy: `run "sudo buoy setup"`,
		})
	}
	if err := s.checkOwnAddress(m.config); err != nil {
		fact, todo := remedy.Split(err)
		found = append(found, doctor.Finding{Check: "layer2", State: doctor.Warning, Found: fact, Remedy: todo})
	}
	return found, nil
}

// printFindings prints findings as the doctor does.
func (s *Setup) printFindings(found []doctor.Finding) {
	if len(found) > 0 {
		s.printText("")
	}
	for _, f := range found {
		if !f.IsHidden {
			output.Finding(s.Out, string(f.State), f.Check, f.Fact(), view.AbbreviateCommand(f.Remedy))
		}
	}
}

// printResult prints the member's cluster, and the findings that remain or that there are none.
func (s *Setup) printResult(status view.Status, found []doctor.Finding) {
	defer s.printAlertAdvice(status)
	member := fmt.Sprintf("%s is in cluster %s (%s)", status.Self, status.Cluster, describeSize(status))
	const invite = "To add a machine:\n    sudo buoy invite"
	if len(found) == 0 {
		s.printText("%s, and nothing is missing. %s", member, invite)
		return
	}
	s.printText("\n%s. Remaining issues:", member)
	s.printFindings(found)
	isSmall := slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Code == view.TooFewMembers }) ||
		slices.ContainsFunc(status.Problems, func(f view.Finding) bool { return f.Code == view.TooFewMembers })
	if isSmall {
		s.printText("\n%s", invite)
	}
}
