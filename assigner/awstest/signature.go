package awstest

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file follows the specification of Signature Version 4, and shares no code with the provider's signer.

const (
	algorithm  = "AWS4-HMAC-SHA256"
	timeFormat = "20060102T150405Z"
	maxSkew    = 15 * time.Minute
)

// signature is the content of an Authorization header.
type signature struct {
	accessKey string
	scope     string // day/region/service/aws4_request
	headers   []string
	digest    string
}

var authorization = regexp.MustCompile(`^` + algorithm + ` Credential=([^/]+)/([^,]+), ?SignedHeaders=([^,]+), ?Signature=([0-9a-f]{64})$`)

// parseSignature returns the zero signature if the header has another form.
func parseSignature(header string) signature {
	m := authorization.FindStringSubmatch(header)
	if m == nil {
		return signature{}
	}
	return signature{accessKey: m[1], scope: m[2], headers: strings.Split(m[3], ";"), digest: m[4]}
}

// authenticateLocked returns why the API does not accept the sender of a request; nil if it does.
func (s *Server) authenticateLocked(c *call) *apiError {
	keys := s.credentials[c.signed.accessKey]
	signedAt, err := time.Parse(timeFormat, c.Header.Get("X-Amz-Date"))
	switch {
	case keys == nil, err != nil,
		c.Header.Get("X-Amz-Security-Token") != keys.token,
		c.signed.scope != signedAt.Format("20060102")+"/"+Region+"/ec2/aws4_request",
		!c.signed.coversHeaders(c.Header),
		c.signed.digest != c.signed.computeDigest(c.Request, c.body, keys.secretKey):
		return refuse("AuthFailure", "AWS was not able to validate the provided access credentials")
	case s.nowLocked().Sub(signedAt).Abs() > maxSkew, !time.Now().Before(keys.ends):
		return refuse("RequestExpired", "Request has expired.")
	}
	return nil
}

// coversHeaders reports whether the headers that must be signed are: the host, and all of Amazon's own.
func (sig signature) coversHeaders(h http.Header) bool {
	for name := range h {
		if lower := strings.ToLower(name); strings.HasPrefix(lower, "x-amz-") && !slices.Contains(sig.headers, lower) {
			return false
		}
	}
	return slices.Contains(sig.headers, "host") && slices.IsSorted(sig.headers)
}

// computeDigest returns the digest that a request has if it was signed with secret.
func (sig signature) computeDigest(r *http.Request, body []byte, secret string) string {
	var headers strings.Builder
	for _, name := range sig.headers {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		fmt.Fprintf(&headers, "%s:%s\n", name, strings.Join(strings.Fields(value), " "))
	}
	query := r.URL.Query()
	for _, values := range query {
		slices.Sort(values)
	}
	canonical := strings.Join([]string{
		r.Method, (&url.URL{Path: r.URL.EscapedPath()}).EscapedPath(), strings.ReplaceAll(query.Encode(), "+", "%20"),
		headers.String(), strings.Join(sig.headers, ";"), fmt.Sprintf("%x", sha256.Sum256(body)),
	}, "\n")
	text := fmt.Sprintf("%s\n%s\n%s\n%x", algorithm, r.Header.Get("X-Amz-Date"), sig.scope, sha256.Sum256([]byte(canonical)))

	// Each part of the scope gives the key for the next part, and the last key signs the text.
	key := []byte("AWS4" + secret)
	for _, part := range append(strings.Split(sig.scope, "/"), text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return hex.EncodeToString(key)
}
