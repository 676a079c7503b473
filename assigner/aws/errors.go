package aws

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// maxSkew is the error of the clock from which on it may have caused a refusal. Amazon allows 15 minutes, and less for some
// services.
const maxSkew = 4 * time.Minute

// askForPolicy is the remedy for missing rights. The policy itself is too long for a status.
const askForPolicy = "give the instance's role the policy that this command prints: %s"

// errSignAgain is part of a refusal that a new signature will probably end.
var errSignAgain = errors.New("the next request has a new signature")

// errReleased is assigner.ErrNoAddress in the words of this cloud.
var errReleased = fmt.Errorf("it was released, or belongs to another region or account%.0w", assigner.ErrNoAddress)

// sentRequest is what a refusal may be about.
type sentRequest struct {
	action   string
	keys     roleKeys
	signedAt time.Time
}

// refusalBody is the body of an error. EC2 has the first two paths, and the services that authenticate for it have the others.
type refusalBody struct {
	Code         string `xml:"Errors>Error>Code"`
	Message      string `xml:"Errors>Error>Message"`
	Request      string `xml:"RequestID"`
	OtherCode    string `xml:"Error>Code"`
	OtherMessage string `xml:"Error>Message"`
}

// explainRefusal returns the error for an answer whose status is not 2xx. Its code decides the class, or else its status.
func (p *Provider) explainRefusal(ctx context.Context, resp *http.Response, text []byte, sent sentRequest) error {
	var body refusalBody
	_ = xml.Unmarshal([]byte(sent.keys.redact(string(text))), &body) // A proxy's answer has no code.
	if body.Code == "" {
		body.Code, body.Message = body.OtherCode, body.OtherMessage
	}
	resp.Header.Set("Location", sent.keys.redact(resp.Header.Get("Location"))) // The error of a redirect quotes it.
	out, e := cloudhttp.NewRefusalError(resp, "API of EC2", body.Code, body.Message, body.Request)
	own := func(reason error) { out.Class, e.Reason = assigner.Own, reason }
	switch code := body.Code; {
	case code == "RequestLimitExceeded", code == "Throttling", code == "Unavailable", code == "InternalError", resp.StatusCode >= 500:
		out.Class, e.Reason = assigner.Shared, nil
	case code == "UnauthorizedOperation", code == "AccessDenied":
		e.Message = "" // It is an encoded text of a thousand letters.
		e.Scope = "ec2:" + sent.action
		own(remedy.Add(fmt.Errorf("the instance's role lacks ec2:%s%.0w", sent.action, assigner.ErrNoRights), askForPolicy, remedy.Doctor))
	case isAboutSignature(code), code == "" && resp.StatusCode == http.StatusUnauthorized:
		e.Message = "" // It may quote the signed request, with the session token.
		out.Class, e.Reason = p.explainSignature(ctx, sent)
	case strings.HasPrefix(code, "InvalidAllocationID."), code == "InvalidAddress.NotFound":
		own(fmt.Errorf("the Elastic IP is gone: %w", errReleased))
	case strings.HasPrefix(code, "InvalidInstanceID"), code == "IncorrectInstanceState":
		own(errors.New("the instance is gone, is not running, or has several network interfaces"))
	case code == "Gateway.NotAttached":
		own(remedy.Add(errors.New("the VPC has no internet gateway"), "attach one"))
	case resp.StatusCode == http.StatusForbidden, resp.StatusCode == http.StatusNotFound:
		e.Reason = nil // The common words are about a token.
	}
	return out
}

// isUnanswered reports whether a request that failed with err may have been carried out.
func isUnanswered(err error) bool {
	_, refused := errors.AsType[*cloudhttp.APIError](err)
	return assigner.ClassOf(err) == assigner.Shared && !refused
}

func isAboutSignature(code string) bool {
	switch code {
	case "AuthFailure", "RequestExpired", "RequestTimeTooSkewed", "SignatureDoesNotMatch", "ExpiredToken", "InvalidClientTokenId":
		return true
	}
	return false
}

// explainSignature returns the class and the reason of a refused signature. If the refusal has corrected the clock, or the role
// has new credentials, no other member would do better than the next attempt of this one.
func (p *Provider) explainSignature(ctx context.Context, sent sentRequest) (assigner.Class, error) {
	changed, err := p.credentials.replace(ctx, sent.keys) // Both the time and the credentials may be wrong.
	if skew := p.clock.now().Sub(sent.signedAt); skew.Abs() > maxSkew {
		return assigner.Shared, fmt.Errorf("the time of the signature was %v off, and %w", skew.Abs().Round(time.Minute), errSignAgain)
	}
	if err != nil {
		return assigner.Own, fmt.Errorf("the role's credentials are refused, and there are no new ones: %w", err)
	}
	if changed {
		return assigner.Shared, fmt.Errorf("the role's credentials were out of date, and %w", errSignAgain)
	}
	return assigner.Own, remedy.Add(errors.New("the credentials of the instance's role are refused"),
		"see whether the role was deleted; for new credentials, detach the role from the instance, and attach it again")
}
