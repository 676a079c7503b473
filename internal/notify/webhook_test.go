package notify

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// request is a request to a webhook.
type request struct {
	method, uri, contentType string
	body                     map[string]any
}

// hookServer answers every request with status and text, and returns the requests in a channel.
func hookServer(t *testing.T, status int, text string) (*httptest.Server, chan request) {
	t.Helper()
	got := make(chan request, 10)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data, err := io.ReadAll(r.Body)
		in := request{method: r.Method, uri: r.RequestURI, contentType: r.Header.Get("Content-Type")}
		if err == nil {
			err = json.Unmarshal(data, &in.body)
		}
		if err != nil {
			t.Errorf("%v: %s", err, data)
		}
		got <- in
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, text)
	}))
	t.Cleanup(s.Close)
	return s, got
}

func TestGenericWebhook(t *testing.T) {
	s, got := hookServer(t, 204, "")
	to, err := parseTarget("generic+" + s.URL + "/alert/tokentoken?key=hushhush")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := to.sendMessage(t.Context(), testMessage); err != nil {
		t.Fatal(err)
	}
	r := <-got
	if r.method != "POST" || r.uri != "/alert/tokentoken?key=hushhush" || r.contentType != "application/json" {
		t.Errorf("got %+v", r)
	}
	for key, want := range map[string]any{
		"title": "buoy web: warning: lb1 has taken 203.0.113.10 from lb2", "message": testMessage.Text,
		"severity": "warning", "cluster": "web", "node": "lb1",
		"kind": "moved", "subject": "203.0.113.10", "from": "lb2", "over": false, "reason": testMessage.Reason, "state": nil,
		"term": 7.0, "leader": "lb1", "since": "2026-11-26T12:00:00Z", "at": "2026-11-26T12:00:00Z", "times": 1.0,
	} {
		if r.body[key] != want {
			t.Errorf("%s is %v, want %v", key, r.body[key], want)
		}
	}
}

func TestSlack(t *testing.T) {
	for _, url := range []string{"slack://T0ABCDEFG/B0ABCDEFG/abcdEFGH0123456789abcdef", "slack://hook:T0ABCDEFG-B0ABCDEFG-abcdEFGH0123456789abcdef@webhook"} {
		s, got := hookServer(t, 200, "ok")
		to, err := parseTarget(url)
		if err != nil {
			t.Fatal(err)
		}
		hook := to.(*webhook)
		if hook.url != "https://hooks.slack.com/services/T0ABCDEFG/B0ABCDEFG/abcdEFGH0123456789abcdef" {
			t.Errorf("it would ask %s", hook.url)
		}
		hook.url = s.URL
		m := testMessage
		m.Title += " <!channel> & co"
		if _, err := to.sendMessage(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		want := "*buoy web: warning: lb1 has taken 203.0.113.10 from lb2 &lt;!channel&gt; &amp; co*\n" + testMessage.Text
		if r := <-got; len(r.body) != 1 || r.body["text"] != want {
			t.Errorf("got %+v", r)
		}
	}
}

func TestSlackBodyAtAnyURL(t *testing.T) {
	const path = "/hooks/tokentoken/slack?key=hushhush"
	to, err := parseTarget("slack+https://chat.example.com:8065" + path)
	if err != nil {
		t.Fatal(err)
	}
	hook := to.(*webhook)
	if hook.url != "https://chat.example.com:8065"+path || to.displayName() != "slack+https://chat.example.com:8065" {
		t.Errorf("%s would ask %s", to.displayName(), hook.url)
	}
	s, got := hookServer(t, 403, "tokentoken and hushhush are wrong")
	hook.url = s.URL + path
	_, err = to.sendMessage(t.Context(), testMessage)
	checkRedacted(t, err, "403")
	if r := <-got; len(r.body) != 1 || r.body["text"] != "*"+testMessage.Title+"*\n"+testMessage.Text {
		t.Errorf("got %+v", r)
	}
}

// TestWebhookErrorsHoldNoSecret: no error holds the URL, with which every reader of the log could post.
func TestWebhookErrorsHoldNoSecret(t *testing.T) {
	for status, text := range map[int]string{
		403: "bad token tokentoken", 500: "at /alert/tokentoken?key=hushhush", 302: "", 404: "no_service",
	} {
		s, got := hookServer(t, status, text)
		to, err := parseTarget("generic+" + s.URL + "/alert/tokentoken?key=hushhush")
		if err != nil {
			t.Fatal(err)
		}
		_, err = to.sendMessage(t.Context(), testMessage)
		checkRedacted(t, err, http.StatusText(status))
		<-got
		select {
		case r := <-got:
			t.Errorf("went on to %+v", r)
		default:
		}
		s.Close()
		_, err = to.sendMessage(t.Context(), testMessage)
		checkRedacted(t, err, "refused")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = to.sendMessage(ctx, testMessage)
		checkRedacted(t, err, "canceled")
		if name := to.displayName(); strings.Contains(name, "alert") || !strings.HasPrefix(name, "generic+http://127.0.0.1:") {
			t.Errorf("name %q", name)
		}
	}
}

func checkRedacted(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil {
		t.Error("no error")
		return
	}
	if !strings.Contains(err.Error(), want) {
		t.Errorf("%v: no %q", err, want)
	}
	for _, secret := range []string{"tokentoken", "hush"} {
		if strings.Contains(err.Error(), secret) {
			t.Errorf("the secret is in: %v", err)
		}
	}
}
