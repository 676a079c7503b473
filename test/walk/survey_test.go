package walk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/survey"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/walk/host"
)

// This file gives package survey and the alerts the simulated network and cloud.

// newSurvey returns the survey of the daemon d, which starts now. provider is nil on a witness.
func (p process) newSurvey(d host.Daemon, provider assigner.Provider) survey.Survey {
	world := surroundings{p, provider}
	return survey.Survey{
		OwnView: d.Status, AskMember: world.askStatus, Adviser: world, StartedAt: time.Now(),
		Holders: survey.NewHolders(p.member.Name, p.ips, world),
	}
}

// readStatus returns what `buoy status` on the machine gets from its daemon.
func (m *machine) readStatus() view.Status {
	status := passAsJSON(m.survey.Status(m.t.Context()).Status)
	m.judgeColour(status)
	return status
}

// surroundings are the survey.World and the survey.Adviser of a process.
type surroundings struct {
	process  process
	provider assigner.Provider
}

// askStatus returns the own view of another member.
func (s surroundings) askStatus(ctx context.Context, id, address string) (view.Status, error) {
	peer, err := s.process.dial(ctx, id, address)
	if err != nil {
		return view.Status{}, err
	}
	return passAsJSON(peer.(host.Daemon).Status().Status), nil
}

func (s surroundings) FindInstance(ctx context.Context, ip netip.Addr) string {
	if s.provider == nil {
		return ""
	}
	holding, _ := s.provider.Holder(ctx, ip)
	return holding.Instance
}

func (s surroundings) AcceptsClients(ctx context.Context, ip netip.Addr, _ view.Member, loggedPorts []uint16) bool {
	p := s.process
	if !p.isBalancer() && !slices.Contains(loggedPorts, 80) { // The configuration of a witness lists no ports.
		return false
	}
	var err error
	p.locked(func() { err = publicNetwork{p.machine}.probe(ip) })
	if errors.Is(err, context.DeadlineExceeded) {
		<-ctx.Done()
	}
	return err == nil
}

// HasNetwork reports whether the machine gets a connection to the cloud's API. A machine that does not use the API
// needs only a link, and always has its private one.
func (s surroundings) HasNetwork(ctx context.Context) bool {
	p := s.process
	var isConnected, failsAtOnce bool
	p.locked(func() {
		isConnected = p.provider == layer2 || !p.isBalancer() || (p.canSend() && !p.apiGone && !p.noResolver)
		failsAtOnce = p.public == noRoute
	})
	if !isConnected && !failsAtOnce {
		<-ctx.Done()
	}
	return isConnected
}

// AddFirewall adds nothing, because a simulated machine has no program that manages its firewall.
func (surroundings) AddFirewall(*diagnosis.Facts) {}

func (surroundings) AddRescueCommands(own *diagnosis.Facts, _ bool) {
	recovery := []string{"sudo systemctl stop buoy", "sudo -u buoy buoy recover", "sudo systemctl start buoy"}
	own.Recovery = remedy.Advice{Text: strings.Join(recovery, "\n"), Commands: recovery}
	own.AssignCommand = "sudo buoy assign"
}

func (surroundings) LacksHolderProgram(*diagnosis.Facts) bool { return false }

// alertCluster is the notify.Cluster of one daemon.
type alertCluster struct {
	survey.Watch
	process process
}

// View returns the node's own view.
func (c *alertCluster) View() view.Diagnosis { return c.OwnView().Diagnosis }

// WatchStatus takes a look at the verdict, and judges its colour.
func (c *alertCluster) WatchStatus(ctx context.Context) view.Diagnosis {
	status := c.Watch.WatchStatus(ctx)
	c.process.judgeColour(status.Status)
	return status
}

// AskMember passes request to the alerts of another member, over the private network.
func (c *alertCluster) AskMember(
	ctx context.Context, member view.Member, request notify.Request,
) (answer notify.Answer, err error) {
	own := c.OwnView()
	known, isMember := own.Member(member.ID)
	if !isMember {
		return answer, fmt.Errorf("%s is not in this node's log yet", member.ID)
	}
	if _, err := c.process.dial(ctx, own.OfMember(known.ID).RaftID, known.Address); err != nil {
		return answer, err
	}
	var alerts *notify.Alerts
	c.process.locked(func() {
		for _, m := range c.process.machines {
			if m.member.Address == known.Address {
				alerts = m.alerts
			}
		}
	})
	if alerts == nil {
		return answer, fmt.Errorf("%s does not know this request", member.ID)
	}
	answer, err = alerts.Answer(passAsJSON(request))
	return passAsJSON(answer), err
}

// passAsJSON returns what the network leaves of value.
func passAsJSON[T any](value T) (received T) {
	encoded, err := json.Marshal(value)
	if err = errors.Join(err, json.Unmarshal(encoded, &received)); err != nil {
		panic(err)
	}
	return received
}
