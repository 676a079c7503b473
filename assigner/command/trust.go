package command

import (
	"fmt"
	"os/exec"

	"github.com/buoy-lb/buoy/internal/program"
)

// ProgramError is a program that is not run because another user could replace it.
type ProgramError struct{ Err error }

// Error returns the cause and the remedy.
func (e *ProgramError) Error() string { return fmt.Sprintf("a command of the provider: %v", e.Err) }

// Unwrap returns the cause.
func (e *ProgramError) Unwrap() error { return e.Err }

// checkTrusted returns a [*ProgramError] if [program.Check] refuses the program. It returns nil for a program that cannot be
// started: the attempt to start it reports that.
func checkTrusted(path string) error {
	if _, err := exec.LookPath(path); err != nil {
		return nil
	}
	if err := program.Check(path); err != nil {
		return &ProgramError{err}
	}
	return nil
}
