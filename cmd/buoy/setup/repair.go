package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// maxRounds limits how often setup repairs and examines again. One round is not enough: some faults show only once
	// HAProxy runs, and the bridge's faults only once the ports are right.
	maxRounds = 4
	// noticeTimeout is how long the daemon may take to notice a repair.
	noticeTimeout = 20 * time.Second
	// maxExaminations limits how often setup examines the machine after one round of repairs.
	maxExaminations = 3
)

// repairOrder lists the repairs that this build knows. A repair may depend on the repairs before it.
var repairOrder = []view.Repair{
	view.RepairFileOwners, view.RepairAddress, view.RepairStartHAProxy, view.RepairRestartHAProxy, view.RepairPorts,
	view.RepairPortList, view.RepairHAProxyLines, view.RepairBridgeLines, view.RepairStartBridge, view.RepairEnableUnits,
}

// repair is one change to this machine. Several findings may call for the same repair.
type repair struct {
	kind    view.Repair
	address netip.Addr // only with view.RepairAddress
}

func newRepair(kind view.Repair, address netip.Addr) repair {
	if kind != view.RepairAddress {
		return repair{kind: kind}
	}
	return repair{kind, address}
}

// listRepairs returns the repairs that the findings call for, in repairOrder, except the repairs that have been offered.
func listRepairs(found []doctor.Finding, offered []repair) (all []repair) {
	for _, kind := range repairOrder {
		for _, f := range found {
			if r := newRepair(f.Repair, f.Address); r.kind == kind && !slices.Contains(all, r) && !slices.Contains(offered, r) {
				all = append(all, r)
			}
		}
	}
	return all
}

// repairAll offers each repair once, and returns the findings that remain. failures says which repairs have failed or have
// not helped; such a repair does not stop the others. err means that setup cannot continue.
func (s *Setup) repairAll(ctx context.Context, m *machineFacts) (found []doctor.Finding, failures, err error) {
	var offered []repair
	found, err = s.collectFindings(ctx, m)
	for round := 0; err == nil && round < maxRounds; round++ {
		var made []repair
		for _, r := range listRepairs(found, offered) {
			offered = append(offered, r)
			failure := s.offerRepair(ctx, m, r, found)
			if _, unanswered := errors.AsType[*prompt.UnansweredError](failure); unanswered || ctx.Err() != nil {
				return nil, nil, cmp.Or(failure, ctx.Err())
			}
			if failure == nil && !s.Print {
				made, s.hasRepaired = append(made, r), true
			} else if !errors.Is(failure, errNothingChanged) {
				failures = errors.Join(failures, failure)
			}
		}
		if len(made) == 0 {
			break
		}
		found, err = s.examineAfterRepairs(ctx, m, made)
	}
	optional := []repair{{kind: view.RepairPortList}}
	if failures == nil && !s.Print && len(listRepairs(found, optional)) > 0 {
		failures = errUnrepaired
	}
	return found, failures, err
}

var errUnrepaired = errors.New("some problems are not repaired")

// examineAfterRepairs returns the findings after the daemon has noticed the repairs that were made. A finding may leave the
// status for a moment, for example while the member that reports it does not answer. So if a repair seems not to have helped,
// setup waits and examines again.
func (s *Setup) examineAfterRepairs(ctx context.Context, m *machineFacts, made []repair) ([]doctor.Finding, error) {
	limit, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	for examinations := 1; ; examinations++ {
		s.awaitRepairsNoticed(limit, made)
		found, err := s.collectFindings(ctx, m)
		remains := slices.ContainsFunc(listRepairs(found, nil), func(r repair) bool { return slices.Contains(made, r) })
		if !remains || examinations == maxExaminations || limit.Err() != nil {
			return found, err
		}
	}
}

// awaitRepairsNoticed waits until the daemon's status no longer calls for the repairs that were made. The doctor includes
// the status, so it would otherwise report faults that are repaired.
func (s *Setup) awaitRepairsNoticed(ctx context.Context, made []repair) {
	// After a timeout, the next examination shows what remains.
	_ = s.awaitStatus(ctx, noticeTimeout, "waiting for the daemon to notice the change", func(v view.Status) bool {
		return !slices.ContainsFunc(v.Problems, func(f view.Finding) bool {
			return f.Member == v.Self && slices.Contains(made, newRepair(f.Repair, f.Address))
		})
	})
}

// offerRepair prints the findings that call for r and what would change, prompts, and makes the change.
func (s *Setup) offerRepair(ctx context.Context, m *machineFacts, r repair, found []doctor.Finding) error {
	if r.kind == view.RepairPortList && s.Yes {
		return errNothingChanged // A port may be omitted on purpose, so only a person decides.
	}
	s.printText("")
	for _, f := range found {
		if newRepair(f.Repair, f.Address) == r {
			output.Finding(s.Out, string(f.State), f.Check, f.Fact(), "") // The repair takes the place of the remedy.
		}
	}
	switch r.kind {
	case view.RepairAddress:
		// The unit is still active after somebody has removed the address, so starting it would do nothing.
		unit := hostcheck.AddressUnit(r.address)
		return s.offerCommands(ctx, fmt.Sprintf("%s is on lo", r.address), []string{"enable", unit}, []string{"restart", unit})
	case view.RepairStartHAProxy:
		return s.offerHAProxyStart(ctx, "start")
	case view.RepairRestartHAProxy:
		return s.offerHAProxyStart(ctx, "restart")
	case view.RepairPorts, view.RepairHAProxyLines:
		return s.offerCheckRepair(ctx, m, r.kind)
	case view.RepairPortList:
		return s.offerPortList(ctx, m)
	case view.RepairBridgeLines:
		return s.offerBridgeLines(ctx, m)
	case view.RepairEnableUnits:
		return s.offerToEnableUnits(ctx, m)
	case view.RepairFileOwners:
		return s.offerFileOwners(ctx, m)
	default:
		return s.offerCommands(ctx, "the bridge is started", []string{"start", bridgeUnit})
	}
}

// offerCommands prints systemctl commands, prompts, and runs them. The last argument of each command is a unit. result is
// printed after they have succeeded.
func (s *Setup) offerCommands(ctx context.Context, result string, commands ...[]string) error {
	s.printText("\nTo fix this:\n")
	for _, args := range commands {
		s.printText("    systemctl %s", strings.Join(args, " "))
	}
	s.printText("")
	if err := s.confirmOrStop(ctx, "Run this?", true); err != nil || s.Print {
		return err
	}
	for _, args := range commands {
		if err := s.runOnUnit(ctx, args...); err != nil {
			return err
		}
	}
	s.printText("  %s", result)
	return nil
}

// offerHAProxyStart offers to start or to restart HAProxy. If HAProxy does not start, the error has its reason.
func (s *Setup) offerHAProxyStart(ctx context.Context, verb string) error {
	since := time.Now()
	err := s.offerCommands(ctx, "HAProxy is running", []string{verb, "haproxy.service"})
	if _, failed := errors.AsType[*unitError](err); !failed {
		return err
	}
	if reason := s.Machine.explainStart(ctx, since); reason != "" {
		return remedy.Add(fmt.Errorf("HAProxy does not start: %s", reason), `correct that, then run "sudo buoy setup" again`)
	}
	return err
}
