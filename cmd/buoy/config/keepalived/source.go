package keepalived

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/textfile"
)

// Limits against variables and includes that refer to one another. Real configurations are far smaller.
const (
	maxLine  = 8 << 10 // bytes of one line with variables expanded
	maxLines = 20_000  // of all files with sequences expanded
	maxDepth = 32      // of variables within variables, and of includes within includes

	maxAlternatives = 1000 // that the braces of one include stand for
)

// Error is an error in a file, and its place.
type Error struct {
	File string
	Line int // 0: the file as a whole
	Err  error
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %v", e.File, e.Err)
	}
	return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// position is the place of a line.
type position struct {
	file string // as it was opened
	line int
}

func (p position) errorf(format string, args ...any) error {
	return &Error{File: p.file, Line: p.line, Err: fmt.Errorf(format, args...)}
}

// source passes the text that keepalived's own parser would see to emit: lines without braces, and each brace by itself.
type source struct {
	host      string // for @host lines (keepalived -i)
	emit      func(at position, text string) error
	variables map[string][]string // by name; a definition may have several lines
	lines     int
	missing   []position      // includes that matched no file
	hosts     map[string]bool // the names in @host lines
}

// file reads the file at path. depth is the number of nested includes.
func (s *source) file(path string, depth int) error {
	text, err := readFile(path)
	if err != nil {
		return &Error{File: path, Err: err}
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return &Error{File: path, Err: err}
	}
	outer := s.variables["_PWD"]
	s.variables["_PWD"] = []string{dir}
	defer func() { s.variables["_PWD"] = outer }()

	defining := "" // the variable whose definition continues on the next line
	for i, raw := range strings.Split(text, "\n") {
		at := position{path, i + 1}
		line, continued, err := uncomment(at, raw)
		if err != nil {
			return err
		}
		if defining == "" && continued {
			name, value, ok := definition(s.forThisHost(line))
			if !ok {
				return at.errorf("found a \\ at the end of the line; keepalived continues only $VARIABLE= definitions in the next line")
			}
			defining, line = name, value
			s.variables[name] = nil
		}
		if defining == "" {
			if err := s.line(at, line, depth, 0); err != nil {
				return err
			}
			continue
		}
		if line != "" {
			s.variables[defining] = append(s.variables[defining], line)
		}
		if !continued {
			defining = ""
		}
	}
	return nil
}

func readFile(path string) (string, error) {
	data, err := textfile.ReadArgument(path, textfile.MaxKeepalived)
	text := textfile.Decode(data)
	if err == nil && strings.Contains(text, "\x00") {
		err = errors.New("is not text; this is not a keepalived.conf")
	}
	return strings.ToValidUTF8(text, "?"), textfile.WithoutPath(err) // comments may have another encoding
}

// uncomment removes a comment, which begins with an unquoted and unescaped # or !. continued reports whether the line
// ends with a backslash, which may stand before the comment.
func uncomment(at position, line string) (text string, continued bool, err error) {
	var b strings.Builder
	quoted, comment := false, false
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case c == '\\' && !quoted && blank.MatchString(line[i+1:]):
			continued = true
			i = len(line)
		case comment:
		case c == '\\' && i+1 < len(line):
			i++
			if quoted || line[i] != '#' && line[i] != '!' {
				b.WriteByte(c)
			}
			b.WriteByte(line[i])
		case !quoted && (c == '#' || c == '!'):
			comment = true
		default:
			quoted = quoted != (c == '"')
			b.WriteByte(c)
		}
	}
	text = strings.Trim(b.String(), " \t\r\f\v")
	if err := at.misread(text); err != nil {
		return "", false, err
	}
	if quoted {
		// Only the first word, because the line may contain a password.
		return "", false, at.errorf("%s: found an unclosed \"", firstWord(text))
	}
	return text, continued, nil
}

var (
	quotation = regexp.MustCompile(`"[^"]*"|'[^']*'`)
	template  = regexp.MustCompile(`\{\{|\{%|<%|^@\w+@`)
	several   = regexp.MustCompile(`;\s*[a-z]`)        // settings on a line
	undefined = regexp.MustCompile(`\$\{\s*\w+\s*\}?`) // a default value may be a secret
)

// misread returns an error if keepalived could not read a line, because a template or a word processor has written it.
func (p position) misread(line string) error {
	line = quotation.ReplaceAllString(line, "")
	if found := template.FindString(line); found != "" {
		return p.errorf(isTemplate, found)
	}
	if char := textfile.Lookalike(line); char != "" {
		return p.errorf("contains %s; type this line again", char)
	}
	if several.MatchString(line) && !strings.Contains(line, "auth_") { // which buoy does not need
		return p.errorf("found a ; between settings; keepalived reads only the first one, so give each a line of its own")
	}
	return nil
}

const isTemplate = "found %s: this is a template; convert the file that is made from it"

// blank matches a line, or the rest of one, that has at most a comment.
var blank = regexp.MustCompile(`^\s*$|^\s+[#!]`)

func firstWord(text string) string {
	word, _, _ := strings.Cut(strings.ReplaceAll(text, "\t", " "), " ")
	return word
}

// line expands everything that keepalived expands before it reads keywords. steps is the number of nested expansions.
func (s *source) line(at position, line string, depth, steps int) error {
	line = random.ReplaceAllString(s.forThisHost(line), "$1")
	if s.lines++; s.lines > maxLines || len(line) > maxLine || steps > maxDepth {
		return at.errorf("found more than %d lines, or variables that refer to one another endlessly", maxLines)
	}
	if line == "" {
		return nil
	}
	if name, value, ok := definition(line); ok {
		s.variables[name] = []string{value}
		return nil
	}
	if strings.HasPrefix(line, "~") {
		return s.repeat(at, line, depth, steps)
	}
	if lines := s.substitute(line); lines != nil {
		for _, l := range lines {
			if err := s.line(at, l, depth, steps+1); err != nil {
				return err
			}
		}
		return nil
	}
	if found := undefined.FindString(quotation.ReplaceAllString(line, "")); found != "" {
		return at.errorf(isTemplate, found)
	}
	// include, includer, includem and so on differ only in what keepalived checks.
	if strings.HasPrefix(line, "include") {
		if words := words(line); len(words) == 2 && len(words[0]) <= len("includer") {
			return s.include(at, words[1], depth)
		}
	}
	i := brace(line)
	if i == len(line) {
		return s.emit(at, line)
	}
	// What follows a brace is a line of its own.
	if text := strings.TrimSpace(line[:i]); text != "" {
		if err := s.emit(at, text); err != nil {
			return err
		}
	}
	if err := s.emit(at, line[i:i+1]); err != nil {
		return err
	}
	return s.line(at, strings.TrimSpace(line[i+1:]), depth, steps)
}

// brace returns the index of the first brace outside of "..."; the length if there is none.
func brace(line string) int {
	quoted := false
	for i := range len(line) {
		switch line[i] {
		case '"':
			quoted = !quoted
		case '{', '}':
			if !quoted {
				return i
			}
		}
	}
	return len(line)
}

// forThisHost returns the line without @host or @^other; "" if it is not for this host.
func (s *source) forThisHost(line string) string {
	for strings.HasPrefix(line, "@") {
		host := firstWord(line)
		rest := strings.TrimSpace(line[len(host):])
		name, not := strings.CutPrefix(host[1:], "^")
		s.hosts[name] = true
		if (name == s.host) == not {
			return ""
		}
		line = rest
	}
	return line
}

// include reads the files that match pattern, ordered by name. Like in keepalived, it is no error if there are none.
func (s *source) include(at position, pattern string, depth int) error {
	if depth >= maxDepth {
		return at.errorf("include: found more than %d files that include one another", maxDepth)
	}
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(filepath.Dir(at.file), pattern)
	}
	patterns := alternatives(pattern)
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
			if err := s.file(path, depth+1); err != nil {
				return err
			}
		}
	}
	if read == nil {
		s.missing = append(s.missing, at)
	}
	return nil
}

var choice = regexp.MustCompile(`\{([^{}]*)\}`)

// alternatives returns the patterns without braces that a pattern such as {a,b}.conf means. It stops after
// more than maxAlternatives, because each pair of braces multiplies their number.
func alternatives(pattern string) (all []string) {
	at := choice.FindStringSubmatchIndex(pattern)
	if at == nil {
		return []string{pattern}
	}
	for _, text := range strings.Split(pattern[at[2]:at[3]], ",") {
		all = append(all, alternatives(pattern[:at[0]]+text+pattern[at[1]:])...)
		if len(all) > maxAlternatives {
			break
		}
	}
	return all
}
