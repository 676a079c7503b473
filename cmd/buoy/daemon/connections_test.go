package daemon

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// TestNewConnections has lb1 test its connections. lb2 is up at first, and lb3 is down.
func TestNewConnections(t *testing.T) {
	goesDown := func(m *view.Member) { m.State = view.StateUnreachable }
	for name, c := range map[string]struct {
		err       error // of the first failures attempts
		failures  int
		meanwhile func(lb2 *view.Member)
		want      []view.Code
	}{
		"packets are dropped": {context.DeadlineExceeded, 3, nil, []view.Code{view.PortClosed}},
		"the port is refused": {fmt.Errorf("dial: %w", syscall.ECONNREFUSED), 3, nil, []view.Code{view.PortClosed}},
		"a router rejects":    {&net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}, 3, nil, []view.Code{view.PortClosed}},
		"another secret":      {x509.UnknownAuthorityError{}, 3, nil, []view.Code{view.HandshakeFails}},
		"some packets lost":   {context.DeadlineExceeded, 2, nil, nil},
		"a reboot":            {context.DeadlineExceeded, 3, goesDown, nil},
		"a restart":           {syscall.ECONNREFUSED, 3, func(m *view.Member) { m.CatchingUp = true }, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			status, attempts := viewtest.Status(time.Now()), 0
			tester := connectionTester{
				ownView: status.Clone, status: func(context.Context) view.Diagnosis { return status.Clone().Diagnosis },
				dial: func(_ context.Context, _, id string) (net.Conn, error) {
					if id != "lb2-x" {
						t.Errorf("%s: %s is tested", name, id)
					}
					if c.meanwhile != nil {
						c.meanwhile(&status.Members[1])
					}
					attempts++
					if attempts <= c.failures {
						return nil, c.err
					}
					conn, _ := net.Pipe()
					return conn, nil
				},
			}
			var got []view.Code
			for _, f := range tester.findFaults(t.Context()) {
				got = append(got, f.Code)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		})
	}
}
