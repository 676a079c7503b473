package config

import (
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

// maxDepth is how many lists and mappings may stand in each other on one line, or in brackets, and maxKeys how many keys a
// file may have. The YAML parser's time grows with the square of both, and indentation alone cannot go deep in a file of
// textfile.MaxConfig.
const maxDepth, maxKeys = 20, 2000

// tokenize splits text into tokens for the parser, in which brackets in strings and comments are none. tooDeep begins
// one list, mapping or value too many; it is nil if the parser may see the text.
func tokenize(text string) (tokens token.Tokens, tooDeep *token.Token) {
	tokens = lexer.Tokenize(text)
	open, row, line, keys := 0, 0, 0, 0
	for _, t := range tokens {
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			open++
		case token.SequenceEndType, token.MappingEndType:
			open = max(open-1, 0)
		case token.SequenceEntryType, token.MappingKeyType: // such as "- - -"
			if t.Position.Line != line {
				row, line = 0, t.Position.Line
			}
			row++
		case token.MappingValueType:
			keys++
		default:
		}
		if max(open, row) > maxDepth || keys > maxKeys {
			return tokens, t
		}
	}
	return tokens, nil
}
