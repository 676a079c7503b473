package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestFindCloudCause makes each error twice, with other addresses, sockets and request numbers, as two members would have it.
func TestFindCloudCause(t *testing.T) {
	const unpaid = "There is currently an outstanding balance on your account, please visit the billing page to update your billing profile. "
	refusal := func(status int, message string) func(int) error {
		return func(n int) error {
			err, _ := cloudhttp.NewRefusalError(&http.Response{StatusCode: status}, "droplet", "", message, strings.Repeat(fmt.Sprint(n), 36))
			return err
		}
	}
	request := func(n int, err error) error {
		return cloudhttp.NewUnansweredError(&url.Error{Op: "Get", URL: fmt.Sprint("https://api.example/v2/", n), Err: err})
	}
	socket := func(n int, err error) error {
		return &net.OpError{Op: "read", Net: "tcp", Source: &net.TCPAddr{Port: n}, Addr: &net.TCPAddr{Port: 443}, Err: err}
	}
	keys := map[view.Cause]string{}
	for name, tc := range map[string]struct {
		newError func(n int) error
		want     string
	}{
		"a revoked token":   {refusal(401, "Unable to authenticate you"), "the token is wrong, expired or revoked (the API answers 401)"},
		"an unpaid account": {refusal(403, unpaid), fmt.Sprintf("the token lacks a right (the API answers 403 %q)", strings.TrimSpace(unpaid))},
		"a missing right":   {refusal(403, ""), "the token lacks a right (the API answers 403)"},
		"no explanation":    {refusal(400, "no: never"), `the API answers 400 "no: never"`},
		"another message":   {refusal(400, "not now"), `the API answers 400 "not now"`},
		"the API hangs":     {func(n int) error { return request(n, context.DeadlineExceeded) }, "no answer in time"},
		"the API closes":    {func(n int) error { return request(n, io.EOF) }, "EOF"},
		"a reset": {
			func(n int) error { return request(n, socket(n, os.NewSyscallError("read", syscall.ECONNRESET))) }, "read: connection reset by peer",
		},
		"no name server": {
			func(n int) error {
				return request(n, socket(n, &net.DNSError{Name: "api.example", Err: fmt.Sprintf("read udp :%d: i/o timeout", n), IsTimeout: true}))
			},
			"lookup api.example: no answer in time",
		},
		"an error without a type": {func(int) error { return assigner.Errorf(assigner.Own, "interface eth0 is down") }, "interface eth0 is down"},
	} {
		var causes []view.ErrorCause
		for n := 1; n <= 2; n++ {
			ip := netip.AddrFrom4([4]byte{203, 0, 113, byte(n)})
			err := &assigner.Error{Class: assigner.Own, Op: fmt.Sprint("self-test for ", ip), Err: fmt.Errorf("look up the holder: %w", tc.newError(n))}
			causes = append(causes, findCloudCause(errors.Join(err, errors.New("the error for a further address")), ip))
		}
		if causes[0] != causes[1] || causes[0].Text != tc.want {
			t.Errorf("%s: got %q, want %q twice", name, causes, tc.want)
		}
		if other, isTaken := keys[causes[0].Key]; isTaken {
			t.Errorf("%s and %s both have the key %q", name, other, causes[0].Key)
		}
		keys[causes[0].Key] = name
	}
}

func TestCauseOfAMissingAddressNamesIt(t *testing.T) {
	ip := netip.MustParseAddr("203.0.113.10")
	if got := findCloudCause(fmt.Errorf("gone%.0w", assigner.ErrNoAddress), ip); got.Key != view.CauseNoAddress(ip) {
		t.Errorf("%q", got)
	}
}

func TestLongErrorKeepsItsRemedyApart(t *testing.T) {
	var self selfReport
	fact := strings.Repeat("x", 290)
	self.setClaimFault(remedy.Add(errors.New(fact), "get another token from the console"), netip.Addr{})
	if _, r := self.get(); r.ClaimFact() != fact || r.ClaimRemedy != "get another token from the console" {
		t.Errorf("fact %q, remedy %q", r.ClaimFact(), r.ClaimRemedy)
	}
}
