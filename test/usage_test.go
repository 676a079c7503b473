package test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
)

// usage is what a process has used: see proc(5).
type usage struct {
	cpu  time.Duration
	peak int // the most memory that it has had, in bytes
}

// clockTick is USER_HZ, which Linux fixes for all that user programs see.
const clockTick = 10 * time.Millisecond

func (s *story) usageOf(p *sandbox.Process) usage {
	field := func(file, pattern string) int {
		text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(p.PID()), file))
		s.must(err)
		m := regexp.MustCompile(pattern).FindSubmatch(text)
		if m == nil {
			s.Fatalf("no %s in %s", pattern, text)
		}
		value, err := strconv.Atoi(string(m[1]))
		s.must(err)
		return value
	}
	const cpuFields = `\) \S(?: \S+){10} ` // utime and stime are the 14th and 15th
	return usage{
		cpu:  time.Duration(field("stat", cpuFields+`(\d+)`)+field("stat", cpuFields+`\d+ (\d+)`)) * clockTick,
		peak: 1024 * field("status", `VmHWM:\s+(\d+) kB`),
	}
}
