package daemon

import (
	"io"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// newLogger returns the daemon's logger, which writes text or JSON as c says.
func newLogger(c config.Log, out io.Writer, level *logLevel) hclog.Logger {
	out = ForJournal(out)
	_, journal := out.(journalWriter)
	o := &hclog.LoggerOptions{
		Level: hclog.Trace, Exclude: level.isExcluded, Output: out, DisableTime: journal,
		TimeFormat: "2006-01-02 15:04:05.000", // The message "running" names the time zone once.
	}
	if c.Format == "json" {
		o.Name = "buoy"
		o.JSONFormat = true
		o.TimeFormat = ""
	}
	return hclog.New(o)
}

// logLevel is the level of a logger and all its children, and may be changed while they are in use. It replaces hclog's
// SyncParentLevel, which has a data race in v1.6.3.
type logLevel struct{ atomic.Int32 }

func (l *logLevel) set(c config.Log) { l.Store(int32(hclog.LevelFromString(c.Level))) }

func (l *logLevel) isExcluded(level hclog.Level, _ string, _ ...any) bool {
	return level < hclog.Level(l.Load())
}
