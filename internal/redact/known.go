package redact

import (
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// minLength is the length from which a value is unlikely to occur in a text by chance.
	minLength = 8
	// minWordLength is the length from which a shorter secret is removed where it stands as a word of its own.
	minWordLength = 4
)

// remembered holds the secrets that this process has read, each with the time when it may be forgotten, or the zero
// time. It belongs to the whole process, like the environment: any program that buoy starts can read the same files.
var remembered = struct {
	sync.Mutex
	until map[string]time.Time
}{until: map[string]time.Time{}}

// Remember makes Text remove the secrets from now on. Code that reads a secret calls it. A secret that has been
// replaced stays known, because it may still be valid.
func Remember(secrets ...string) { RememberUntil(time.Time{}, secrets...) }

// RememberUntil is like Remember for secrets that are renewed all the time. They are forgotten after the given time, so
// that their number stays small.
func RememberUntil(until time.Time, secrets ...string) {
	remembered.Lock()
	defer remembered.Unlock()
	maps.DeleteFunc(remembered.until, func(_ string, t time.Time) bool { return !t.IsZero() && time.Since(t) > 0 })
	for _, secret := range secrets {
		for _, spelling := range listSpellings(secret, minWordLength) {
			remembered.until[spelling] = until
		}
	}
}

// plainWordPattern matches an ordinary word, such as "services" or "/production".
var plainWordPattern = regexp.MustCompile(`^/?[a-z]{1,13}$`)

// RememberLikely is like Remember for values that may be secret, such as the parts of a webhook's URL. It skips short
// values and ordinary words.
func RememberLikely(values ...string) {
	for _, value := range values {
		if len(value) >= minLength && !plainWordPattern.MatchString(value) {
			Remember(value)
		}
	}
}

// RememberLabelled is like Remember for the secrets that have a label in text, such as the arguments of a program.
func RememberLabelled(text string) {
	for _, value := range newMarkedText(text).markLabelled() {
		if len(value) >= minLength {
			Remember(value)
		}
	}
}

func listRemembered() []string {
	remembered.Lock()
	defer remembered.Unlock()
	return slices.Collect(maps.Keys(remembered.until))
}

// listEnvironmentSecrets returns the values of the environment variables whose names say that they are secret.
func listEnvironmentSecrets() (secrets []string) {
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if namesSecretVariable(name) && !isPath(value) {
			secrets = append(secrets, listSpellings(value, minLength)...)
		}
	}
	return secrets
}

// listSpellings returns each line of secret that has at least minBytes bytes, as it is and as it is written in a URL.
func listSpellings(secret string, minBytes int) (spellings []string) {
	for line := range strings.Lines(secret) {
		if line = strings.TrimSpace(line); len(line) >= minBytes {
			all := []string{line, url.PathEscape(line), url.QueryEscape(line)}
			spellings = append(spellings, slices.Compact(all)...)
		}
	}
	return spellings
}

// markOccurrences marks each occurrence of secret. A short secret is not marked inside a longer word.
func (m *markedText) markOccurrences(secret string) {
	for end := 0; ; {
		offset := strings.Index(m.text[end:], secret)
		if offset < 0 {
			return
		}
		start := end + offset
		end = start + len(secret)
		if len(secret) >= minLength || (!m.hasWordByte(start-1) && !m.hasWordByte(end)) {
			m.mark(start, end)
		}
	}
}

// hasWordByte reports whether the text has a letter, a digit or an underscore at index i.
func (m *markedText) hasWordByte(i int) bool {
	if i < 0 || i >= len(m.text) {
		return false
	}
	c := m.text[i]
	return c == '_' || ('0' <= c && c <= '9') || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
}
