package redact

import "regexp"

// formPattern matches secrets by their form: a cluster secret (32 bytes in base64), a cloud's token, the URL of an
// alert, and the user and password of any URL.
var formPattern = regexp.MustCompile(`[A-Za-z0-9+/]{43}=|[A-Za-z0-9_-]{48,}|` +
	`(?:slack|smtps?|(?:slack|generic)\+https?)://[^\s"',]*|hooks\.slack\.com/[^\s"',]*|://[^/\s]*@`)

// HasSecretForm reports whether a part of text has the form of a secret. It looks at neither labels nor known secrets.
func HasSecretForm(text string) bool { return formPattern.MatchString(text) }

func (m *markedText) markForms() {
	for _, at := range formPattern.FindAllStringIndex(m.text, -1) {
		m.mark(at[0], at[1])
	}
}
