// Package haproxyfile generates the haproxy.cfg that the lab and other tests use, with the frontend www and the backend app.
package haproxyfile

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// MonitorPath is the path of the monitor URL.
const MonitorPath = "/buoy-health"

// File is a whole haproxy.cfg in HTTP mode.
type File struct {
	// Socket is the path of the stats socket. Every user may read from it.
	Socket string
	// SocketRights replace "level user" at the stats socket.
	SocketRights   string
	MaxConnections int
	// Global has more lines for the section global.
	Global []string
	// IdleTimeout is how long a client or a tunnel may be silent; 5 s if it is 0.
	IdleTimeout time.Duration
	Site
}

// Site is the part of a haproxy.cfg that follows the sections global and defaults.
type Site struct {
	// Binds has the arguments of each line bind.
	Binds []string
	// HasMonitor adds the monitor URL.
	HasMonitor bool
	// Rules has more lines for the frontend.
	Rules []string
	// Backend has the lines of the backend. Without any, there is no backend.
	Backend []string
	// Route is the line that chooses the backend. If it is empty, app is the default backend.
	Route string
	// Sections follow at the end.
	Sections []string
}

// String returns the text of the file.
func (f File) String() string {
	global := []string{"stats socket " + f.Socket + " mode 666 " + cmp.Or(f.SocketRights, "level user"), fmt.Sprint("maxconn ", f.MaxConnections)}
	idle := cmp.Or(f.IdleTimeout, 5*time.Second).Milliseconds()
	defaults := []string{
		"mode http", "timeout connect 1s", "timeout server 5s", fmt.Sprintf("timeout client %dms", idle), fmt.Sprintf("timeout tunnel %dms", idle),
	}
	return formatSection("global", append(global, f.Global...)) + formatSection("defaults", defaults) + f.Site.String()
}

// String returns the text of the site's sections.
func (s Site) String() string {
	var frontend []string
	for _, bind := range s.Binds {
		frontend = append(frontend, "bind "+bind)
	}
	if s.HasMonitor {
		frontend = append(frontend, "monitor-uri "+MonitorPath)
	}
	frontend = append(frontend, s.Rules...)
	backend := ""
	if len(s.Backend) > 0 {
		frontend = append(frontend, cmp.Or(s.Route, "default_backend app"))
		backend = formatSection("backend app", s.Backend)
	}
	var text strings.Builder
	text.WriteString(formatSection("frontend www", frontend) + backend)
	for _, section := range s.Sections {
		text.WriteString("\n" + section + "\n")
	}
	return text.String()
}

// formatSection indents the lines with tabs, as Debian's file does.
func formatSection(title string, lines []string) string {
	return "\n" + title + "\n\t" + strings.Join(lines, "\n\t") + "\n"
}
