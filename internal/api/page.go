package api

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // the parts of the page
	"encoding/base64"
	"html/template"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The status page is one document that loads no other files. The server renders it completely; page.js only
// fetches it again after a change.
var (
	//go:embed page.html
	pageHTML string
	//go:embed page.css
	pageCSS string
	//go:embed page.js
	pageJS string

	pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{
		"style":  func() template.HTML { return template.HTML("<style>" + pageCSS + "</style>") },
		"script": func() template.HTML { return template.HTML("<script>" + pageJS + "</script>") },
		"ago":    view.Ago, "duration": view.FormatMillis,
		"clock":   func(t time.Time) string { return t.Local().Format(time.DateTime) },
		"verdict": view.HealthLabel, "whole": whole, "commands": markCommands, "failed": listFailedChecks,
		"age": func(now, t time.Time) int { return int(max(now.Sub(t), 0).Seconds()) },
	}).Parse(pageHTML))

	// pagePolicy allows only the page's own style and script.
	pagePolicy = "default-src 'none'; style-src " + hashOf(pageCSS) + "; script-src " + hashOf(pageJS) +
		"; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)

var hyphenated = regexp.MustCompile(`\S+-\S+`)

// whole returns text with an element around each word that has a hyphen. Browsers would break a name there.
func whole(text string) template.HTML {
	return template.HTML(hyphenated.ReplaceAllString(template.HTMLEscapeString(text), "<span>$0</span>"))
}

func hashOf(source string) string {
	sum := sha256.Sum256([]byte(source))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// maxMoves is how many past moves the page shows; /history has them all.
const maxMoves = 6

// page serves GET /, the status page.
func (c *watcher) page(w http.ResponseWriter, r *http.Request) {
	var body bytes.Buffer
	s := c.current(r.Context())
	moves := slices.Clone(s.history[max(0, len(s.history)-maxMoves):])
	slices.Reverse(moves)
	if err := pageTemplate.Execute(&body, page{s, moves}); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", pagePolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
	_, _ = w.Write(body.Bytes())
}
