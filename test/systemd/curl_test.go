//go:build machines

package systemd

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/testutil"
)

// verifyingClient requests https://www.example.com/ again and again with curl, which verifies the certificate of each answer.
type verifyingClient struct {
	t      *testing.T
	caFile string
	end    context.CancelFunc
	done   sync.WaitGroup

	answered, failed atomic.Int64
	isFaultExpected  atomic.Bool
}

// curlRejectsCertificate is the exit status of curl if a certificate is expired, has another name, or has an unknown issuer.
const curlRejectsCertificate = 60

func newVerifyingClient(t *testing.T, deliver delivery, caFile string) *verifyingClient {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	c := &verifyingClient{t: t, caFile: caFile, end: end}
	t.Cleanup(func() { end(); c.done.Wait() })
	router := pollingClient{t: t}
	c.done.Go(func() {
		for clock.Sleep(ctx, 50*time.Millisecond) == nil {
			router.route(deliver())
			mayFail := c.isFaultExpected.Load()
			out, err := c.curl("--fail", "https://www.example.com/")
			if err == nil {
				c.answered.Add(1)
				continue
			}
			c.failed.Add(1)
			exit, _ := errors.AsType[*exec.ExitError](err)
			if exit == nil || exit.ExitCode() == curlRejectsCertificate || (!mayFail && !c.isFaultExpected.Load()) {
				t.Errorf("a request has failed: %v: %s", err, out)
			}
		}
	})
	return c
}

// curl sends one request to the member that has the address.
func (c *verifyingClient) curl(args ...string) (string, error) {
	args = append([]string{
		"--silent", "--show-error", "--max-time", "10", "--noproxy", "*", "--cacert", c.caFile, "--connect-to", "::" + anchor.String() + ":",
	}, args...)
	out, err := exec.CommandContext(context.Background(), "curl", args...).CombinedOutput()
	return string(out), err
}

// awaitAnswer waits until a request that began after this call has been answered.
func (c *verifyingClient) awaitAnswer() {
	c.t.Helper()
	wanted := c.answered.Load() + 2
	testutil.Eventually(c.t, "an answer with a valid certificate", func(context.Context) error {
		if c.answered.Load() < wanted {
			return fmt.Errorf("%d requests have failed", c.failed.Load())
		}
		return nil
	})
}

// mayFail runs do, which stops HAProxy or moves the address. Requests may fail meanwhile, but not because of a certificate.
func (c *verifyingClient) mayFail(do func()) {
	c.t.Helper()
	c.isFaultExpected.Store(true)
	do()
	c.awaitAnswer()
	c.isFaultExpected.Store(false)
}

// checkPort80 checks that port 80 redirects to HTTPS, unless the path is that of a challenge with a well-formed token.
func (c *verifyingClient) checkPort80() {
	c.t.Helper()
	for path, want := range map[string]string{
		"/":                                    "301 ",
		"/.well-known/acme-challenge/a-Z_9":    "200 text/plain",
		"/.well-known/acme-challenge/<script>": "301 ",
		"/.well-known/acme-challenge/a/b":      "301 ",
	} {
		if out, err := c.curl("--write-out", "%{http_code} %{content_type}", "http://www.example.com"+path); !strings.HasSuffix(out, want) {
			c.t.Errorf("%s: got %q and %v, want %q", path, out, err, want)
		}
	}
}

// stop ends the client, and logs what it has got.
func (c *verifyingClient) stop() {
	c.end()
	c.done.Wait()
	c.t.Logf("curl has verified %d answers, and %d requests have failed during faults and moves", c.answered.Load(), c.failed.Load())
}
