package command

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// Options configure a Provider. Claim, Instance and Timeout are required.
type Options struct {
	Claim    []string      // program and arguments, which may contain {ip} and {instance}
	Holder   []string      // like Claim; if empty, the provider cannot find out the holder
	Instance string        // this node's name, as Holder prints it
	Timeout  time.Duration // bounds one run of a program
	Logger   hclog.Logger  // if nil, nothing is logged
}

// Provider runs the programs. It is safe for concurrent use.
type Provider struct{ options Options }

var (
	_ assigner.Provider   = (*Provider)(nil)
	_ assigner.SelfTester = (*Provider)(nil)
	_ assigner.Local      = (*Provider)(nil)
)

// New returns a Provider. The error is a [*ProgramError] if a program is not trusted.
func New(o Options) (*Provider, error) {
	for _, argv := range [][]string{o.Claim, o.Holder} {
		if len(argv) == 0 {
			continue
		}
		if err := checkTrusted(argv[0]); err != nil {
			return nil, err
		}
	}
	o.Logger = cmp.Or(o.Logger, hclog.NewNullLogger())
	return &Provider{o}, nil
}

// Local marks the provider as one that acts on the machine that gets the address.
func (p *Provider) Local() {}

// Self returns the configured instance.
func (p *Provider) Self(context.Context) (string, error) { return p.options.Instance, nil }

// Holder runs the holder program. If no holder program is configured, the result is Unknown.
func (p *Provider) Holder(ctx context.Context, ip netip.Addr) (assigner.Holding, error) {
	if len(p.options.Holder) == 0 {
		return assigner.Holding{Unknown: true}, nil
	}
	out, err := p.runProgram(ctx, p.options.Holder, ip, nil)
	if err != nil {
		return assigner.Holding{}, err
	}
	name := strings.TrimSpace(out.Stdout)
	if len(strings.Fields(name)) > 1 || len(name) > 256 || oneline.Clean(name) != name {
		stdout, _ := out.Redact()
		return assigner.Holding{}, fmt.Errorf("%s printed %q: want one instance or nothing",
			p.options.Holder[0], shortenOutput(stdout))
	}
	return assigner.Holding{Instance: name}, nil
}

// claimedAction is the action that every claim returns if there is a holder program, so that the Claimer waits for the move.
// An exit status of 0 is no proof: keepalived's assign-ip exits with 0 even if the API has refused.
const claimedAction = "claimed"

// Claim runs the claim program.
func (p *Provider) Claim(ctx context.Context, ip netip.Addr, _ string, check func() error) (string, error) {
	if _, err := p.runProgram(ctx, p.options.Claim, ip, check); err != nil {
		return "", err
	}
	if len(p.options.Holder) == 0 {
		return "", nil
	}
	return claimedAction, nil
}

// Pending returns false: only the holder program can tell more.
func (p *Provider) Pending(context.Context, netip.Addr, string) (bool, error) { return false, nil }

// SelfTest checks that the claim program exists and may be run, and runs the holder program.
func (p *Provider) SelfTest(ctx context.Context, ip netip.Addr) error {
	if _, err := exec.LookPath(p.options.Claim[0]); err != nil {
		return assigner.Errorf(assigner.Own, "%s cannot be run: %w", p.options.Claim[0], err)
	}
	if err := checkTrusted(p.options.Claim[0]); err != nil {
		return &assigner.Error{Class: assigner.Own, Err: err}
	}
	_, err := p.Holder(ctx, ip)
	return err
}

// shortenOutput returns the beginning of what a program has printed. Escape sequences stay, so that %q shows what is wrong.
func shortenOutput(output string) string {
	return fmt.Sprintf("%.300s", strings.Join(strings.Fields(output), " "))
}
