package notify

import (
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
)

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

// loadTargets returns the targets of all entries of the configuration key alerts, each once. The error is an *Error.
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
			if !slices.ContainsFunc(all, t.isSameAs) {
				all = append(all, t)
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

// loadEntry reads one entry: a URL, or file:PATH for a file with one URL a line.
func loadEntry(entry string) ([]urlTarget, error) {
	path, isFile := strings.CutPrefix(entry, "file:")
	if !isFile {
		t, err := parseTarget(entry)
		return splitByRecipient(t, entry), err
	}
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
		t, err := parseTarget(line)
		if err != nil {
			return nil, file.Errorf(err, "line %d: %v", i+1, err)
		}
		targets = append(targets, splitByRecipient(t, line)...)
	}
	if len(targets) == 0 {
		return nil, remedy.Add(file.Errorf(nil, "contains no URL"), "write one per line, or remove the entry")
	}
	return targets, nil
}
