package program

import (
	"os"
	"path/filepath"
	"testing"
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
