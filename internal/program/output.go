package program

import (
	"strings"
	"sync"

	"github.com/buoy-lb/buoy/internal/redact"
)

// maxOutput is how many bytes are kept of each output of a program.
const maxOutput = 4 << 10

// Output holds the first 4 KiB of each output of a program, as it was printed. That is only for parsing, because it may
// contain secrets. Whatever is logged, stored, sent or shown comes from [Output.Redact].
type Output struct {
	Stdout, Stderr string

	// The limit has split the last word of that output.
	splitsStdout, splitsStderr bool
}

// Redact returns both outputs without secrets. It drops a word that the limit has split, because a part of a secret
// cannot be recognised.
func (o Output) Redact() (stdout, stderr string) {
	stdout, stderr = o.Stdout, o.Stderr
	if o.splitsStdout {
		stdout = strings.TrimRightFunc(stdout, isInWord)
	}
	if o.splitsStderr {
		stderr = strings.TrimRightFunc(stderr, isInWord)
	}
	both := redact.Texts(stdout, stderr)
	return both[0], both[1]
}

func isInWord(r rune) bool { return r > ' ' }

// Output returns what the program has printed.
func (p *Process) Output() (o Output) {
	o.Stdout, o.splitsStdout = p.stdout.read()
	o.Stderr, o.splitsStderr = p.stderr.read()
	return o
}

// cappedBuffer is a writer that keeps the first maxOutput bytes and discards the rest, so that the program does not
// block.
type cappedBuffer struct {
	mu  sync.Mutex // after WaitDelay os/exec no longer waits for the copying goroutine
	buf []byte     // has room for one more byte, which shows whether the limit splits a word
}

// Write stores b as far as there is room. It never fails.
func (c *cappedBuffer) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.buf = append(c.buf, b[:min(len(b), maxOutput+1-len(c.buf))]...)
	return len(b), nil
}

// read returns the kept bytes, and whether their last word goes on beyond the limit.
func (c *cappedBuffer) read() (text string, splitsWord bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.buf) <= maxOutput {
		return string(c.buf), false
	}
	return string(c.buf[:maxOutput]), isInWord(rune(c.buf[maxOutput]))
}
