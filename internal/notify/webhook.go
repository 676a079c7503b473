package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// webhook posts JSON to a URL. The URL is a secret, because it is all that a client needs to post.
type webhook struct {
	label  string
	url    string
	body   func(message) any
	redact func(error) error
}

// genericBody returns the whole message, for programs.
func genericBody(m message) any { return m }

// slackBody returns the message in the format of Slack's incoming webhooks
// (https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks/). Mattermost and Discord accept it too.
func slackBody(m message) any {
	return struct {
		Text string `json:"text"`
	}{"*" + slackEscapes.Replace(m.Title) + "*\n" + slackEscapes.Replace(m.Text)}
}

// slackEscapes escapes Slack's markup for links and mentions.
var slackEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

func (w *webhook) displayName() string { return w.label }

// sendMessage posts m. An answer other than 2xx is an error.
func (w *webhook) sendMessage(ctx context.Context, m message) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	body, err := json.Marshal(w.body(m))
	if err != nil {
		return "", err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(body))
	if err != nil {
		return "", w.redact(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "buoy")
	proxy, err := selectProxy(req)
	if err != nil {
		return "", err
	}
	client := http.Client{
		// Alerts are rare, so a kept connection would be stale.
		Transport: &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true},
		// A redirect means that the URL is wrong, and could send the alert to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", explainProxy(proxy, w.redact(err))
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 200))
	answer := w.redact(fmt.Errorf("answered %s: %q", resp.Status, text))
	if resp.StatusCode/100 != 2 {
		return "", explainProxy(proxy, fmt.Errorf("it %w", answer))
	}
	return fmt.Sprintf("%s %v", w.label, answer), nil
}
