//go:build full

package program

import (
	"os"
	"strings"
	"testing"
)

func TestProgramsAreNotProtectedFromTheOOMKiller(t *testing.T) {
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
