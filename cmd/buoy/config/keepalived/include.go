package keepalived

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// expandInclude expands the files that match pattern, ordered by name. As in keepalived, it is not an error if no file
// matches.
func (s *source) expandInclude(at position, pattern string, depth int) error {
	if depth >= maxDepth {
		return at.errorf("include: found more than %d files that include one another", maxDepth)
	}
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(filepath.Dir(at.file), pattern)
	}
	patterns := expandBraces(pattern)
	if len(patterns) > maxAlternatives {
		return at.errorf("include: found more than %d alternatives in braces", maxAlternatives)
	}
	var read []string
	for _, p := range patterns {
		paths, err := filepath.Glob(p)
		if err != nil {
			return at.errorf("include: %w", err)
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
		s.missingIncludes = append(s.missingIncludes, at)
	}
	return nil
}

var bracesPattern = regexp.MustCompile(`\{([^{}]*)\}`)

// expandBraces returns the patterns without braces that a pattern such as {a,b}.conf means. It stops after
// more than maxAlternatives, because each pair of braces multiplies their number.
func expandBraces(pattern string) (all []string) {
	at := bracesPattern.FindStringSubmatchIndex(pattern)
	if at == nil {
		return []string{pattern}
	}
	for _, text := range strings.Split(pattern[at[2]:at[3]], ",") {
		all = append(all, expandBraces(pattern[:at[0]]+text+pattern[at[1]:])...)
		if len(all) > maxAlternatives {
			break
		}
	}
	return all
}
