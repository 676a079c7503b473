package doctor

import (
	"cmp"
	"context"
	"errors"
	"os"

	"github.com/buoy-lb/buoy/assigner/layer2"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// examineLayer2 examines whether each interface can carry the floating IPs, and whether keep_without_majority can work.
func (d *doctor) examineLayer2() []Finding {
	check, options := d.Config.Provider.Kind, wiring.Layer2Options(d.Config)
	options.IsMember = d.isMember
	if err := layer2.Check(options); err != nil {
		return []Finding{newProblemFromError(check, err, "compare with: \"ip -brief address\"")}
	}
	var found []Finding
	lacksCarrier := false
	for _, iface := range d.Config.ListInterfaces() {
		if err := layer2.CheckCarrier(iface.Name); err != nil {
			fact, advice := remedy.Split(err)
			found, lacksCarrier = append(found, newWarning(check, advice, "%s", fact)), true
		} else {
			addresses := view.FormatAddressList(iface.IPs)
			found = append(found, newOK(check, "interface %s can carry %s", iface.Name, addresses))
		}
	}
	switch err := d.AsRoot.CannotKeep; {
	case lacksCarrier: // No router can answer either.
	case errors.Is(err, os.ErrPermission):
		return append(found, newSkipped(check, "only root can test the router for keep_without_majority"))
	case err != nil:
		fact, advice := remedy.Split(err)
		return append(found, newWarning(check, cmp.Or(advice, seeLogRemedy),
			"keep_without_majority is on, but cannot work: %s", fact))
	}
	return found
}

// isMember reports whether this node belongs to a cluster. If its daemon does not answer, it is enough that the daemon
// has run before, because the doctor must not advise removing an address that an operator has added as a last resort.
func (d *doctor) isMember() bool {
	if status, err := d.status(); err == nil {
		return len(status.Members) > 0
	}
	return datadir.HasDatabase(d.Config.Node.DataDir)
}

// checkKeeping returns why keep_without_majority cannot work. It returns nil if the key works, or is off.
func checkKeeping(ctx context.Context, cfg *config.Config) error {
	settings := cfg.Provider.Layer2
	if settings == nil || !settings.KeepWithoutMajority {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, examinationTimeout)
	defer cancel()
	return layer2.CheckRouters(ctx, wiring.Layer2Options(cfg))
}
