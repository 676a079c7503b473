package haproxycfg

import (
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// Parts of the patterns below. A sentence may continue on the next line of a comment.
const (
	gap      = `[\s#*=-]+`
	tools    = `(ansible|puppet|chef|salt|saltstack|terraform|cfengine|rudder|juju|confd|consul-template|kolla|octavia|synapse)`
	document = `(file|config|configuration|\S*\.cfg)`
	by       = `(by|with|via|using|from|through)`
	made     = `(managed|maintained|controlled|generated|rendered|templated|deployed|provisioned|configured)`
)

// Comments that say that a tool writes the file, or a part of it. Only those in clearly need no context: the others may
// speak of material, and those in atTop speak of the file only if they are above its first section.
var (
	clearly  = pattern(tools+`[\s-]+managed`, `#\s*_(version|md5hash)\s*=`) // the second is the Data Plane API's
	anywhere = pattern(
		document+` ((is|was|has|been|being|gets|automatically|auto|dynamically|centrally) )*`+made+` `+by,
		document+` (is|was|will|gets) (be )?(automatically|auto-?|periodically|regularly) ?\w+ed`,
		document+` (is|will be|gets|may be) (overwritten|regenerated|replaced|rewritten)`,
		`(do not|don'?t|never|not to) (manually )?(edit|modify|change|touch|alter) (this|the) `+document,
		`(do not|don'?t|never) (edit|modify|change|touch|alter) (it )?(by hand|manually|directly)`,
		`(changes|edits|modifications)\b[^.]{0,80} (will|may|might|can|would) (be|get) (lost|overwritten|overridden|reverted|discarded|replaced|undone|erased|removed)`,
		`auto(matic|matical+y|-)? ?generated (file|config|by|section|block)`,
		`(\{\{.*\}\}|\{%.*%\}|<%.*%>)`,
	)
	atTop = pattern(
		`(do not|don'?t|never) (edit|modify|change|touch)\b`,
		`auto(matic|matical+y|-)? ?(generated|managed|updated)`,
		`^\W*(this is )?`+made+` `+by,
		by+` `+tools+`\b`,
	)
	// material are things that tools write without writing this file, if the comment has just named them. clerks are tools
	// that write nothing else.
	material = regexp.MustCompile(`(?i)\b(certificates?|certs?|keys?|ciphers?|lists?|maps?|(tls|ssl) \w+)\W+((is|are|was|were|gets?|automatically|` + made + `)\W+)*$`)
	clerks   = regexp.MustCompile(`(?i)^\s+(certbot|lego|acme|mozilla|ssl-config|let'?s ?encrypt|openssl)`)
)

// pattern matches one of the sentences. Spaces in them match what separates words in a comment.
func pattern(sentences ...string) *regexp.Regexp {
	return regexp.MustCompile(`(?im)` + strings.ReplaceAll(strings.Join(sentences, "|"), " ", gap))
}

// cues are parts of words. Each sentence of clearly and anywhere has one.
var cues = strings.Fields("file config .cfg edit modif change touch alter generated {{ {% <% _version _md5hash " +
	strings.NewReplacer("(", "", ")", "", "|", " ").Replace(tools))

// longestSentence is over how many lines of comments a sentence may stretch.
const longestSentence = 5

// dropUnrelated replaces the comments that are far from any cue with a full stop. The patterns take more than a second for
// each megabyte.
func dropUnrelated(comments []string) {
	var written []int
	for i, comment := range comments {
		if comment != "" {
			written = append(written, i)
		}
	}
	related := make([]bool, len(written))
	for n, i := range written {
		lower := strings.ToLower(comments[i])
		if slices.ContainsFunc(cues, func(cue string) bool { return strings.Contains(lower, cue) }) {
			for near := max(n-longestSentence, 0); near <= min(n+longestSentence, len(written)-1); near++ {
				related[near] = true
			}
		}
	}
	for n, i := range written {
		if !related[n] {
			comments[i] = "."
		}
	}
}

// tool returns the index of the line that says that a tool writes the file, and what it says; "" if there is none.
func (f *file) tool() (at int, says string) {
	comments := make([]string, len(f.lines))
	first := len(f.lines) // the line where the first section begins
	for i, l := range f.lines {
		words, comment := split(l)
		if len(words) > 0 {
			first = min(first, i)
		}
		if strings.Contains(strings.ToLower(l), "dataplaneapi") {
			return i, "dataplaneapi"
		}
		comments[i] = strings.TrimRight(comment, "\r\n")
	}
	dropUnrelated(comments[first:])
	text := strings.Join(comments, "\n") + "\n"
	top := len(strings.Join(comments[:first], "\n"))
	for _, search := range []struct {
		what *regexp.Regexp
		in   string
	}{{clearly, text}, {anywhere, text}, {atTop, text[:top]}} {
		for _, found := range search.what.FindAllStringIndex(search.in, -1) {
			start := strings.LastIndexByte(text[:found[0]], '\n') + 1
			other := material.MatchString(text[start:found[0]]) || clerks.MatchString(text[found[1]:])
			if search.what == clearly || !other {
				return strings.Count(text[:found[0]], "\n"), oneline.Of(strings.ReplaceAll(text[found[0]:found[1]], "#", " "))
			}
		}
	}
	return 0, ""
}

// FindTool returns the number of the line that says that a tool writes a file with # comments, and what it says; "" if there
// is none.
func FindTool(text string) (line int, says string) {
	at, says := (&file{lines: strings.SplitAfter(text, "\n")}).tool()
	return at + 1, says
}
