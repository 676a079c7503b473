package awstest

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestDigestOfAmazonsExample uses the example in Amazon's description of Signature Version 4.
func TestDigestOfAmazonsExample(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://iam.amazonaws.com/?Action=ListUsers&Version=2010-05-08", nil)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	r.Header.Set("X-Amz-Date", "20150830T123600Z")
	sig := parseSignature("AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/iam/aws4_request, " +
		"SignedHeaders=content-type;host;x-amz-date, Signature=5d672d79c15b13162d9279b0855cfba6789a8edb4c82c400e06b5924a6f2b5d7")
	if got := sig.computeDigest(r, nil, "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"); got != sig.digest {
		t.Errorf("digest %s, want %q", got, sig.digest)
	}
}
