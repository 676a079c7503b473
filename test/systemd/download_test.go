//go:build machines

package systemd

import (
	"io"
	"net/http"
	"testing"
)

// download is a page that never ends.
type download struct {
	body io.ReadCloser
	cut  chan struct{} // closed when it has ended
}

func newDownload(t *testing.T, at string) *download {
	t.Helper()
	resp, err := http.Get("http://" + at + endless)
	if err != nil {
		t.Fatal(err)
	}
	d := &download{resp.Body, make(chan struct{})}
	go func() {
		defer close(d.cut)
		_, _ = io.Copy(io.Discard, resp.Body)
	}()
	return d
}

// stop ends it, and reports whether something else has done so before.
func (d *download) stop() (cut bool) {
	select {
	case <-d.cut:
		cut = true
	default:
	}
	d.body.Close()
	<-d.cut
	return cut
}
