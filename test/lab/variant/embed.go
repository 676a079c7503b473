package variant

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/buoy-lb/buoy/test/releases"
)

const importPrefix = "github.com/buoy-lb/buoy/"

// Embedding says how packages of the previous release become a part of this module, so that one program can run both releases.
// All folders are relative to the module.
type Embedding struct {
	// Below is the folder that gets the copies.
	Below string
	// Theirs are the folders that are copied from the previous release, with all that is below them.
	Theirs []string
	// Ours is a package of this release that is copied too. The copy imports Theirs.
	Ours string
	// Add has more files by their names. Such a file may replace a copy.
	Add map[string]string
}

// OverlayPrevious writes the files of e below dir, and returns the path of an overlay.json that adds them to the module at root.
func OverlayPrevious(ctx context.Context, root, dir string, e Embedding) (overlay string, err error) {
	if root, err = filepath.Abs(root); err != nil {
		return "", err
	}
	sources, err := readPrevious(ctx, root, e.Theirs)
	if err != nil {
		return "", err
	}
	ours, _ := filepath.Glob(filepath.Join(root, e.Ours, "*.go")) // The pattern is valid.
	for _, file := range ours {
		if sources[filepath.Join(e.Ours, filepath.Base(file))], err = os.ReadFile(file); err != nil {
			return "", err
		}
	}
	files := map[string][]byte{}
	for name, text := range sources {
		for _, folder := range e.Theirs {
			text = bytes.ReplaceAll(text, []byte(`"`+importPrefix+folder), []byte(`"`+importPrefix+e.Below+"/"+folder))
		}
		files[filepath.Join(root, e.Below, name)] = text
	}
	for name, text := range e.Add {
		files[filepath.Join(root, name)] = []byte(text)
	}
	return writeOverlay(dir, files)
}

// readPrevious returns the Go files of the previous release that are below these folders, without its tests.
func readPrevious(ctx context.Context, root string, folders []string) (map[string][]byte, error) {
	archive, err := releases.Archive(ctx, root, releases.Newest, folders...)
	if err != nil {
		return nil, err
	}
	files, r := map[string][]byte{}, tar.NewReader(bytes.NewReader(archive))
	for {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err == nil && strings.HasSuffix(header.Name, ".go") && !strings.HasSuffix(header.Name, "_test.go") {
			files[header.Name], err = io.ReadAll(r)
		}
		if err != nil {
			return nil, err
		}
	}
}

// writeOverlay writes files, which are given by the paths that they replace, below dir. It returns the path of their overlay.json.
func writeOverlay(dir string, files map[string][]byte) (overlay string, err error) {
	replace := map[string]string{}
	for original, text := range files {
		replacement := filepath.Join(dir, fmt.Sprintf("%d-%s", len(replace), filepath.Base(original)))
		if err := os.WriteFile(replacement, text, 0o600); err != nil {
			return "", err
		}
		replace[original] = replacement
	}
	data, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, data, 0o600)
}
