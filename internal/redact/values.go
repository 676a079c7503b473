package redact

import (
	"regexp"
	"strings"
)

// This file finds where the value after a label ends, and whether it is a secret.

var (
	wordPattern   = regexp.MustCompile(`^` + word)
	schemePattern = regexp.MustCompile(`^` + scheme + `$`)
	// quotedPattern matches a value in quotation marks, also at the start of a list, or as Python's bytes. If the
	// closing mark is missing, the value ends with the line.
	quotedPattern = regexp.MustCompile(`^(?:\[\s*)?(?:"((?:[^"\\\n]|\\.)*)|\\"((?:[^"\\\n]|\\[^"\n])*)|` +
		`[$b]?'((?:[^'\n]|'\\''|'"'"')*))`)
	// formatPattern matches the format of printf with the rest of its line, which has the secret as an argument.
	formatPattern = regexp.MustCompile(`^(?:[A-Za-z]+ )?%s[^\n]*`)
	// headerValuePattern matches a value that may begin with a scheme such as Basic, and go on with parameters or
	// cookies.
	headerValuePattern = regexp.MustCompile(`^(?:` + scheme + ` +[^\s\x00-])?(?:[^\s\x00]*[,;] +[\w.-]+=)*[^\s\x00]*`)
	// emptyHeaderPattern matches a scheme without its secret. That is the cause of the failure, and so stays readable.
	emptyHeaderPattern = regexp.MustCompile(`^(?:Bearer|Basic)(?: *(?:[\r\n]|$)| *["'](?:\s|$)|` +
		` +(?:https?://|--?[a-zA-Z]\s))`)
	// beforeURLPattern matches a word that is followed by a URL, which is the next argument.
	beforeURLPattern = regexp.MustCompile(`^\S+ +https?://`)
	// addressPattern matches a URL, an IP address, and a host with a port.
	addressPattern = regexp.MustCompile(`^(?:\w+://|[0-9]+(?:\.[0-9]+){3}$|(?:localhost|[\w-]+\.[\w.-]+):[0-9]{1,5}$)`)
)

// findValue returns where the value begins and ends in rest, which is the text after the label, and whether it is a
// secret.
func (l label) findValue(rest string) (start, end int, isSecret bool) {
	if at := quotedPattern.FindStringSubmatchIndex(rest); at != nil {
		start, end = max(at[2], at[4], at[6]), at[1]
		return start, end, l.isSecretValue(rest[start:end], "")
	}
	if format := formatPattern.FindString(rest); format != "" {
		return 0, len(format), true
	}
	first := trimPunctuation(wordPattern.FindString(rest))
	switch {
	case emptyHeaderPattern.MatchString(rest) || !l.isSecretValue(first, rest):
		return 0, 0, false
	case l.openQuote != "" && l.separator != "":
		if end = strings.IndexAny(rest, l.openQuote+"\n"); end < 0 {
			end = len(rest)
		}
		return 0, end, true
	case (l.isHeader() || first == "Bearer" || first == "Basic") && !beforeURLPattern.MatchString(rest):
		return 0, len(trimPunctuation(headerValuePattern.FindString(rest))), true
	}
	return 0, len(first), true
}

// isSecretValue reports whether the value after the label is a secret, and not a path or the beginning of an
// explanation. rest is the text from the value on, or "" if the value is in quotation marks.
func (l label) isSecretValue(value, rest string) bool {
	isOption := strings.HasPrefix(l.name, "-")
	isScheme := l.isHeader() && strings.EqualFold(value, "token")
	switch {
	case value == "" || isPath(value):
		return false
	case partyPattern.MatchString(l.name):
		return strings.Contains(value, ":") && !addressPattern.MatchString(value) // It may be NAME:PASSWORD.
	case l.separator == "=":
		return true
	case explanationPattern.MatchString(value) && !isScheme:
		return false
	case l.isVague():
		isTelling := l.isQuoted || strings.ContainsAny(value, "0123456789:")
		return isTelling && len(value) >= minLength && !addressPattern.MatchString(value)
	case l.isQuoted && rest == "":
		return true
	case l.separator == ":":
		mayBeWord := l.isHeader() || passwordPattern.MatchString(l.name) ||
			strings.HasPrefix(strings.ToUpper(l.name), "X-")
		return mayBeWord || !sentencePattern.MatchString(rest)
	case isOption || l.isBearer():
		return !strings.HasPrefix(value, "--") && !strings.Contains(value, "://")
	}
	// The label is a word of a sentence, as in "invalid token 4f9a07c1".
	return len(value) >= minLength && strings.ContainsAny(value, "0123456789") && !strings.ContainsAny(value, ":(")
}
