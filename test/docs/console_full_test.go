//go:build full

package docs

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EConsole types the console blocks of every page and compares.
func TestE2EConsole(t *testing.T) {
	binary := testutil.RaceBuoy(t)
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
