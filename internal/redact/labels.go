package redact

import (
	"regexp"
	"strings"
)

// maxJudged is how many bytes of a value decide whether it is a secret. A value that is none may contain further
// labels, and reading all of it for each would take quadratic time.
const maxJudged = 100

// Parts of the patterns. A label and its value may each be in quotation marks, escaped or not, and in colour.
const (
	colour     = `\x1b\[[0-9;]*m`
	closing    = `(?:\\?["']|` + colour + `)*`
	word       = `[^\s\x00]+`
	listedWord = `[^\s\x00"',\]]+`
	// scheme is the word before the secret in a header, such as Bearer or OAuth2.
	scheme = `[A-Za-z][A-Za-z-]*[0-9]?`
	// login is NAME:PASSWORD.
	login = `('[^'\n+:][^'\n:]*:[^'\n]*|"[^"\n+:][^"\n:]*:[^"\n]*|(?:[^\s"'+:-][^\s:]*)?:[^\s\x00]*)`
	// nextArgument separates two arguments in a shell's trace, and in a list.
	nextArgument = `["']?,?[ \t]+`
)

// labelPattern matches a name with what separates it from its value: = or :, or only spaces. Without spaces before =,
// spaces after it mean an empty value.
var labelPattern = regexp.MustCompile(`(["']?)([\w./-]+)(` + closing + `)([ \t]+=>?[ \t]*|=>?|:[ \t]*|,?[ \t]+)` +
	`(?:` + colour + `)*`)

// credentialPatterns match the credentials whose label is not a name. The first group of each is the secret.
// Most begin with plain text, which is much faster to search for.
var credentialPatterns = []*regexp.Regexp{
	// curl -u NAME:PASSWORD, but not date -u +%H:%M.
	regexp.MustCompile(`(?:^|[\s"'])(?:-[a-zA-Z]*?[uU]|--(?:proxy-)?user)(?:=|` + nextArgument + `)?` + login),
	regexp.MustCompile(`user ?= ?` + login), // in the configuration of curl
	regexp.MustCompile(`curl[^\n]*?[ "']-(?:b|-cookie)` + nextArgument +
		`('[\w.-]+=[^'\n]*|"[\w.-]+=[^"\n]*|[\w.-]+=` + word + `)`),
	regexp.MustCompile(`Setting --\S*password \(\S*\) to ([^\n]+)`), // wget --debug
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
		values = append(values, listParts(m.text[start:end])...)
	}
	for _, pattern := range credentialPatterns {
		for _, at := range pattern.FindAllStringSubmatchIndex(m.text, -1) {
			start := at[3] - len(strings.TrimLeft(m.text[at[2]:at[3]], `"'`))
			if value := strings.TrimRight(m.text[start:at[3]], `"',]`); !addressPattern.MatchString(value) {
				markValue(start, start+len(value))
			}
		}
	}
	read := 0 // A label inside the previous secret is skipped, so that a long secret is read only once.
	for _, at := range labelPattern.FindAllStringSubmatchIndex(m.text, -1) {
		if at[4] < read {
			continue
		}
		l := label{name: m.text[at[4]:at[5]], separator: strings.Trim(m.text[at[8]:at[9]], " \t,>")}
		if at[6] == at[7] {
			l.openQuote = m.text[at[2]:at[3]]
		} else {
			l.isQuoted = at[2] < at[3]
		}
		if !l.announcesSecret() {
			continue
		}
		rest := m.text[at[1]:]
		if _, _, isSecret := l.findValue(rest[:min(len(rest), maxJudged)]); isSecret {
			start, end, _ := l.findValue(rest)
			read = at[1] + end
			markValue(at[1]+start, read)
		}
	}
	return values
}

// listParts returns a labelled value, and those of its parts that may be the secret itself: the password after a user's
// name, the word after a scheme such as Bearer, and the first word of a quoted command such as 'PGPASSWORD=… psql'.
func listParts(value string) []string {
	first, rest, _ := strings.Cut(value, " ")
	_, password, _ := strings.Cut(strings.Trim(first, ":/@"), ":") // A URL's login comes with what surrounds it.
	if !schemePattern.MatchString(first) {
		rest = ""
	}
	return []string{value, first, password, rest}
}

// label is a name that stands before a value.
type label struct {
	name      string
	separator string // "=", ":", or "" for spaces
	openQuote string // the quotation mark before the name, if it encloses the value too, as in 'password=a b'
	isQuoted  bool   // the name has quotation marks of its own, as in JSON
}

// announcesSecret reports whether the label says that a secret follows.
func (l label) announcesSecret() bool {
	switch {
	case placePattern.MatchString(l.name) || strings.HasPrefix(l.name, "--no-"):
		return false
	case l.separator == "=":
		return assignedPattern.MatchString(l.name[strings.LastIndex(l.name, "/")+1:]) || l.isHeader()
	case strings.Contains(l.name, "/"): // An error begins with the name of a file, such as /etc/buoy/do-token.
		return false
	}
	return describedPattern.MatchString(l.name) || l.isHeader() || l.isBearer() || l.isVague()
}

func (l label) isHeader() bool {
	return (l.separator != "" || l.isQuoted) && headerPattern.MatchString(l.name)
}

// isVague reports whether the label is a word such as "key:", after which only the value tells whether it is a secret.
func (l label) isVague() bool { return l.separator == ":" && vaguePattern.MatchString(l.name) }

func (l label) isBearer() bool { return strings.HasSuffix(strings.ToLower(l.name), "bearer") }
