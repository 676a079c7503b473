package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// minTrialsForP95 is the number of trials from which the p95 differs from the longest time.
const minTrialsForP95 = 20

// Summary is what remains of a list of times. Without values all of it is 0.
type Summary struct {
	N             int
	P50, P95, Max float64
	// Low and High bound the true median with a confidence of 95 %. HasInterval is false if there are too few values for that.
	Low, High   float64
	HasInterval bool
}

// Summarise takes percentiles by nearest rank: of n values in order, the one at place ceil(p × n), counted from 1. So each is a
// value that occurred. A value may be +Inf, for what never came.
func Summarise(values []float64) Summary {
	n := len(values)
	if n == 0 {
		return Summary{}
	}
	v := slices.Sorted(slices.Values(values))
	rank := func(percent int) float64 { return v[(n*percent+99)/100-1] }
	s := Summary{N: n, P50: rank(50), P95: rank(95), Max: v[n-1]}
	if k := findIntervalRank(n); k > 0 {
		s.Low, s.High, s.HasInterval = v[k-1], v[n-k], true
	}
	return s
}

// findIntervalRank returns the highest k for which the true median lies between the k-th smallest and the k-th greatest of n
// values with a probability of 95 % or more, or 0. The number of values below the median is binomial, whatever their distribution.
func findIntervalRank(n int) int {
	logFactorial := func(x int) float64 {
		v, _ := math.Lgamma(float64(x + 1))
		return v
	}
	tail := 0.0
	for k := 0; ; k++ {
		tail += math.Exp(logFactorial(n) - logFactorial(k) - logFactorial(n-k) - float64(n)*math.Ln2)
		if tail > 0.025 {
			return k
		}
	}
}

// spread is what the trials of a cell say about one of their times. Those that never
// came count as +Inf in the Summary: without them, a system that fails would look better.
type spread struct {
	Summary
	never int
	bound float64 // the shortest wait among those that never came
}

func asked(t Trial) *float64  { return t.Asked }
func outage(t Trial) *float64 { return t.Outage }

func measure(trials []Trial, time func(Trial) *float64) spread {
	s := spread{bound: math.Inf(1)}
	var values []float64
	for _, t := range trials {
		if v := time(t); v != nil {
			values = append(values, *v)
			continue
		}
		values = append(values, math.Inf(1))
		s.never++
		s.bound = min(s.bound, t.BoundMS)
	}
	s.Summary = Summarise(values)
	return s
}

// bounded says "never (> 8 s)": what is known of a time that never came is the wait.
func (s spread) bounded() string {
	if s.bound <= 0 || math.IsInf(s.bound, 1) {
		return "never"
	}
	return "never (> " + seconds(s.bound) + ")"
}

// failures says "3 of 10 never".
func (s spread) failures() string { return fmt.Sprintf("%d of %d never", s.never, s.N) }

// ms writes a time in milliseconds with about three digits and its unit.
func ms(v float64) string {
	switch a := math.Abs(v); {
	case math.IsInf(v, 0):
		return "never"
	case a < 0.05:
		return "0 ms"
	case a < 9.95:
		return fmt.Sprintf("%.1f ms", v)
	case a < 999.5:
		return fmt.Sprintf("%.0f ms", v)
	case a < 9995:
		return fmt.Sprintf("%.2f s", v/1000)
	case a < 99950:
		return fmt.Sprintf("%.1f s", v/1000)
	default:
		return fmt.Sprintf("%.0f s", v/1000)
	}
}

// seconds writes a round time without the zeros: 8 s, 0.3 s, 1.5 s.
func seconds(v float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.3f", v/1000), "0"), ".") + " s"
}

// formatTwo writes two times with a separator, and the unit once if both have the same.
func formatTwo(a float64, separator string, b float64) string {
	first, unit, _ := strings.Cut(ms(a), " ")
	second := ms(b)
	if unit != "" && !strings.HasSuffix(second, " "+unit) {
		first += " " + unit
	}
	return first + separator + second
}

// pair writes the p50 and the longest time.
func pair(s Summary) string { return formatTwo(s.P50, " / ", s.Max) }
