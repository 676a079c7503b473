package command

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/program"
)

// exitTempFail is EX_TEMPFAIL of sysexits.h.
const exitTempFail = 75

// runProgram runs a program and returns what it has printed. Unless check is nil, it is called right before the start.
func (p *Provider) runProgram(
	ctx context.Context, argv []string, ip netip.Addr, check func() error,
) (out program.Output, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.options.Timeout, fmt.Errorf("not finished within %v", p.options.Timeout))
	defer cancel()
	if err := checkTrusted(argv[0]); err != nil {
		return out, &assigner.Error{Class: assigner.Own, Op: "start " + argv[0], Err: err}
	}
	if check != nil {
		if err := check(); err != nil {
			return out, &assigner.Error{Class: assigner.NoRight, Op: "start " + argv[0], Err: err}
		}
	}
	fill := strings.NewReplacer("{ip}", ip.String(), "{instance}", p.options.Instance)
	command := argv[:1:1]
	for _, argument := range argv[1:] {
		command = append(command, fill.Replace(argument))
	}
	out, err = program.Run(ctx, command, nil)
	switch {
	case err == nil:
		return out, nil
	case errors.Is(err, program.ErrNotStarted):
		return out, assigner.Errorf(assigner.Own, "%s %w", argv[0], err)
	}
	stdout, stderr := out.Redact()
	p.options.Logger.Warn("program failed", "program", argv[0], "ip", ip, "error", err,
		"stdout", oneline.Of(stdout), "stderr", oneline.Of(stderr))
	return out, classifyFailure(ctx, argv[0], err, oneline.Of(stderr+"\n"+stdout))
}

// classifyFailure returns the error for a program that has failed or was stopped. The class is Shared if the program was
// stopped or has exited with exitTempFail, and otherwise Own.
func classifyFailure(ctx context.Context, program string, err error, output string) error {
	class := assigner.Own
	var exit *exec.ExitError
	switch cause := context.Cause(ctx); {
	case cause != nil:
		class = assigner.Shared
		err = fmt.Errorf("stopped: %w", cause)
	case errors.As(err, &exit) && exit.ExitCode() == exitTempFail:
		class = assigner.Shared
	}
	if output != "" {
		err = fmt.Errorf("%w; it said: %s", err, output)
	}
	return &assigner.Error{Class: class, Op: program, Err: err}
}
