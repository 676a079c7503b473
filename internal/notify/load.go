package notify

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
)

// Entry is an item of the configuration key alerts, or a line of a file of URLs.
type Entry struct {
	Least  view.Severity // the word before Target; empty if there is none
	Target string        // a URL, or file:PATH
}

var (
	// leadingSeverity matches a severity at the start of an entry, and what separates it from the target.
	leadingSeverity = regexp.MustCompile(`^(?i)(info|warning|critical)(?:[ \t]*:[ \t]*|[ \t]+|$)`)
	// leadingWords matches an entry in which other text stands before the target.
	leadingWords = regexp.MustCompile(`^[^/]*[ \t](?:[\w+]+://|file:)`)
)

// ParseEntry splits text into the severity and the target, which it does not check. Its error does not quote text,
// because a misplaced word may be a password.
func ParseEntry(text string) (Entry, error) {
	entry := Entry{Target: strings.TrimSpace(text)}
	if match := leadingSeverity.FindStringSubmatch(entry.Target); match != nil {
		entry = Entry{view.Severity(strings.ToLower(match[1])), entry.Target[len(match[0]):]}
	}
	const allowed = "allowed: one of info, warning and critical, and then the URL on the same line"
	switch {
	case entry.Least != "" && entry.Target == "":
		return Entry{}, remedy.Add(errors.New("no URL follows the severity"), allowed)
	case leadingWords.MatchString(entry.Target):
		return Entry{}, remedy.Add(errors.New("unknown word before the URL"), allowed)
	}
	return entry, nil
}

// File returns the path of the file of URLs that e names. isFile is false if e is a URL.
func (e Entry) File() (path string, isFile bool) { return strings.CutPrefix(e.Target, "file:") }

// WithFile returns an entry with the severity of e for the file of URLs at path.
func (e Entry) WithFile(path string) Entry { return Entry{e.Least, "file:" + path} }

// String returns e in the form that ParseEntry reads. The result holds the secrets of the URL.
func (e Entry) String() string {
	if e.Least == "" {
		return e.Target
	}
	return string(e.Least) + " " + e.Target
}

// urlTarget is a target with its URL and, for mail, its recipient. Together they identify it.
type urlTarget struct {
	target
	url, recipient string
	least          view.Severity // the least severity that the target gets; empty if it gets all alerts
}

func (t urlTarget) isSameAs(other urlTarget) bool {
	return t.url == other.url && t.recipient == other.recipient
}

// splitByRecipient returns a target for each recipient of t, or only t if it is a webhook.
func splitByRecipient(t target, url string) (all []urlTarget) {
	shared, isMail := t.(*mailer)
	if !isMail {
		return []urlTarget{{target: t, url: url}}
	}
	for _, recipient := range shared.to {
		own := *shared
		own.recipient = recipient
		all = append(all, urlTarget{target: &own, url: url, recipient: recipient})
	}
	return all
}

// loadTargets returns the targets of all entries of the configuration key alerts, each once. A target that is
// listed several times has the lowest of its severities. The error is an *Error.
func loadTargets(entries []string) ([]urlTarget, error) {
	var all []urlTarget
	for i, entry := range entries {
		targets, err := loadEntry(entry)
		if err != nil {
			return nil, &Error{fmt.Sprintf("alerts[%d]", i), err}
		}
		for _, t := range targets {
			for _, earlier := range all {
				t.joinAccount(earlier)
			}
			if k := slices.IndexFunc(all, t.isSameAs); k < 0 {
				all = append(all, t)
			} else if t.least.IsBelow(all[k].least) {
				all[k].least = t.least
			}
		}
	}
	return all, nil
}

// CheckURL returns an error, without secrets, if url is no valid alert URL.
func CheckURL(url string) error {
	_, err := parseTarget(url)
	return err
}

// loadEntry returns the targets of one entry of the configuration.
func loadEntry(text string) ([]urlTarget, error) {
	entry, err := ParseEntry(text)
	if err != nil {
		return nil, err
	}
	if path, isFile := entry.File(); isFile {
		return loadFile(path, entry.Least)
	}
	return entry.parseTargets()
}

// parseTargets returns the targets of e, which is a URL.
func (e Entry) parseTargets() ([]urlTarget, error) {
	t, err := parseTarget(e.Target)
	if err != nil {
		return nil, err
	}
	targets := splitByRecipient(t, e.Target)
	for i := range targets {
		targets[i].least = e.Least
	}
	return targets, nil
}

// loadFile returns the targets in a file with one URL a line. The lines without a severity get defaultLeast.
func loadFile(path string, defaultLeast view.Severity) ([]urlTarget, error) {
	file := textfile.Private{Name: "file", Path: path, Create: "write the URLs into it, one per line, mode 0600"}
	text, err := file.Read()
	if err != nil {
		return nil, err
	}
	var targets []urlTarget
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		ofLine, err := parseLine(line, defaultLeast)
		if err != nil {
			return nil, file.Errorf(err, "line %d: %v", i+1, err)
		}
		targets = append(targets, ofLine...)
	}
	if len(targets) == 0 {
		return nil, remedy.Add(file.Errorf(nil, "contains no URL"), "write one per line, or remove the entry")
	}
	return targets, nil
}

// parseLine returns the targets of a line of a file. They get defaultLeast if the line has no severity.
func parseLine(line string, defaultLeast view.Severity) ([]urlTarget, error) {
	entry, err := ParseEntry(line)
	if err != nil {
		return nil, err
	}
	entry.Least = cmp.Or(entry.Least, defaultLeast)
	return entry.parseTargets()
}
