package config

import (
	"path"

	"github.com/goccy/go-yaml/ast"

	"github.com/buoy-lb/buoy/internal/program"
)

const argvAllowed = `[/absolute/path/of/the/program, argument, ...], or the same as one text with spaces; it runs without a shell`

// readArgv reads a command and its arguments. They are written as a list or, as in keepalived, as one string.
func (s *section) readArgv(key string) (argv []string) {
	switch n := s.readValueNode(key).(type) {
	case nil:
		return nil
	case *ast.SequenceNode:
		argv = readList(s, key, func(n ast.Node) (text, allowed string) {
			text, ok := asString(n)
			if !ok {
				allowed = "text" + suggestQuotes(n)
			}
			return text, allowed
		})
	case *ast.StringNode:
		var err error
		argv, err = program.Split(n.Value)
		if err != nil {
			s.addProblem(findPosition(n), "%s: found %s: %v; allowed: %s", s.qualifyKey(key), describeNode(n), err, argvAllowed)
		}
	default:
		s.rejectValue(key, argvAllowed)
	}
	if len(argv) > 0 && !path.IsAbs(argv[0]) {
		s.addProblem(s.findKeyPosition(key), "%s: found %q; allowed: %s", s.qualifyKey(key), argv, argvAllowed)
	}
	return argv
}
