// Package remedy attaches to an error what the operator should do about it, and separates the two again for display.
package remedy

import (
	"errors"
	"strings"
)

// errorWithRemedy is an error together with what to do about it.
type errorWithRemedy struct {
	error
	remedy Advice
}

func (e *errorWithRemedy) Error() string { return e.error.Error() + "; " + e.remedy.Text }

func (e *errorWithRemedy) Unwrap() error { return e.error }

// Add wraps err with a remedy, which is formatted as by Advise. The text of the result is "error; remedy".
func Add(err error, remedy string, args ...any) error {
	return &errorWithRemedy{err, Advise(remedy, args...)}
}

// Split returns the text of err without its remedy, and the remedy. The remedy is "" if err has none.
func Split(err error) (fact, remedy string) {
	fact, advice := SplitAdvice(err)
	return fact, advice.Text
}

// SplitAdvice is Split for a caller that also needs the remedy's commands.
func SplitAdvice(err error) (fact string, advice Advice) {
	e, ok := errors.AsType[*errorWithRemedy](err)
	if !ok {
		return err.Error(), Advice{}
	}
	return strings.ReplaceAll(err.Error(), e.Error(), e.error.Error()), e.remedy // Joined errors may repeat it.
}
