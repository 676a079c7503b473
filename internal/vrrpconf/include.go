package vrrpconf

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// expandInclude expands the files that match pattern, ordered by name. As in keepalived, it is not an error if no file
// matches.
func (s *source) expandInclude(at Position, pattern string, depth int) error {
	if depth >= maxDepth {
		return at.Errorf("include: found more than %d files that include one another", maxDepth)
	}
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(filepath.Dir(at.File), pattern)
	}
	patterns := expandBraces(pattern)
	if len(patterns) > maxAlternatives {
		return at.Errorf("include: found more than %d alternatives in braces", maxAlternatives)
	}
	var read []string
	for _, p := range patterns {
		paths, err := globVisible(p)
		if err != nil {
			return at.Errorf("include: %w", err)
		}
		s.IsPartial = s.IsPartial || isBehindClosedFolder(p)
		folders, _ := globVisible(filepath.Dir(p)) // The pattern is valid.
		for _, folder := range folders {
			s.noteTouched(folder)
		}
		for _, path := range paths {
			if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || slices.Contains(read, path) {
				continue
			}
			read = append(read, path)
			if err := s.expandFile(path, depth+1); err != nil {
				return err
			}
		}
	}
	if read == nil {
		s.MissingIncludes = append(s.MissingIncludes, at)
	}
	return nil
}

// globVisible returns the paths that match pattern as in glob(3), which keepalived uses: a wildcard does not match the
// dot at the beginning of a hidden file or folder.
func globVisible(pattern string) ([]string, error) {
	paths, err := filepath.Glob(pattern)
	return slices.DeleteFunc(paths, func(path string) bool { return matchesDotByWildcard(pattern, path) }), err
}

// matchesDotByWildcard reports whether a name in path begins with a dot, and its part of pattern with a wildcard.
func matchesDotByWildcard(pattern, path string) bool {
	pattern, path = filepath.Clean(pattern), filepath.Clean(path)
	for ; pattern != filepath.Dir(pattern); pattern, path = filepath.Dir(pattern), filepath.Dir(path) {
		if filepath.Base(path)[0] == '.' && strings.IndexAny(filepath.Base(pattern), "*?[") == 0 {
			return true
		}
	}
	return false
}

// isBehindClosedFolder reports whether pattern leads through a folder that this process may not read. Glob skips such folders silently.
func isBehindClosedFolder(pattern string) bool {
	parent := filepath.Dir(pattern)
	if parent == pattern {
		return false
	}
	access := uint32(unix.X_OK)
	if strings.ContainsAny(filepath.Base(pattern), "*?[") {
		access |= unix.R_OK
	}
	folders, _ := globVisible(parent) // The caller has checked the pattern.
	isClosed := func(folder string) bool {
		info, err := os.Stat(folder)
		return err == nil && info.IsDir() && unix.Faccessat(unix.AT_FDCWD, folder, access, unix.AT_EACCESS) != nil
	}
	return slices.ContainsFunc(folders, isClosed) || isBehindClosedFolder(parent)
}

var bracesPattern = regexp.MustCompile(`\{([^{}]*)\}`)

// expandBraces returns the patterns without braces that a pattern such as {a,b}.conf means. It stops after
// more than maxAlternatives, because each pair of braces multiplies their number.
func expandBraces(pattern string) (all []string) {
	at := bracesPattern.FindStringSubmatchIndex(pattern)
	if at == nil {
		return []string{pattern}
	}
	for text := range strings.SplitSeq(pattern[at[2]:at[3]], ",") {
		all = append(all, expandBraces(pattern[:at[0]]+text+pattern[at[1]:])...)
		if len(all) > maxAlternatives {
			break
		}
	}
	return all
}
