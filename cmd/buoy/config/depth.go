package config

import (
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

// These limits bound the time of the YAML parser, which grows with the square of both numbers. Nesting by indentation needs
// no limit: it cannot go deep in a file of at most textfile.MaxConfig bytes.
const (
	maxDepth = 20   // lists and mappings nested on one line, or in brackets
	maxKeys  = 2000 // keys in a file
)

// tokenizeWithLimits splits text into tokens for the parser. tooDeep is the first token that exceeds maxDepth or maxKeys,
// or nil if the text is safe to parse. Counting tokens ignores the brackets in strings and comments.
func tokenizeWithLimits(text string) (tokens token.Tokens, tooDeep *token.Token) {
	tokens = lexer.Tokenize(text)
	var openBrackets, depthInLine, line, keys int
	for _, t := range tokens {
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			openBrackets++
		case token.SequenceEndType, token.MappingEndType:
			openBrackets = max(openBrackets-1, 0)
		case token.SequenceEntryType, token.MappingKeyType: // such as "- - -"
			if t.Position.Line != line {
				line = t.Position.Line
				depthInLine = 0
			}
			depthInLine++
		case token.MappingValueType:
			keys++
		default: // Other tokens begin no list, mapping or value.
		}
		if max(openBrackets, depthInLine) > maxDepth || keys > maxKeys {
			return tokens, t
		}
	}
	return tokens, nil
}
