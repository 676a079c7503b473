package redact

import "regexp"

// This file tells from a name whether its value is a secret, and from a value whether it is something else after all.

// secretWords are the words that mean a secret wherever they stand in a name. vagueWords have other meanings too.
const (
	secretWords = `token|secret|password|passwd|passphrase|credentials?|signature|` +
		`(?:api|access|private|secret|auth)[_-]?key`
	vagueWords = `key|pass|pwd|pw|auth`
	// joinedWords are vague words that end a longer name, as in SSHPASS and consumerKey.
	joinedWords = `(?-i:[A-Z](PASS|KEY)|[a-z](Pass|Key))$`
)

var (
	// variablePattern matches the names of environment variables whose values are secret.
	variablePattern = regexp.MustCompile(`(?i)token|secret|key|password|passwd|passphrase|(pass|_pwd)$`)
	// assignedPattern matches the names that are followed by a secret in NAME=VALUE.
	assignedPattern = regexp.MustCompile(`(?i)` + secretWords + `|(^|[^a-z])(` + vagueWords + `)([^a-z]|$)|` +
		joinedWords)
	// describedPattern matches the names that are followed by a secret in NAME: VALUE and --NAME VALUE. It is stricter
	// than assignedPattern, because sentences have colons too.
	describedPattern = regexp.MustCompile(`(?i)(` + secretWords + `|[a-z0-9][_-](` + vagueWords + `)|` +
		`^--(pass|key|auth))$|` + joinedWords)
	vaguePattern = regexp.MustCompile(`(?i)^(` + vagueWords + `)$`)
	// headerPattern matches the headers whose value may have several words.
	headerPattern = regexp.MustCompile(`(?i)(authorization|authentication|cookie|-auth)$`)
	// placePattern matches the names of values that only say where a secret is.
	placePattern = regexp.MustCompile(`(?i)(file|path|dir|directory|[_-]env)$`)
	// partyPattern matches the names of values that only say who has a secret, or who wants it.
	partyPattern = regexp.MustCompile(`(?i)([_.-](host|name|user|username|endpoint)|(auth|token)_?ur[il])$`)
	// passwordPattern matches the names of secrets that people choose, and that may be ordinary words.
	passwordPattern = regexp.MustCompile(`(?i)(password|passwd|passphrase|pass|pwd|pw)$`)
)

// namesSecretVariable reports whether the environment variable name holds a secret.
func namesSecretVariable(name string) bool {
	return variablePattern.MatchString(name) && !placePattern.MatchString(name)
}

// pathPattern matches the beginning of a path. A secret in base64 may begin with a slash too, but hardly with a folder
// in lower case.
var pathPattern = regexp.MustCompile(`^(~|\.\.?)/|^/[a-z0-9._-]+(/|$)`)

func isPath(value string) bool { return pathPattern.MatchString(value) }

var (
	// explanationPattern matches the words with which programs usually begin to say what is wrong with a secret.
	explanationPattern = regexp.MustCompile(`(?i)^(no|not|none|null|is|was|has|the|bad|wrong|invalid|incorrect|` +
		`expired|revoked|empty|missing|unknown|unset|unbound|parameter|required|refused|rejected|denied|failed|` +
		`error|permission|unauthorized|forbidden|authentication|cannot|unable|must|timeout|eof|yes|critical|` +
		`warning|token|realm=.*)$`)
	// sentencePattern matches an ordinary word, an HTTP status or the name of an error, if more text follows.
	sentencePattern = regexp.MustCompile(`^([A-Za-z][a-z]{0,13}|[1-5][0-9][0-9]|([A-Z][a-z]+)+:) [^\s-]`)
)
