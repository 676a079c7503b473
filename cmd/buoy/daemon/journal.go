package daemon

import (
	"bytes"
	"fmt"
	"io"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/hashicorp/go-hclog"
)

// journalWriter writes lines in the format that systemd's journal reads from a service: with the priority in angle
// brackets (sd-daemon(3)), and without the time.
type journalWriter struct{ io.Writer }

var _ hclog.LevelWriter = journalWriter{}

// ForJournal wraps w, which is standard error, in the journal's format if the journal reads it. Otherwise it returns w.
func ForJournal(w io.Writer) io.Writer {
	if read, err := journal.StderrIsJournalStream(); err == nil && read {
		return journalWriter{w}
	}
	return w
}

// Write writes text with the priority of an error. The only text without a level is the error that ends a command.
func (w journalWriter) Write(p []byte) (int, error) { return w.LevelWrite(hclog.Error, p) }

// LevelWrite writes one message. Each of its lines becomes an entry.
func (w journalWriter) LevelWrite(level hclog.Level, p []byte) (int, error) {
	var priority journal.Priority
	switch level {
	case hclog.Error:
		priority = journal.PriErr
	case hclog.Warn:
		priority = journal.PriWarning
	case hclog.Debug, hclog.Trace:
		priority = journal.PriDebug
	default:
		priority = journal.PriInfo
	}
	var entries bytes.Buffer
	for line := range bytes.Lines(p) {
		fmt.Fprintf(&entries, "<%d>%s", priority, line)
	}
	if _, err := w.Writer.Write(entries.Bytes()); err != nil {
		return 0, err
	}
	return len(p), nil
}
