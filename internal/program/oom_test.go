package program

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

func TestUnprotect(t *testing.T) {
	file := filepath.Join(t.TempDir(), "oom_score_adj")
	for before, after := range map[string]string{"-500\n": "0\n", "0\n": "0\n", "300\n": "300\n"} {
		if err := os.WriteFile(file, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		resetOOMScore(file)
		if got, err := os.ReadFile(file); err != nil || string(got) != after {
			t.Errorf("%q became %q, %v; want %q", before, got, err, after)
		}
	}
}

func TestProgramsAreNotProtectedFromTheOOMKiller(t *testing.T) {
	testutil.Slow(t)
	const own = "/proc/self/oom_score_adj"
	before, err := os.ReadFile(own)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(own, []byte("-500"), 0); err != nil {
		t.Skipf("this process may not protect itself, as systemd protects the daemon: %v", err)
	}
	defer func() { _ = os.WriteFile(own, before, 0) }()
	// The program waits for the change, which follows right after its start.
	out, err := Run(t.Context(), []string{"/bin/sh", "-c", "while grep -q - /proc/$$/oom_score_adj; do :; done; cat /proc/$$/oom_score_adj"}, nil)
	if err != nil || strings.TrimSpace(out.Stdout) != "0" {
		t.Errorf("the program's oom_score_adj is %q, %v; want 0", out.Stdout, err)
	}
}
