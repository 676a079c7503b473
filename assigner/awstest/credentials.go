package awstest

import (
	"crypto/rand"
	"slices"
	"time"
)

// RoleName is the name of every instance's role.
const RoleName = "balancer"

// renewalLead is how long before the end of credentials the metadata has new ones. Amazon promises no more.
const renewalLead = 5 * time.Minute

// credentials are the temporary keys of an instance's role.
type credentials struct {
	accessKey string
	secretKey string
	token     string

	owner    *instance
	ends     time.Time // on this machine's clock
	renewsAt time.Time // likewise
}

// SetCredentialLifetime sets how long credentials last that are issued from now on. The metadata has the next ones five
// minutes before their end, or after half of their lifetime if that is later.
func (s *Server) SetCredentialLifetime(d time.Duration) { s.change(func() { s.lifetime = d }) }

// ExpireCredentials ends all credentials now, whatever their documents have said. The metadata has new ones.
func (s *Server) ExpireCredentials() {
	s.change(func() {
		for _, keys := range s.credentials {
			keys.ends, keys.renewsAt = time.Now(), time.Now()
		}
	})
}

// Secrets returns all secret keys, session tokens and tokens of the metadata service that the fake has issued.
func (s *Server) Secrets() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.secrets)
}

// renewCredentialsLocked returns an instance's credentials, which are new if the former ones end soon.
func (s *Server) renewCredentialsLocked(in *instance) *credentials {
	if in.current != nil && time.Now().Before(in.current.renewsAt) {
		return in.current
	}
	ends := time.Now().Add(s.lifetime)
	in.current = &credentials{
		accessKey: "ASIA" + rand.Text()[:16], secretKey: s.makeSecretLocked(), token: s.makeSecretLocked(),
		owner: in, ends: ends, renewsAt: ends.Add(-min(renewalLead, s.lifetime/2)),
	}
	s.credentials[in.current.accessKey] = in.current
	return in.current
}

// makeSecretLocked returns a new secret, which has the special characters of base64, as Amazon's have.
func (s *Server) makeSecretLocked() string {
	secret := rand.Text() + "/+" + rand.Text()[:10] + "=="
	s.secrets = append(s.secrets, secret)
	return secret
}
