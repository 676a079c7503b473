package api

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // the parts of the page
	"encoding/base64"
	"html/template"
	"net/http"
	"regexp"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The status page is one document that loads no other files. The server renders it completely; page.js only
// fetches it again.
var (
	//go:embed page.html
	pageHTML string
	//go:embed page.css
	pageCSS string
	//go:embed page.js
	pageJS string

	pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{
		"style":   func() template.HTML { return template.HTML("<style>" + pageCSS + "</style>") },
		"script":  func() template.HTML { return template.HTML("<script>" + pageJS + "</script>") },
		"ago":     view.Ago,
		"clock":   formatClock,
		"count":   view.FormatCount,
		"icon":    formatIcon,
		"verdict": view.HealthLabel,
		"whole":   keepWordsWhole,
		"millis":  view.FormatMillis,
		"check":   func(c view.Check) string { return view.Member{Checks: []view.Check{c}}.ChecksText() },
		"age":     func(now, t time.Time) int { return int(max(now.Sub(t), 0).Seconds()) },
	}).Parse(pageHTML))

	// pagePolicy allows only the page's own style and script, and the worker that the script starts.
	pagePolicy = "default-src 'none'; style-src " + formatPolicyHash(pageCSS) + "; script-src " + formatPolicyHash(pageJS) +
		"; worker-src blob:; connect-src 'self'; img-src data:" +
		"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)

var hyphenated = regexp.MustCompile(`\S+-\S+`)

// keepWordsWhole returns text as HTML, with a span around each word that has a hyphen. Browsers would otherwise break a
// name at the hyphen.
func keepWordsWhole(text string) template.HTML {
	return template.HTML(hyphenated.ReplaceAllString(template.HTMLEscapeString(text), "<span>$0</span>"))
}

// formatPolicyHash returns the hash by which a Content-Security-Policy allows the inline style or script source.
func formatPolicyHash(source string) string {
	sum := sha256.Sum256([]byte(source))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// servePage serves GET /, the status page. An open page names the state that it shows in If-None-Match, and gets only
// the time while that state lasts.
func (v *sharedViewer) servePage(w http.ResponseWriter, r *http.Request) {
	if !v.Alive() { // The status would be that of the loop's last step.
		w.Header().Set("Refresh", "5") // A tab that loads this answer has no script to recover with.
		writeText(w, false, "", loopHangs)
		return
	}
	current := v.recent.getSnapshot(r.Context())
	h, tag := w.Header(), `W/"`+current.id()+`"` // The tag is weak, because the times on the page change without it.
	h.Set("Cache-Control", "no-store")
	h.Set("ETag", tag)
	h.Set("Buoy-Time", formatClockWithZone(current.Time))
	if r.Header.Get("If-None-Match") == tag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	current.makeAnswer("page", current.writePage).send(w)
}

// writePage renders the status page.
func (s *snapshot) writePage(w http.ResponseWriter) {
	var body bytes.Buffer
	if err := pageTemplate.Execute(&body, newPage(s)); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", pagePolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	_, _ = w.Write(body.Bytes())
}
