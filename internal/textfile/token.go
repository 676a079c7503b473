package textfile

import (
	"errors"
	"regexp"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// bearerTokenPattern matches what may stand in an HTTP header as a token (RFC 6750, section 2.1).
var bearerTokenPattern = regexp.MustCompile(`^[A-Za-z0-9._~+/-]+=*$`)

// CheckToken returns an error if text cannot be an API token. The error does not quote text.
func CheckToken(text string) error {
	switch char := Lookalike(text); {
	case text == "":
		return errors.New("is empty")
	case bearerTokenPattern.MatchString(text):
		return nil
	case char != "":
		return remedy.Add(errors.New("contains "+char), "remove it")
	}
	return remedy.Add(errors.New("contains more than a token"), "remove names (TOKEN=), quotes and other words")
}
