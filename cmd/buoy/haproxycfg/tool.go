package haproxycfg

import (
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// Parts of the patterns below. A sentence may continue on the next line of a comment.
const (
	wordGap      = `[\s#*=-]+`
	toolNames    = `(ansible|puppet|chef|salt|saltstack|terraform|cfengine|rudder|juju|confd|consul-template|kolla|octavia|synapse)`
	fileWords    = `(file|config|configuration|\S*\.cfg)`
	byWords      = `(by|with|via|using|from|through)`
	managedWords = `(managed|maintained|controlled|generated|rendered|templated|deployed|provisioned|configured)`
)

// These patterns match comments that say that a tool writes the file, or a part of it. A match of toolMarkers always counts.
// A match of the other two does not count if it is about another subject, such as certificates. headerPhrases count only
// above the first section.
var (
	// The Data Plane API writes the second marker.
	toolMarkers      = compilePhrases(toolNames+`[\s-]+managed`, `#\s*_(version|md5hash)\s*=`)
	generatedPhrases = compilePhrases(
		fileWords+` ((is|was|has|been|being|gets|automatically|auto|dynamically|centrally) )*`+managedWords+` `+byWords,
		fileWords+` (is|was|will|gets) (be )?(automatically|auto-?|periodically|regularly) ?\w+ed`,
		fileWords+` (is|will be|gets|may be) (overwritten|regenerated|replaced|rewritten)`,
		`(do not|don'?t|never|not to) (manually )?(edit|modify|change|touch|alter) (this|the) `+fileWords,
		`(do not|don'?t|never) (edit|modify|change|touch|alter) (it )?(by hand|manually|directly)`,
		`(changes|edits|modifications)\b[^.]{0,80} (will|may|might|can|would) (be|get) (lost|overwritten|overridden|reverted|discarded|replaced|undone|erased|removed)`,
		`auto(matic|matical+y|-)? ?generated (file|config|by|section|block)`,
		`(\{\{.*\}\}|\{%.*%\}|<%.*%>)`,
	)
	headerPhrases = compilePhrases(
		`(do not|don'?t|never) (edit|modify|change|touch)\b`,
		`auto(matic|matical+y|-)? ?(generated|managed|updated)`,
		`^\W*(this is )?`+managedWords+` `+byWords,
		byWords+` `+toolNames+`\b`,
	)
	// otherSubject matches the text before a phrase that is not about this file, as in "certificates are managed by".
	// certificateTools matches the text after such a phrase: these tools never write haproxy.cfg.
	otherSubject     = regexp.MustCompile(`(?i)\b(certificates?|certs?|keys?|ciphers?|lists?|maps?|(tls|ssl) \w+)\W+((is|are|was|were|gets?|automatically|` + managedWords + `)\W+)*$`)
	certificateTools = regexp.MustCompile(`(?i)^\s+(certbot|lego|acme|mozilla|ssl-config|let'?s ?encrypt|openssl)`)
)

// compilePhrases returns a pattern that matches any of the sentences. A space in a sentence matches whatever separates words
// in a comment.
func compilePhrases(sentences ...string) *regexp.Regexp {
	return regexp.MustCompile(`(?im)` + strings.ReplaceAll(strings.Join(sentences, "|"), " ", wordGap))
}

// cues are parts of words for a quick first search. Each sentence of toolMarkers and generatedPhrases contains a cue.
var cues = strings.Fields("file config .cfg edit modif change touch alter generated {{ {% <% _version _md5hash " +
	strings.NewReplacer("(", "", ")", "", "|", " ").Replace(toolNames))

// maxSentenceLines is the number of comment lines over which a sentence may stretch.
const maxSentenceLines = 5

// dropUnrelatedComments replaces the comments that are far from any cue with a full stop. This saves time: the patterns take
// more than a second for each megabyte.
func dropUnrelatedComments(comments []string) {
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
			for near := max(n-maxSentenceLines, 0); near <= min(n+maxSentenceLines, len(written)-1); near++ {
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

// FindTool searches any text with # comments for a line that says that a tool writes the file. It returns the line's
// number and the words that say so. says is "" if there is no such line.
func FindTool(content string) (number int, says string) {
	lines := strings.SplitAfter(content, "\n")
	comments := make([]string, len(lines))
	first := len(lines) // the line where the first section begins
	for i, l := range lines {
		if w, _ := cutWord(l); w.raw != "" {
			first = min(first, i)
		}
		if containsFold(l, "dataplaneapi") {
			return i + 1, "dataplaneapi"
		}
		comments[i] = strings.TrimRight(line{text: l}.comment(), "\r\n")
	}
	dropUnrelatedComments(comments[first:])
	text := strings.Join(comments, "\n") + "\n"
	top := len(strings.Join(comments[:first], "\n"))
	for _, search := range []struct {
		what *regexp.Regexp
		in   string
	}{{toolMarkers, text}, {generatedPhrases, text}, {headerPhrases, text[:top]}} {
		for _, found := range search.what.FindAllStringIndex(search.in, -1) {
			start := strings.LastIndexByte(text[:found[0]], '\n') + 1
			other := otherSubject.MatchString(text[start:found[0]]) || certificateTools.MatchString(text[found[1]:])
			if search.what == toolMarkers || !other {
				says = oneline.Of(strings.ReplaceAll(text[found[0]:found[1]], "#", " "))
				return strings.Count(text[:found[0]], "\n") + 1, says
			}
		}
	}
	return 0, ""
}
