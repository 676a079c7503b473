package docs

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

var update = flag.Bool("update", false, "write what the commands print into the pages")

const (
	// pageBound is for a whole page on a busy machine.
	pageBound = 3 * time.Minute
	// lookBound is how long a command that only looks is repeated.
	lookBound = 30 * time.Second
	// updateBound is the same where the page may be wrong.
	updateBound = 3 * time.Second
	lookPause   = 200 * time.Millisecond
)

var (
	consoleBlock = regexp.MustCompile("(?ms)^(?:```|<!-- )console\n(.*?)^(?:```|-->)$")
	prompt       = regexp.MustCompile(`^(lb\d)?\$ (.+)`)
	// looks are the commands that change nothing.
	looks = regexp.MustCompile(`^(sudo )?(buoy (status|leader|history|doctor|check)|curl)\b`)
)

// step is a command of a page and what the page shows below it.
type step struct {
	node, command string
	hidden        bool
	want          string
	from, to      int // where want is in the page
	got           string
	wrong         bool // want is not what was printed
}

// steps cuts a page's console blocks into commands.
func steps(page string) (all []step) {
	for _, block := range consoleBlock.FindAllStringSubmatchIndex(page, -1) {
		at := block[2]
		hidden := strings.HasPrefix(page[block[0]:], "<!--")
		for line := range strings.Lines(page[block[2]:block[3]]) {
			at += len(line)
			if typed := prompt.FindStringSubmatch(line); typed != nil {
				all = append(all, step{node: typed[1], command: typed[2], hidden: hidden, from: at, to: at})
			} else if len(all) > 0 {
				last := &all[len(all)-1]
				last.want, last.to = last.want+line, at
			}
		}
	}
	return all
}

// pages are the README and the guides.
func pages(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob("*.md")
	if err != nil {
		t.Fatal(err)
	}
	return append([]string{"../README.md"}, found...)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// play types the command, and again if it only looks, until the page is right.
func (p *step) play(ctx context.Context, s *site) (err error) {
	bound := lookBound
	if *update && !p.hidden {
		bound = updateBound
	}
	for deadline := time.Now().Add(bound); ; time.Sleep(lookPause) {
		p.got, err = s.run(ctx, p.node, p.command)
		if (p.hidden && err == nil) || (!p.hidden && same(p.want, p.got)) {
			return nil
		}
		if !looks.MatchString(p.command) || time.Now().After(deadline) {
			break
		}
	}
	switch {
	case p.hidden:
		return fmt.Errorf("%s$ %s: %w\n%s", p.node, p.command, err, p.got)
	case *update:
		p.wrong = true
		return nil
	}
	return fmt.Errorf("%s$ %s\nprints\n%s\nand the page shows\n%s\nIf what it prints is right: BUOY_TESTS=gate go test ./test/docs -run TestE2EConsole -update", p.node, p.command, p.got, p.want)
}

// varying is what differs from run to run.
var varying = []struct {
	pattern *regexp.Regexp
	name    string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d)?(\.\d+)?(Z|[+-]\d\d:\d\d)?|\b\d\d:\d\d(:\d\d)?\b|\d{8}-\d{6}\.\d+`), "TIME"},
	{regexp.MustCompile(`\b(\d+(\.\d+)? ?(h|m|s|ms|µs))+\b`), "DURATION"},
	{regexp.MustCompile(`(term"?:?|process) \d+`), "$1 N"},
	{regexp.MustCompile(`[\d.]+ GiB`), "SIZE"},
	{regexp.MustCompile(`(?m)^.*waiting for the last examinations\n`), ""}, // only on a slow machine
	{regexp.MustCompile(`  +`), "  "},                                      // columns
}

// omitted is the line that stands for any number of others.
const omitted = "[…]\n"

// same compares what a page shows with what was printed.
func same(want, got string) bool {
	for _, v := range varying {
		want, got = v.pattern.ReplaceAllString(want, v.name), v.pattern.ReplaceAllString(got, v.name)
	}
	parts := strings.Split(want, omitted)
	if len(parts) == 1 {
		return want == got
	}
	last := parts[len(parts)-1]
	if !strings.HasPrefix(got, parts[0]) || !strings.HasSuffix(got, last) {
		return false
	}
	for _, part := range parts {
		_, after, found := strings.Cut(got, part)
		if !found {
			return false
		}
		got = after
	}
	return true
}

func TestSame(t *testing.T) {
	for _, c := range []struct {
		want, got string
		same      bool
	}{
		{"lb1\n", "lb1\n", true},
		{"lb1\n", "lb2\n", false},
		{"verified 1s ago, since 2026-11-26 15:31:59\n", "verified 12s ago, since 2026-12-01 01:02:03\n", true},
		{"detect 0 ms, total 1m2.5s, priority 100\n", "detect 376.8 ms, total 3s, priority 100\n", true},
		{"priority 100\n", "priority 110\n", false},
		{"lb1  MASTER  ok\n", "lb1    MASTER      ok\n", true},
		{"a\n[…]\nc\n", "a\nb\nb\nc\n", true},
		{"a\n[…]\nc\n", "a\nb\n", false},
		{"a\n[…]\n", "b\na\n", false},
		{"[…]\nc\n", "a\nc\n", true},
	} {
		if same(c.want, c.got) != c.same {
			t.Errorf("%q and %q: same is %v", c.want, c.got, !c.same)
		}
	}
}

// TestE2EConsole types the console blocks of every page and compares.
func TestE2EConsole(t *testing.T) {
	testutil.Slow(t)
	// With the race detector, the daemons of all pages overload a slow machine, and a handshake outlasts the timeout of
	// a join. The stories in package test look for races in the daemon.
	binary := testutil.Buoy(t)
	for _, path := range pages(t) {
		page := read(t, path)
		if len(steps(page)) == 0 {
			continue
		}
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			all, err := typeAll(t, binary, page)
			if err != nil {
				// A starved machine may elect a leader for no reason, which the page would have to show.
				t.Logf("once more, with new nodes: %v", err)
				all, err = typeAll(t, binary, page)
			}
			if err != nil {
				t.Fatal(err)
			}
			if slices.ContainsFunc(all, func(p step) bool { return p.wrong }) {
				write(t, path, page, all)
			}
		})
	}
}

// typeAll types a page's commands at nodes of its own, up to the first that fails.
func typeAll(t *testing.T, binary, page string) ([]step, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), pageBound)
	defer cancel()
	all := steps(page)
	s := newSite(ctx, t, binary, !slices.ContainsFunc(all, func(p step) bool { return strings.HasSuffix(p.command, "buoy init") }))
	defer s.Close()
	for i := range all {
		if err := all[i].play(ctx, s); err != nil {
			return all, err
		}
	}
	return all, nil
}

// write puts the outputs into the page: all of them, so that their times agree.
func write(t *testing.T, path, page string, all []step) {
	t.Helper()
	var b strings.Builder
	at := 0
	for _, p := range all {
		if p.hidden || (!p.wrong && strings.Contains(p.want, omitted)) {
			continue
		}
		b.WriteString(page[at:p.from] + p.got)
		at = p.to
	}
	b.WriteString(page[at:])
	if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
