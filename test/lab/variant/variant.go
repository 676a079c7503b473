package variant

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Variant is a daemon that differs from the product.
type Variant struct {
	Name string
	// Breaks says in one sentence which rule is broken.
	Breaks string
	// Property names the property of the checker that must object; empty for a variant
	// that is expected to behave.
	Property string
	// Scene says how real processes cause the violation.
	Scene string
	Edits []Edit
	// Stepped gives the daemon a wall clock that StepClock steps.
	Stepped bool
	// Version is what the daemon calls itself.
	Version string
}

// Next is the product with another version number, for a rolling upgrade.
func Next() Variant {
	return Variant{
		Name:    "next",
		Breaks:  "nothing: members of two versions share a cluster",
		Scene:   "every daemon restarted as the other build, one after the other",
		Version: "v-next",
	}
}

// HungLoop is a daemon whose main loop hangs on request.
func HungLoop() Variant {
	return Variant{
		Name:   "hung-loop",
		Breaks: "The main loop hangs for ever.",
		Scene:  "Give the running daemon the priority 113.",
		Edits:  []Edit{{At: "step", Before: "if l.self.member.Priority == 113 { select {} }"}},
	}
}

// Build compiles cmd/buoy of the module at root with v's changes to the binary out, in
// the way of a release. The module itself is not touched.
func Build(ctx context.Context, v Variant, root, out string) error {
	dir, err := os.MkdirTemp("", "buoy-variant-")
	if err != nil {
		return fmt.Errorf("variant %s: %w", v.Name, err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	overlay, err := Apply(ctx, v, root, dir)
	if err != nil {
		return err
	}
	if out, err = filepath.Abs(out); err != nil { // go runs in root
		return fmt.Errorf("variant %s: %w", v.Name, err)
	}
	flags := "-s -w"
	if v.Version != "" {
		flags += " -X main.version=" + v.Version
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-overlay", overlay,
		"-trimpath", "-buildvcs=false", "-ldflags", flags, "-o", out, "./cmd/buoy")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if v.Stepped {
		cmd.Path = filepath.Join(dir, "go", "bin", "go")
		cmd.Env = append(cmd.Env, "GOROOT="+filepath.Join(dir, "go"), "GOTOOLCHAIN=local")
	}
	if said, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("variant %s: go build: %w\n%s", v.Name, err, bytes.TrimSpace(said))
	}
	return nil
}

// Apply writes changed copies of the files that v changes below dir, with the overlay.json
// that puts them in place of the originals, and returns the path of the latter. It builds
// nothing, and returns an error if an edit no longer fits the source.
func Apply(ctx context.Context, v Variant, root, dir string) (overlay string, err error) {
	fail := func(err error) (string, error) { return "", fmt.Errorf("variant %s: %w", v.Name, err) }
	if len(v.Edits) == 0 && !v.Stepped && v.Version == "" {
		return fail(errors.New("it changes nothing"))
	}
	// go runs elsewhere.
	if root, err = filepath.Abs(root); err != nil {
		return fail(err)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return fail(err)
	}
	changed, err := edit(root, v.Edits)
	if err != nil {
		return fail(err)
	}
	if v.Stepped {
		if err := addClock(ctx, root, filepath.Join(dir, "go"), changed); err != nil {
			return fail(err)
		}
	}
	if overlay, err = writeOverlay(dir, changed); err != nil {
		return fail(err)
	}
	return overlay, nil
}
