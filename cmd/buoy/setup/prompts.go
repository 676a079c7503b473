package setup

import (
	"context"
	"strconv"
	"strings"
)

// promptForChoice returns the index of the line that the operator chooses. If there is only one line, it does not prompt.
func (s *Setup) promptForChoice(ctx context.Context, question string, lines []string, flag string) (int, error) {
	if len(lines) == 1 {
		return 0, nil
	}
	s.printText("%s", question)
	for i, line := range lines {
		s.printText("  %d: %s", i+1, line)
	}
	for {
		answer, err := s.Terminal.Line(ctx, "[1] ", flag)
		if err != nil {
			return 0, err
		}
		if answer == "" {
			return 0, nil
		}
		if n, err := strconv.Atoi(answer); err == nil && n >= 1 && n <= len(lines) {
			return n - 1, nil
		}
		for i, line := range lines {
			if address, _, _ := strings.Cut(line, ","); address == answer {
				return i, nil
			}
		}
		s.printText("Please type a number from 1 to %d, or an address.", len(lines))
	}
}

// confirmOrStop prompts whether to continue, unless --yes or --print is given. yes is the default answer. If the operator
// declines, it returns errNothingChanged.
func (s *Setup) confirmOrStop(ctx context.Context, question string, yes bool) error {
	if s.Yes || s.Print {
		return nil
	}
	ok, err := s.Terminal.Confirm(ctx, question, yes, "--yes")
	if err == nil && !ok {
		err = errNothingChanged
	}
	return err
}
