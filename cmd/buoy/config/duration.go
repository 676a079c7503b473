package config

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"
)

// ParseDuration is like time.ParseDuration, but also accepts days of 24 hours, as in 1d or 1d12h.
func ParseDuration(text string) (time.Duration, error) {
	days, rest, found := strings.Cut(text, "d")
	if !found {
		return time.ParseDuration(text)
	}
	hours, err := time.ParseDuration(days + "h")
	more, restErr := time.ParseDuration(cmp.Or(rest, "0"))
	total := 24*hours + more
	isNumber := strings.Trim(days, "0123456789.") == ""
	if err != nil || restErr != nil || !isNumber || more < 0 || hours > math.MaxInt64/24 || total < more {
		return 0, fmt.Errorf("%q is not a duration", text)
	}
	return total, nil
}
