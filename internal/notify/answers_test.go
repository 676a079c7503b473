package notify

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// serveText answers each connection with text, and returns its address. With waits, the client speaks first.
func serveText(t *testing.T, text string, waits bool) *net.TCPAddr {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			if waits {
				conn.Read(make([]byte, 1))
			}
			io.WriteString(conn, text)
			io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	return l.Addr().(*net.TCPAddr)
}

func TestAnswersOfServersStayText(t *testing.T) {
	words := "odd\x1b[2J\u009b\u202e\x9b" + strings.Repeat("x", 5000)
	post := func(status int) *webhook {
		at := serveText(t, fmt.Sprintf("HTTP/1.1 %d %s\r\nContent-Length: 4\r\n\r\n\x1b[2J", status, words), true)
		return &webhook{label: "webhook", url: "http://" + at.String(), body: genericBody, redact: newRedactor()}
	}
	port := serveText(t, "554-"+words+"\r\n554 second line\r\n", false).Port
	smtp := &mailer{
		scheme: "smtp", host: "127.0.0.1", port: port, noTLS: true,
		account: newMailAccount(), from: "a@example.org", recipient: "b@example.org", redact: newRedactor(),
	}
	say := func(answer string, err error) string {
		if err != nil {
			return err.Error()
		}
		return answer
	}
	for _, said := range []string{
		say(post(200).sendMessage(t.Context(), message{})), say(post(500).sendMessage(t.Context(), message{})), say(smtp.sendMessage(t.Context(), message{})),
	} {
		if said != oneline.Clean(said) || !strings.Contains(said, "odd") || len(said) > 2*maxAnswer {
			t.Errorf("%.200q", said)
		}
	}
}
