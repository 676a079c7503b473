package vrrpconf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/textfile"
)

// These limits stop variables and includes that refer to one another. Real configurations are far smaller.
const (
	maxLine  = 8 << 10 // bytes of one line with variables expanded
	maxLines = 20_000  // lines of all files with sequences expanded
	maxDepth = 32      // levels of variables within variables, and of includes within includes

	maxAlternatives = 1000 // patterns that the braces of one include stand for
)

// Error is an error in a file, and its place.
type Error struct {
	File string
	Line int // 0 for an error of the whole file
	Err  error
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %v", e.File, e.Err)
	}
	return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// Position is the place of a line.
type Position struct {
	File string // as it was opened
	Line int
}

// Errorf returns an [*Error] at p.
func (p Position) Errorf(format string, args ...any) error {
	return &Error{File: p.File, Line: p.Line, Err: fmt.Errorf(format, args...)}
}

// source expands the files of a configuration, and passes to emit the text that keepalived's own parser would see: lines
// without braces, and each brace by itself.
type source struct {
	*File     // gets what is noticed on the way
	emit      func(at Position, text string) error
	variables map[string][]string // by name; a definition may have several lines
	lineCount int
	mistake   error // the first one
}

// noteMistake records err, unless it is nil. keepalived reads on after most mistakes, and so does the source. Only a limit, or a
// malformed repetition or pattern, stops it.
func (s *source) noteMistake(err error) {
	if s.mistake == nil {
		s.mistake = err
	}
}

// noteTouched raises TouchedAt to the time at which the inode of path has last changed.
func (s *source) noteTouched(path string) {
	var stat unix.Stat_t
	if unix.Stat(path, &stat) != nil {
		return
	}
	if at := time.Unix(stat.Ctim.Unix()); at.After(s.TouchedAt) {
		s.TouchedAt = at
	}
}

// expandFile reads the file at path and expands each of its lines. depth is the number of nested includes.
func (s *source) expandFile(path string, depth int) error {
	if info, err := os.Stat(path); err == nil && info.ModTime().After(s.ChangedAt) {
		s.ChangedAt = info.ModTime()
	}
	s.noteTouched(path)
	text, err := readFile(path)
	if err != nil {
		s.noteMistake(&Error{File: path, Err: err})
		return nil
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
		at := Position{path, i + 1}
		line, continued, err := stripComment(at, raw)
		s.noteMistake(err)
		if defining == "" && continued {
			if name, value, ok := parseDefinition(s.filterByHost(line)); ok {
				defining, line = name, value
				s.variables[name] = nil
			} else {
				s.noteMistake(at.Errorf("found a \\ at the end of the line; keepalived continues only $VARIABLE= definitions in the next line"))
			}
		}
		if defining == "" {
			if err := s.expandLine(at, line, depth, 0); err != nil {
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
	if err != nil {
		return "", textfile.WithoutPath(err)
	}
	text, err := textfile.Decode(data)
	if err == nil && strings.Contains(text, "\x00") {
		err = errors.New("is not text; this is not a keepalived.conf")
	}
	return strings.ToValidUTF8(text, "?"), err // Comments may have another encoding.
}

// stripComment removes a comment, which begins with an unquoted and unescaped # or !. continued reports whether the line
// ends with a backslash, which may stand before the comment. The results are valid even with an error.
func stripComment(at Position, line string) (text string, continued bool, err error) {
	var b strings.Builder
	quoted, comment := false, false
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case c == '\\' && !quoted && blankPattern.MatchString(line[i+1:]):
			continued = true
			i = len(line)
		case comment:
			continue // The rest of the line is dropped.
		case c == '\\' && i+1 < len(line):
			i++
			if quoted || (line[i] != '#' && line[i] != '!') {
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
	if err := at.validateLine(text); err != nil {
		return text, continued, err
	}
	if quoted {
		// The error quotes only the first word, because the line may contain a password.
		return text, continued, at.Errorf("%s: found an unclosed \"", firstWord(text))
	}
	return text, continued, nil
}

var (
	quotationPattern         = regexp.MustCompile(`"[^"]*"|'[^']*'`)
	templateSyntaxPattern    = regexp.MustCompile(`\{\{|\{%|<%|^@\w+@`)
	semicolonPattern         = regexp.MustCompile(`;\s*[a-z]`)        // several settings on one line
	undefinedVariablePattern = regexp.MustCompile(`\$\{\s*\w+\s*\}?`) // stops before a default value, which may be a secret
)

// validateLine returns an error if keepalived would misread the line: it has the syntax of a template, characters from a
// word processor, or several settings.
func (p Position) validateLine(line string) error {
	line = quotationPattern.ReplaceAllString(line, "")
	if found := templateSyntaxPattern.FindString(line); found != "" {
		return p.Errorf(TemplateErrorFormat, found)
	}
	if char := textfile.Lookalike(line); char != "" {
		return p.Errorf("contains %s; type this line again", char)
	}
	if semicolonPattern.MatchString(line) && !strings.Contains(line, "auth_") { // A password may contain a semicolon.
		return p.Errorf("found a ; between settings; keepalived reads only the first one, so give each a line of its own")
	}
	return nil
}

// TemplateErrorFormat says that the text %s is a placeholder.
const TemplateErrorFormat = "found %s: this is a template; convert the file that is made from it"

// blankPattern matches text that is empty or holds only a comment.
var blankPattern = regexp.MustCompile(`^\s*$|^\s+[#!]`)

func firstWord(text string) string {
	word, _, _ := strings.Cut(strings.ReplaceAll(text, "\t", " "), " ")
	return word
}

// expandLine expands everything that keepalived expands before it reads keywords, and emits the result. depth is the
// number of nested includes, and steps the number of nested expansions.
func (s *source) expandLine(at Position, line string, depth, steps int) error {
	line = randomPattern.ReplaceAllString(s.filterByHost(line), "$1")
	s.lineCount++
	if s.lineCount > maxLines || len(line) > maxLine || steps > maxDepth {
		return at.Errorf("found more than %d lines, or variables that refer to one another endlessly", maxLines)
	}
	if line == "" {
		return nil
	}
	if name, value, ok := parseDefinition(line); ok {
		s.variables[name] = []string{value}
		return nil
	}
	if strings.HasPrefix(line, "~") {
		return s.expandRepetition(at, line, depth, steps)
	}
	if lines := s.expandVariables(line); lines != nil {
		for _, l := range lines {
			if err := s.expandLine(at, l, depth, steps+1); err != nil {
				return err
			}
		}
		return nil
	}
	if err := at.validateReferences(line); err != nil {
		s.noteMistake(err)
		return nil
	}
	// include, includer, includem and so on differ only in what keepalived checks.
	if strings.HasPrefix(line, "include") {
		if words := splitWords(line); len(words) == 2 && len(words[0]) <= len("includer") {
			return s.expandInclude(at, words[1], depth)
		}
	}
	i := findBrace(line)
	if i == len(line) {
		s.noteMistake(s.emit(at, line))
		return nil
	}
	// What follows a brace is a line of its own.
	if text := strings.TrimSpace(line[:i]); text != "" {
		s.noteMistake(s.emit(at, text))
	}
	s.noteMistake(s.emit(at, line[i:i+1]))
	return s.expandLine(at, strings.TrimSpace(line[i+1:]), depth, steps)
}

// validateReferences returns an error if line refers to an undefined variable. A value of keepalived's environment is
// an error only if it hides what the line is, or which files it includes. The caller may not need any other value.
func (p Position) validateReferences(line string) error {
	unquoted := quotationPattern.ReplaceAllString(line, "")
	found := FindEnvironmentReference(line)
	if found != "" && (strings.Contains(firstWord(unquoted), "${_ENV") || strings.HasPrefix(line, "include")) {
		return p.Errorf(EnvironmentErrorFormat, found)
	}
	if found := undefinedVariablePattern.FindString(environmentPattern.ReplaceAllString(unquoted, "")); found != "" {
		return p.Errorf(TemplateErrorFormat, found)
	}
	return nil
}

// findBrace returns the index of the first brace outside of "..." and ${_ENV ...}, or len(line) if there is no such
// brace.
func findBrace(line string) int {
	line = environmentPattern.ReplaceAllStringFunc(line, func(found string) string {
		return strings.Repeat(" ", len(found))
	})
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

// filterByHost returns the line without its @host or @^other prefixes, or "" if the line is not for this host. It records
// the names in s.Hosts.
func (s *source) filterByHost(line string) string {
	for strings.HasPrefix(line, "@") {
		host := firstWord(line)
		rest := strings.TrimSpace(line[len(host):])
		name, not := strings.CutPrefix(host[1:], "^")
		s.Hosts[name] = true
		if (name == s.Host) == not {
			return ""
		}
		line = rest
	}
	return line
}
