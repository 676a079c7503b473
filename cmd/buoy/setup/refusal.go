package setup

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// orTakeOver ends the remedy of each refusal that is caused by another machine having the address.
const orTakeOver = `; to move the address here, run "sudo buoy setup --take-over"`

// explainInit gives the daemon's refusal to create a cluster a remedy that uses setup's commands. Other errors and
// refusals are returned unchanged.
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

// adviseJoin adds to fact the remedy of joining the cluster of the member at this host:port.
func adviseJoin(fact error, member string) error {
	if at, err := netip.ParseAddrPort(member); err == nil && at.Port() == config.DefaultPort {
		member = at.Addr().String()
	}
	return remedy.Add(fact, `to join its cluster, run "sudo buoy setup --join %s"`+orTakeOver, member)
}

// adviseOnTaken adds to fact the remedy for an address that another machine on the local network has. That machine may be a
// member.
func adviseOnTaken(fact error) error {
	return remedy.Add(fact, `if that is a member, run "sudo buoy setup --join ADDR" with its own address; if not, take the address off that machine`+orTakeOver)
}

// explainJoin adds to the error of a failed join how the operator can continue.
func explainJoin(err error) error {
	if refusal, ok := errors.AsType[*fsm.RefusedError](err); ok && refusal.Kind == fsm.RefusedNameTaken {
		return remedy.Add(errors.New(refusal.Fact), `if this machine replaces it, run "sudo buoy setup --replace"; `+
			`if not, set another node.id in buoy.yaml, and run "sudo systemctl restart buoy && sudo buoy setup"`)
	}
	return fmt.Errorf("%w\nTo resume, run the same command again; it needs no new code", err)
}
