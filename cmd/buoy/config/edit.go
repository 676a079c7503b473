package config

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// Update holds new values for an existing configuration. Fields that are zero change nothing.
type Update struct {
	Check                     int // the index of the haproxy check that gets Socket and Monitor
	Socket, Monitor           string
	Insecure, MonitorOptional bool // ignored unless Monitor is set
	Ports                     []uint16
}

// ErrLayout means that [Config.Edit] cannot change the values without touching other parts of the file, because of how
// the file is written.
var ErrLayout = errors.New("its layout does not let buoy change these values alone")

const byteOrderMark = "\ufeff"

// Edit returns the text of c with the values of u. All else stays as the operator has written it, including comments.
func (c *Config) Edit(u Update) (string, error) {
	edited, err := c.editSource(func(text source) source {
		for _, p := range c.findChangedCheckKeys(u) {
			text = text.setInCheck(u.Check, p)
		}
		if c.changesPorts(u) {
			text = text.setKey(text.parse(), pair{"ports", portsToList(u.Ports)})
		}
		return text
	})
	if err != nil || !c.differsOnlyBy(u, *edited) {
		return "", ErrLayout
	}
	return edited.Source, nil
}

// AddPair returns the text of c with `pair: true`. All else stays, as with [Config.Edit].
func (c *Config) AddPair() (string, error) {
	edited, err := c.editSource(func(text source) source { return text.setKey(text.parse(), pair{"pair", true}) })
	if err != nil {
		return "", ErrLayout
	}
	want := *c
	want.Source, want.Warnings, want.Pair = edited.Source, edited.Warnings, true
	if !reflect.DeepEqual(want, *edited) {
		return "", ErrLayout
	}
	return edited.Source, nil
}

// editSource applies edit to the text of c, and parses the result.
func (c *Config) editSource(edit func(source) source) (*Config, error) {
	plain, hasMark := strings.CutPrefix(c.Source, byteOrderMark)
	decoded, err := textfile.Decode([]byte(c.Source))
	if err != nil || strings.ReplaceAll(plain, "\r\n", "\n") != decoded {
		return nil, ErrLayout // The parser's positions refer to a decoded text, as with a file in UTF-16.
	}
	text := edit(source(plain))
	if hasMark {
		text = byteOrderMark + text
	}
	return Parse("the new configuration", []byte(text))
}

// FormatUpdate returns the values that u changes in c as YAML, or "" if u changes nothing.
func (c *Config) FormatUpdate(u Update) string {
	var top mapping
	if values := c.findChangedCheckKeys(u); len(values) > 0 {
		top = top.withKey("checks", []any{mapping{{"haproxy", values}}})
	}
	if c.changesPorts(u) {
		top = top.withKey("ports", portsToList(u.Ports))
	}
	return top.String()
}

// changesPorts reports whether the key ports has to be written. Without that key, the ports follow the monitor URL.
func (c *Config) changesPorts(u Update) bool {
	if len(u.Ports) == 0 {
		return false
	}
	followsMonitor := findEntry(source(c.Source).parse(), "ports") == nil && c.findChangedCheckKeys(u).findKey("monitor") >= 0
	return followsMonitor || !hasSamePorts(c.Ports, u.Ports)
}

// findChangedCheckKeys returns the keys of the haproxy check that u changes, with their new values.
func (c *Config) findChangedCheckKeys(u Update) (values mapping) {
	old := *c.Checks[u.Check].HAProxy
	updated := u.applyTo(old)
	isOptional := func(h HAProxyCheck) bool { return h.MonitorOptional == healthcheck.TolerateAll }
	for _, key := range []struct {
		name       string
		old, value any
	}{
		{"socket", old.Socket, updated.Socket},
		{"monitor", old.Monitor, updated.Monitor},
		{"monitor_optional", isOptional(old), isOptional(updated)},
		{"insecure", old.Request.Insecure, updated.Request.Insecure},
	} {
		if key.value != key.old {
			values = values.withKey(key.name, key.value)
		}
	}
	return values
}

// applyTo returns h with the values of u.
func (u Update) applyTo(h HAProxyCheck) HAProxyCheck {
	h.Socket = cmp.Or(u.Socket, h.Socket)
	h.FindsMonitor = h.FindsMonitor && u.Socket == "" && u.Monitor == ""
	if u.Monitor != "" {
		h.Monitor, h.MonitorOptional, h.Request.Insecure = u.Monitor, healthcheck.TolerateNothing, u.Insecure
		if u.MonitorOptional {
			h.MonitorOptional = healthcheck.TolerateAll
		}
	}
	return h
}

// differsOnlyBy reports whether edited equals c with the values of u applied.
func (c *Config) differsOnlyBy(u Update, edited Config) bool {
	want := *c
	want.Source, want.Warnings = edited.Source, edited.Warnings
	want.Checks = slices.Clone(c.Checks)
	want.Checks[u.Check].HAProxy = new(u.applyTo(*c.Checks[u.Check].HAProxy))
	want.Ports, want.FindsPorts = edited.Ports, edited.FindsPorts
	return (len(u.Ports) == 0 || hasSamePorts(edited.Ports, u.Ports)) && reflect.DeepEqual(want, edited)
}

func hasSamePorts(a, b []uint16) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func portsToList(ports []uint16) (list []any) {
	for _, p := range ports {
		list = append(list, p)
	}
	return list
}
