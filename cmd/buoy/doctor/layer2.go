package doctor

import (
	"cmp"
	"context"
	"errors"
	"os"

	"github.com/buoy-lb/buoy/assigner/layer2"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// examineLayer2 examines whether the interface can carry the floating IPs, and whether keep_without_majority can work.
func (d *doctor) examineLayer2() []Finding {
	check, settings := d.Config.Provider.Kind, d.Config.Provider.Layer2
	options := layer2.Options{Interface: settings.Interface, IPs: d.Config.FloatingIPs, IsMember: d.isMember}
	if err := layer2.Check(options); err != nil {
		return []Finding{newProblemFromError(check, err, "compare with: \"ip -brief address\"")}
	}
	if err := layer2.CheckCarrier(settings.Interface); err != nil {
		fact, advice := remedy.Split(err)
		return []Finding{newWarning(check, advice, "%s", fact)} // No router can answer either.
	}
	found := []Finding{newOK(check, "interface %s can carry %v", settings.Interface, d.Config.FloatingIPs)}
	switch err := d.AsRoot.CannotKeep; {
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
	return layer2.CheckRouters(ctx, layer2.Options{Interface: settings.Interface, IPs: cfg.FloatingIPs})
}
