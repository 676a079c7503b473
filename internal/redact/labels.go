package redact

import (
	"regexp"
	"strings"
)

// Parts of the patterns. A label and its value may each be in quotation marks, escaped or not, and in colour.
const (
	colour     = `\x1b\[[0-9;]*m`
	closing    = `(?:\\?["']|` + colour + `)*`
	word       = `[^\s\x00]+`
	listedWord = `[^\s\x00"',\]]+`
	// nextArgument separates two arguments in a shell's trace, and in a list.
	nextArgument = `["']?,?[ \t]+`
)

// labelPattern matches a name with what separates it from its value: = or :, or only spaces. Without spaces before =, spaces
// after it mean an empty value.
var labelPattern = regexp.MustCompile(`(["']?)([\w./-]+)(` + closing + `)([ \t]+=>?[ \t]*|=>?|:[ \t]*|,?[ \t]+)(?:` + colour + `)*`)

// credentialPatterns match the credentials whose label is not a name. The first group of each is the secret.
// Most begin with plain text, which is much faster to search for.
var credentialPatterns = []*regexp.Regexp{
	// curl -u NAME:PASSWORD, but not date -u +%H:%M.
	regexp.MustCompile(`(?:^|[\s"'])(?:-[a-zA-Z]*?[uU]|--(?:proxy-)?user)(?:=|` + nextArgument + `)?` +
		`('[^'\n+:][^'\n:]*:[^'\n]*|"[^"\n+:][^"\n:]*:[^"\n]*|(?:[^\s"'+:-][^\s:]*)?:[^\s\x00]*)`),
	// A password with a slash in a URL. formPattern finds the others.
	regexp.MustCompile(`(://[^\s/:@\[]*:[^\s/@]*[^\s/@0-9][^\s@]*@)`),
	regexp.MustCompile(`m(?:ysql|ariadb)[^\n]*?[ "']-p(` + word + `)`),
	regexp.MustCompile(`redis-cli[^\n]*?[ "']-a` + nextArgument + `["']?(` + listedWord + `)`),
	regexp.MustCompile(`sshpass` + nextArgument + `["']?-p(?:` + nextArgument + `)?["']?(` + listedWord + `)`),
	regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----(.+?)(?:-----END |\z)`),
}

// markLabelled marks the secrets that have a label, and returns them.
func (m *markedText) markLabelled() (values []string) {
	markValue := func(start, end int) {
		m.mark(start, end)
		value := m.text[start:end]
		values = append(values, value[strings.LastIndexAny(value, " :")+1:]) // without a scheme or a user's name
	}
	for _, pattern := range credentialPatterns {
		for _, at := range pattern.FindAllStringSubmatchIndex(m.text, -1) {
			start := at[3] - len(strings.TrimLeft(m.text[at[2]:at[3]], `"'`))
			markValue(start, start+len(strings.TrimRight(m.text[start:at[3]], `"',]`)))
		}
	}
	read := 0 // A label inside the previous value is skipped, so that no part of the text is read over and over.
	for _, at := range labelPattern.FindAllStringSubmatchIndex(m.text, -1) {
		if at[4] < read {
			continue
		}
		l := label{name: m.text[at[4]:at[5]], separator: strings.Trim(m.text[at[8]:at[9]], " \t,>")}
		if at[6] == at[7] {
			l.openQuote = m.text[at[2]:at[3]]
		}
		if !l.announcesSecret() {
			continue
		}
		start, end, isSecret := l.findValue(m.text[at[1]:])
		read = at[1] + end
		if isSecret {
			markValue(at[1]+start, read)
		}
	}
	return values
}

// label is a name that stands before a value.
type label struct {
	name      string
	separator string // "=", ":", or "" for spaces
	openQuote string // the quotation mark before the name, if it encloses the value too, as in 'password=a b'
}

// announcesSecret reports whether the label says that a secret follows.
func (l label) announcesSecret() bool {
	switch {
	case placePattern.MatchString(l.name):
		return false
	case l.separator == "=":
		return assignedPattern.MatchString(l.name[strings.LastIndex(l.name, "/")+1:]) || l.isHeader()
	case strings.Contains(l.name, "/"): // An error begins with the name of a file, such as /etc/buoy/do-token.
		return false
	}
	return describedPattern.MatchString(l.name) || l.isHeader() || l.isBearer()
}

func (l label) isHeader() bool { return l.separator != "" && headerPattern.MatchString(l.name) }

func (l label) isBearer() bool { return strings.HasSuffix(strings.ToLower(l.name), "bearer") }

var (
	wordPattern = regexp.MustCompile(`^` + word)
	// quotedPattern matches a value in quotation marks. If the closing mark is missing, the value ends with the line.
	quotedPattern = regexp.MustCompile(`^(?:"((?:[^"\\\n]|\\.)*)|\\"((?:[^"\\\n]|\\[^"\n])*)|\$?'((?:[^'\n]|'\\''|'"'"')*))`)
	// formatPattern matches the format of printf with the rest of its line, which has the secret as an argument.
	formatPattern = regexp.MustCompile(`^(?:[A-Za-z]+ )?%s[^\n]*`)
	// headerValuePattern matches a value that may begin with a scheme such as Basic, and go on with parameters or cookies.
	headerValuePattern = regexp.MustCompile(`^(?:[A-Za-z][A-Za-z-]*[0-9]? +[^\s\x00-])?(?:[^\s\x00]*[,;] +[\w.-]+=)*[^\s\x00]*`)
	// schemeBeforeURLPattern matches a scheme whose secret is empty, so that the next argument follows.
	schemeBeforeURLPattern = regexp.MustCompile(`^\S+ +https?://`)
)

// findValue returns where the value begins and ends in rest, which is the text after the label, and whether it is a secret.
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
	case !l.isSecretValue(first, rest):
		return 0, len(first), false
	case l.openQuote != "" && l.separator != "":
		if end = strings.IndexAny(rest, l.openQuote+"\n"); end < 0 {
			end = len(rest)
		}
		return 0, end, true
	case (l.isHeader() || first == "Bearer" || first == "Basic") && !schemeBeforeURLPattern.MatchString(rest):
		return 0, len(trimPunctuation(headerValuePattern.FindString(rest))), true
	}
	return 0, len(first), true
}

// isSecretValue reports whether the value after the label is a secret, and not a path or the beginning of an explanation. rest
// is the text from the value on, or "" if the value is in quotation marks.
func (l label) isSecretValue(value, rest string) bool {
	isOption := strings.HasPrefix(l.name, "-")
	isScheme := l.isHeader() && strings.EqualFold(value, "token")
	switch {
	case value == "" || isPath(value):
		return false
	case l.separator == "=":
		return true
	case explanationPattern.MatchString(value) && !isScheme:
		return false
	case l.separator == ":":
		mayBeWord := l.isHeader() || passwordPattern.MatchString(l.name) || strings.HasPrefix(strings.ToUpper(l.name), "X-")
		return mayBeWord || !sentencePattern.MatchString(rest)
	case isOption || l.isBearer():
		return !strings.HasPrefix(value, "--") && !strings.Contains(value, "://")
	}
	// The label is a word of a sentence, as in "invalid token 4f9a07c1".
	return len(value) >= minLength && strings.ContainsAny(value, "0123456789") && !strings.ContainsAny(value, ":(")
}
