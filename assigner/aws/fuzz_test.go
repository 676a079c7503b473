package aws

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// FuzzAnswers wants no panic whatever the API answers, each call to end within the procedure's own limits, a short error, and a
// claim to succeed only if the address shows it.
func FuzzAnswers(f *testing.F) {
	list := func(items ...string) string {
		return "<DescribeAddressesResponse><addressesSet><item>" + strings.Join(items, "</item><item>") +
			"</item></addressesSet></DescribeAddressesResponse>"
	}
	const (
		free     = "<publicIp>203.0.113.10</publicIp><allocationId>eipalloc-1</allocationId>"
		mine     = free + "<instanceId>" + lb1 + "</instanceId>"
		accepted = "<AssociateAddressResponse><return>true</return><associationId>eipassoc-1</associationId></AssociateAddressResponse>"
		refused  = "<Response><Errors><Error><Code>RequestExpired</Code></Error></Errors></Response>"
		date     = "Sat, 01 Jan 2000 01:00:00 GMT"
	)
	long := strings.Repeat("x", 5000)
	for _, read := range []string{
		list(mine), list(free), list(mine, mine), list(), list(mine)[:90], list(strings.Replace(mine, ".10", ".11", 1)),
		list(free + "<instanceId>" + lb2 + "</instanceId>"), list(free + "<networkInterfaceId>eni-1</networkInterfaceId>"),
		list("<publicIp>" + long + "</publicIp>"), list("<publicIp>fe80::1%" + long + "</publicIp><allocationId>e-1</allocationId>"),
		"<" + long + "/>", "<DescribeAddressesResponse/>", "", "<html>", refused,
	} {
		f.Add(true, 200, []byte(read), 200, []byte(accepted), date)
		f.Add(false, 200, []byte(read), 400, []byte(refused), "")
	}
	f.Add(true, 200, []byte(list(free)), 200, []byte("<a><associationId>"+long+"</associationId></a>"), date)
	f.Add(true, 400, []byte(refused), 307, []byte(accepted), "Fri, 31 Dec 9999 23:59:59 GMT")
	f.Add(true, 99, []byte(list(mine)), 1000, []byte(accepted), "-1")
	f.Fuzz(func(t *testing.T, allocationKnown bool, readStatus int, read []byte, claimStatus int, claim []byte, header string) {
		inRegion(t, func(t *testing.T, r *region, p *Provider) {
			if allocationKnown {
				mustRead(t, p)
			}
			p.Client = &http.Client{Transport: roundTripper(func(req *http.Request) (*http.Response, error) {
				status, body := readStatus, read
				if form, _ := io.ReadAll(req.Body); bytes.Contains(form, []byte(associateAddress)) {
					status, body = claimStatus, claim
				}
				return &http.Response{
					StatusCode: status, Request: req, ContentLength: int64(len(body)), Body: io.NopCloser(bytes.NewReader(body)),
					Header: http.Header{"Retry-After": {header}, "Date": {header}},
				}, nil
			})}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			_, err := assigner.New(p, nil).Ensure(ctx, assigner.Request{IP: ip, Fence: allowAlways})
			if ctx.Err() != nil {
				t.Error("it does not end by itself")
			}
			if err == nil && (readStatus/100 != 2 || !hasTexts(read, ip.String(), lb1)) {
				t.Errorf("claimed, although the read answers %d %s", readStatus, read)
			}
			if err != nil && len(err.Error()) > 2000 {
				t.Errorf("an error of %d characters: %.200s", len(err.Error()), err)
			}
		})
	})
}

// hasTexts reports whether a document has each of the texts. It does not use the provider's types.
func hasTexts(document []byte, texts ...string) bool {
	var all []byte
	decoder := xml.NewDecoder(bytes.NewReader(document))
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		if text, ok := token.(xml.CharData); ok {
			all = append(all, text...)
		}
	}
	for _, text := range texts {
		if !bytes.Contains(all, []byte(text)) {
			return false
		}
	}
	return true
}
