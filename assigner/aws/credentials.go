package aws

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/credentials"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/remedy"
)

const (
	// renewalMargin is how long before their expiry credentials are renewed. Amazon offers new ones at least five minutes before.
	renewalMargin = 4 * time.Minute
	// urgentMargin is the same for a claim, which should not wait for the metadata service while the old credentials work.
	urgentMargin = 10 * time.Second
	// renewalInterval is the time between two tries to renew credentials that the API has not refused. The metadata service throttles.
	renewalInterval = 10 * time.Second
	// redactAfterExpiry is how long expired credentials are still redacted. AWS extends them during its own outages.
	redactAfterExpiry = 24 * time.Hour

	credentialsPath = "iam/security-credentials/"
)

var roleName = regexp.MustCompile(`^[\w+=,.@-]{1,64}$`)

// roleKeys are the temporary credentials of the instance's role. They must never reach a log or an error.
type roleKeys struct {
	ID         string    `json:"AccessKeyId"`
	Secret     string    `json:"SecretAccessKey"`
	Token      string    `json:"Token"`
	Expiration time.Time `json:"Expiration"`
}

func (k roleKeys) forSigner() credentials.Credentials {
	return credentials.Credentials{AccessKeyID: k.ID, SecretAccessKey: k.Secret, SessionToken: k.Token}
}

// redact returns text without the secret parts of k, also where they are part of a URL.
func (k roleKeys) redact(text string) string {
	for _, secret := range []string{k.Secret, k.Token, url.QueryEscape(k.Token)} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "…")
		}
	}
	return text
}

// cachedKeys are credentials with the time of the last try to renew them.
type cachedKeys struct {
	roleKeys
	triedAt time.Time
}

// credentialCache keeps the credentials of the instance's role. It is safe for concurrent use, and takes no lock while it waits,
// so a claim never waits for the renewal of another request.
type credentialCache struct {
	metadata *metadataClient
	clock    *cloudClock
	cached   atomic.Pointer[cachedKeys] // nil before the first success
}

// get returns credentials, and first tries to renew those that expire within margin. While the metadata service fails, it returns
// the old credentials even if they have expired: AWS extends them during its own outages, and only the API knows that.
func (c *credentialCache) get(ctx context.Context, margin time.Duration) (roleKeys, error) {
	old := c.cached.Load()
	if old != nil {
		left := old.Expiration.Sub(c.clock.now())
		if left > margin || time.Since(old.triedAt) < renewalInterval {
			return old.roleKeys, nil
		}
	}
	keys, err := c.fetchKeys(ctx)
	switch {
	case err != nil && old == nil:
		return roleKeys{}, err
	case err != nil:
		keys = old.roleKeys
	}
	c.cached.Store(&cachedKeys{keys, time.Now()})
	return keys, nil
}

// replace fetches credentials after the API has refused the keys refused, and reports whether there are others now.
func (c *credentialCache) replace(ctx context.Context, refused roleKeys) (changed bool, err error) {
	keys, err := c.fetchKeys(ctx)
	if err != nil {
		return false, err
	}
	c.cached.Store(&cachedKeys{keys, time.Now()})
	return keys.ID != refused.ID || keys.Secret != refused.Secret || keys.Token != refused.Token, nil
}

// fetchKeys reads the present credentials from the metadata service.
func (c *credentialCache) fetchKeys(ctx context.Context) (roleKeys, error) {
	roles, err := c.metadata.readValue(ctx, credentialsPath)
	role, _, _ := strings.Cut(roles, "\n")
	if errors.Is(err, errNotInMetadata) || (err == nil && role == "") {
		noRole := fmt.Errorf("this instance has no IAM role%.0w", assigner.ErrNoRights)
		return roleKeys{}, &assigner.Error{Class: assigner.Own, Err: remedy.Add(noRole, "attach a role with the policy that this command prints: %s", remedy.Doctor)}
	}
	if err != nil {
		return roleKeys{}, err
	}
	if !roleName.MatchString(role) {
		return roleKeys{}, assigner.Errorf(assigner.Own, "the metadata service names no valid role")
	}
	text, err := c.metadata.readValue(ctx, credentialsPath+role)
	if err != nil {
		return roleKeys{}, err
	}
	var keys roleKeys
	if json.Unmarshal([]byte(text), &keys) != nil || keys.ID == "" || keys.Secret == "" { // The decoder's error could quote a secret.
		return roleKeys{}, &assigner.Error{Class: assigner.Own, Err: remedy.Add(
			fmt.Errorf("the metadata service has no credentials for the role %s", role),
			"let ec2.amazonaws.com assume that role; then detach the role from the instance, and attach it again")}
	}
	redact.RememberUntil(keys.Expiration.Add(redactAfterExpiry), keys.Secret, keys.Token)
	return keys, nil
}
