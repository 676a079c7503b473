package setup

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// orTakeOver is the end of each refusal because of another machine that has the address.
const orTakeOver = `; to move the address here, run "sudo buoy setup --take-over"`

// explainInit returns the daemon's refusal to begin a cluster with the commands of setup as its remedy. Other errors, and
// refusals of older builds, stay as they are: their commands work too.
func explainInit(err error) error {
	refusal, ok := errors.AsType[*fsm.RefusedError](err)
	if !ok {
		return err
	}
	switch fact := errors.New(refusal.Fact); refusal.Kind {
	case fsm.RefusedOtherCluster:
		return adviseJoin(fact, refusal.Member)
	case fsm.RefusedAddressTaken:
		return adviseOnTaken(fact)
	case fsm.RefusedAddressMoving:
		return remedy.Add(fact, `try again when "buoy status" there shows its holder`+orTakeOver)
	default:
		return err
	}
}

// adviseJoin adds how to join the cluster of the member at this host:port.
func adviseJoin(fact error, member string) error {
	if at, err := netip.ParseAddrPort(member); err == nil && at.Port() == config.DefaultPort {
		member = at.Addr().String()
	}
	return remedy.Add(fact, `to join its cluster, run "sudo buoy setup --join %s"`+orTakeOver, member)
}

// adviseOnTaken adds what to do about a machine on the own network that has the address, and may be a member.
func adviseOnTaken(fact error) error {
	return remedy.Add(fact, `if that is a member, run "sudo buoy setup --join ADDR" with its own address; if not, take the address off that machine`+orTakeOver)
}

// explainJoin says how a join that has failed goes on.
func explainJoin(err error) error {
	if refusal, ok := errors.AsType[*fsm.RefusedError](err); ok && refusal.Kind == fsm.RefusedNameTaken {
		return remedy.Add(errors.New(refusal.Fact), `if this machine replaces it, run "sudo buoy setup --replace"; `+
			`if not, set another node.id in buoy.yaml, and run "sudo systemctl restart buoy && sudo buoy setup"`)
	}
	return fmt.Errorf("%w\nThe files are in place: the same command goes on here, and needs no new code", err)
}
