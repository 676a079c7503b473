package lab

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/lab/report"
)

const (
	// costWarmUp is how long a world rests before its cost is measured, at most.
	costWarmUp = 10 * time.Second
	// clientsPerSecond is the traffic in the rows with clients.
	clientsPerSecond = 10
)

// measureCosts measures what each contestant costs: buoy with and without the bridge, and keepalived with and without the script
// that asks the monitor URL.
func (c *contest) measureCosts(ctx context.Context) error {
	c.lab.printLine("\n%-44s %7s %7s %10s %13s", "COSTS", "HOLDER", "STANDBY", "OWN MEMORY", "PROGRAM FILES")
	for _, one := range c.contestants {
		setups := []contestant{one}
		switch one.system {
		case Buoy{}:
			setups = append(setups, contestant{system: Bridged{}, name: one.name + " with the bridge"})
		case Tuned:
			setups = append(setups, contestant{system: Tuned.withMonitor(), name: one.name + " with the script"})
		}
		for _, setup := range setups {
			if err := c.measureSetup(ctx, setup); err != nil {
				return fmt.Errorf("%s: %w", setup.name, err)
			}
		}
	}
	return nil
}

// measureSetup adds a row without clients. buoy also gets a row with clients, because unlike keepalived it watches their traffic.
func (c *contest) measureSetup(ctx context.Context, setup contestant) error {
	w, err := c.startWorld(ctx, setup.system)
	if err != nil {
		return err
	}
	defer w.Close()
	w.Client.process.Kill()
	if err := c.addCost(ctx, w, setup.name, costWarmUp); err != nil {
		return err
	}
	if _, isKeepalived := setup.system.(Keepalived); isKeepalived {
		return nil
	}
	if err := w.Client.Start(time.Second / clientsPerSecond); err != nil {
		return err
	}
	if err := w.Client.awaitServed(ctx); err != nil {
		return err
	}
	// The daemons are warm by now, and only have to notice the clients.
	return c.addCost(ctx, w, fmt.Sprintf("%s, %d clients a second", setup.name, clientsPerSecond), 2*time.Second)
}

// addCost waits for warmUp, and then measures one row.
func (c *contest) addCost(ctx context.Context, w *World, name string, warmUp time.Duration) error {
	if err := pause(ctx, min(c.bench.Quiet, warmUp)); err != nil {
		return err
	}
	cost, err := w.measureCost(ctx, c.bench.Quiet)
	if err != nil {
		return err
	}
	cost.System = name
	c.lab.printLine("%-44s %5.2f %% %5.2f %% %7.1f MB %10.1f MB", name, cost.HolderPercent, cost.StandbyPercent, cost.HolderMB, cost.HolderFilesMB)
	c.results.Costs = append(c.results.Costs, cost)
	return nil
}

// measureCost returns what the daemons and bridges use during d.
func (w *World) measureCost(ctx context.Context, d time.Duration) (report.Cost, error) {
	before := map[*Balancer]time.Duration{}
	for _, b := range w.Balancers {
		before[b] = b.ReadProcessorTime()
	}
	if err := pause(ctx, d); err != nil {
		return report.Cost{}, err
	}
	cost, holder := report.Cost{Seconds: d.Seconds()}, w.Holder()
	for _, b := range w.Balancers {
		percent := 100 * (b.ReadProcessorTime() - before[b]).Seconds() / d.Seconds()
		if b == holder {
			cost.HolderPercent = percent
		} else {
			cost.StandbyPercent += percent / float64(len(w.Balancers)-1)
		}
	}
	used, err := measureMemory(holder.listProcesses())
	cost.HolderMB, cost.HolderFilesMB = float64(used.own)/1e6, float64(used.files)/1e6
	return cost, err
}

// ReadProcessorTime returns how long the daemon and the bridge have run, including their scripts.
func (b *Balancer) ReadProcessorTime() (used time.Duration) {
	const tick = 10 * time.Millisecond
	for _, p := range b.listProcesses() {
		used += p.ProcessorTime() + time.Duration(readStat(p, statChildrenUser)+readStat(p, statChildrenSystem))*tick
	}
	return used
}

// listProcesses returns the processes in the daemon's and the bridge's process groups.
func (b *Balancer) listProcesses() []proc.Process {
	return slices.DeleteFunc(proc.All(), func(p proc.Process) bool {
		group := readStat(p, statGroup)
		return !slices.ContainsFunc([]*sandbox.Process{b.Daemon, b.Bridge}, func(own *sandbox.Process) bool {
			return own.Running() && own.PID() == group
		})
	})
}

// These are places in /proc/PID/stat after the name. The times of the children that have ended are in ticks.
const statGroup, statChildrenUser, statChildrenSystem = 2, 13, 14

// readStat returns a number from /proc/PID/stat, or 0 if the process has ended.
func readStat(p proc.Process, place int) int {
	_, stat, _ := strings.Cut(p.Read("stat"), ") ")
	fields := strings.Fields(stat)
	if len(fields) <= place {
		return 0
	}
	n, _ := strconv.Atoi(fields[place])
	return n
}
