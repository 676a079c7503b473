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
	"github.com/buoy-lb/buoy/internal/remedy"
)

const (
	// ClockSlack is the largest error of a clock that is no problem. With NTP it is far smaller.
	ClockSlack = time.Minute
	// ClockRemedy is the remedy for a wrong clock.
	ClockRemedy = `run "sudo timedatectl set-ntp true"`
)

var (
	// ErrNoClock means that the provider has no API with a clock.
	ErrNoClock = errors.New("no API")
	// ErrWrongClock is wrapped by the error about a clock that is wrong.
	ErrWrongClock = errors.New("the API's")
)

// MeasureClockOffset returns how far this machine's clock is ahead of that of p's API, in whole seconds. The error is an
// ErrWrongClock if that is more than ClockSlack. It does not send the token.
func MeasureClockOffset(ctx context.Context, p config.Provider) (ahead time.Duration, err error) {
	if p.Cloud == nil {
		return 0, ErrNoClock
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, p.Cloud.APIURL, nil)
	if err != nil {
		return 0, err
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DisableKeepAlives = true
	// With a wrong clock, the certificate may look invalid. The request contains nothing secret.
	t.TLSClientConfig = &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}
	resp, err := t.RoundTrip(req) // every answer has a date, even a redirect
	if err != nil {
		return 0, err
	}
	resp.Body.Close()
	there, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return 0, err
	}
	if ahead = time.Since(there).Round(time.Second); ahead.Abs() > ClockSlack {
		err = remedy.Add(fmt.Errorf("the clock is %v %s %w", ahead.Abs().Round(ClockSlack), DescribeOffset(ahead), ErrWrongClock), ClockRemedy)
	}
	return ahead, err
}

// DescribeOffset returns how to call a clock that is ahead by this much.
func DescribeOffset(ahead time.Duration) string {
	if ahead > 0 {
		return "ahead of"
	}
	return "behind"
}

// CheckDNS returns an error if this machine cannot resolve the name of the cloud's API or, if there is one, of the proxy.
func CheckDNS(ctx context.Context, apiURL string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, apiURL, nil)
	if err != nil {
		return err
	}
	host := req.URL.Hostname()
	if proxy, err := http.ProxyFromEnvironment(req); err == nil && proxy != nil {
		host = proxy.Hostname()
	}
	if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil { // its text has other numbers each time
		return remedy.Add(fmt.Errorf("DNS does not resolve %s", host), `compare /etc/resolv.conf with "getent hosts %s"`, host)
	}
	return nil
}
