package hostcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/remedy"
)

const (
	// ClockSlack is the largest offset of a clock that is not reported. With NTP the offset is far smaller.
	ClockSlack = time.Minute
	// SetClock is the remedy for a wrong clock.
	SetClock remedy.Command = "sudo timedatectl set-ntp true"
)

var (
	// ErrNoClock means that the provider has no API with a clock.
	ErrNoClock = errors.New("the provider has no API to compare the clock with")
	// ErrWrongClock is wrapped by the error about a clock that is off by more than ClockSlack.
	ErrWrongClock = errors.New("the clock differs from the API's")
)

// MeasureClockOffset returns how far this machine's clock is ahead of the clock of p's API, in whole seconds. If the
// offset exceeds ClockSlack, the error wraps ErrWrongClock. The request does not contain the token.
func MeasureClockOffset(ctx context.Context, p config.Provider) (ahead time.Duration, err error) {
	if p.Cloud == nil {
		return 0, ErrNoClock
	}
	apiURL, err := wiring.FindAPIURL(ctx, p)
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, apiURL, nil)
	if err != nil {
		return 0, err
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DisableKeepAlives = true
	// With a wrong clock, the certificate may look invalid. The request contains nothing secret.
	t.TLSClientConfig = &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}
	resp, err := t.RoundTrip(req) // Every answer has a date, even a redirect.
	if err != nil {
		return 0, err
	}
	resp.Body.Close()
	apiTime, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return 0, err
	}
	ahead = time.Since(apiTime).Round(time.Second)
	if ahead.Abs() > ClockSlack {
		text := fmt.Sprintf("the clock is %v %s the API's", ahead.Abs().Round(ClockSlack), DescribeOffset(ahead))
		err = remedy.Add(detailedError{ErrWrongClock, text}, "synchronize it: %s", SetClock)
	}
	return ahead, err
}

// DescribeOffset returns "ahead of" for a positive offset, and otherwise "behind".
func DescribeOffset(ahead time.Duration) string {
	if ahead > 0 {
		return "ahead of"
	}
	return "behind"
}

// checkDNS returns an error if this machine cannot resolve the name of the cloud's API or, if a proxy is set, of the
// proxy.
func checkDNS(ctx context.Context, apiURL string) error {
	hop, err := findFirstHop(apiURL)
	if err != nil {
		return err
	}
	host := hop.Hostname()
	if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
		// The resolver's error is left out, because the numbers in its text change with every attempt.
		return remedy.Add(fmt.Errorf("DNS does not resolve %s", host), "check /etc/resolv.conf, and test it: %s", remedy.Commandf("getent hosts %s", host))
	}
	return nil
}
