package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// account is the cloud's account that a token or this machine's role opens.
type account struct {
	token     string // "" in a cloud without tokens
	provider  assigner.Provider
	addresses []assigner.Address
	ipv6Err   error // why addresses lacks the IPv6 addresses, or nil
}

// checkListed returns an error if the cloud has failed to list the family of any of ips.
func (a *account) checkListed(ips []netip.Addr) error {
	if a.ipv6Err != nil && slices.ContainsFunc(ips, netip.Addr.Is6) {
		return remedy.Add(a.ipv6Err, "try again")
	}
	return nil
}

// findInstance returns what the cloud knows about the machine with this ID. If the cloud tells nothing, the ID serves as the
// name.
func (a *account) findInstance(ctx context.Context, id string) assigner.Instance {
	if l, ok := a.provider.(assigner.Locator); ok {
		if found, err := l.Instance(ctx, id); err == nil {
			return found
		}
	}
	return assigner.Instance{Name: id}
}

// openAccount returns the account of the API token from --token-file, from the installed token file, or else from a prompt.
// In a cloud without tokens, it returns the account of this machine's role.
func (s *Setup) openAccount(ctx context.Context, m *machineFacts) (*account, error) {
	if m.cloud.UsesRole() {
		return s.openRoleAccount(ctx, m)
	}
	path := s.TokenFile
	if here := s.pathBesideConfig(m.placeSecretFile(m.cloud.TokenFile)); path == "" && fileExists(here) {
		path = here
	}
	token, err := s.readSecret(path)
	if err != nil {
		return nil, err
	}
	if path == "" {
		return s.promptForToken(ctx, m, s.token)
	}
	a, err := s.tryToken(ctx, m, token)
	if _, refused := errors.AsType[tokenError](err); refused {
		err = fmt.Errorf("%s: %w", path, err)
		if s.TokenFile == "" && s.Terminal.IsTerminal() {
			s.printText("%v.\nPlease paste another one, which replaces it.", err)
			return s.promptForToken(ctx, m, "")
		}
	}
	return a, err
}

// promptForToken prompts until the cloud accepts a token, and returns the token's account. If token is not "", it is tried
// first.
func (s *Setup) promptForToken(ctx context.Context, m *machineFacts, token string) (a *account, err error) {
	for {
		for token == "" {
			question := fmt.Sprintf("API token of %s, %s: ", m.cloud.Title, m.cloud.Rights)
			token, err = s.Terminal.Secret(ctx, question, "--token-file")
			if err != nil {
				return nil, err
			}
		}
		a, err = s.tryToken(ctx, m, token)
		if _, refused := errors.AsType[tokenError](err); !refused {
			return a, err
		}
		s.printText("%s\nPlease paste another one.", formatSentence(err.Error()))
		token = ""
	}
}

// readSecret returns the token or the code in a file. The path "-" is standard input, and the path "" gives "".
func (s *Setup) readSecret(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	var data []byte
	var err error
	if path == "-" {
		path = "standard input"
		data, err = textfile.ReadAll(s.Terminal.In, path, textfile.MaxSecret)
	} else {
		data, err = textfile.ReadArgument(path, textfile.MaxSecret)
	}
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return strings.TrimSpace(text), nil
}

// tryToken returns the token's account with its addresses, or a tokenError if the cloud refuses the token.
func (s *Setup) tryToken(ctx context.Context, m *machineFacts, token string) (*account, error) {
	if err := textfile.CheckToken(token); err != nil {
		return nil, tokenError(fmt.Sprintf("this token %v", err))
	}
	a, err := s.newAccount(m, token)
	if err != nil {
		return nil, err
	}
	if err := s.listAddresses(ctx, m, a); err != nil {
		return nil, explainAPIError(m, err)
	}
	if m.config == nil {
		return a, nil
	}
	// This is the daemon's own test. It fails for a valid token that belongs to another account, or that cannot read this machine.
	defer s.printIfSlow("waiting for the API of %s", m.cloud.Title)()
	if err := assigner.New(a.provider, nil).SelfTest(ctx, m.config.FloatingIPs...); err != nil {
		return nil, explainAPIError(m, err)
	}
	return a, nil
}

// newAccount returns an account without its addresses. It sends no request.
func (s *Setup) newAccount(m *machineFacts, token string) (*account, error) {
	o := cloudhttp.Options{Token: token, Node: m.name, Version: s.Version}
	if m.config != nil && m.config.Provider.Cloud != nil {
		c := m.config.Provider.Cloud
		o.Instance, o.APIURL, o.MetadataURL = c.Instance, c.APIURL, c.MetadataURL
	}
	p, err := wiring.Clouds[m.cloud.Name](o)
	return &account{token: token, provider: p}, err
}

// listAddresses fills a.addresses from the cloud.
func (s *Setup) listAddresses(ctx context.Context, m *machineFacts, a *account) (err error) {
	lister, ok := a.provider.(assigner.Lister)
	if !ok {
		return assigner.Errorf(assigner.Own, "%s cannot list its addresses", m.cloud.Title)
	}
	stopNotice := s.printIfSlow("waiting for the API of %s", m.cloud.Title)
	a.addresses, err = lister.Addresses(ctx)
	stopNotice()
	if errors.Is(err, assigner.ErrIPv6NotListed) {
		a.ipv6Err = err
		fact, _ := remedy.Split(err)
		s.printText("%s\nSetup continues with the IPv4 addresses.", formatSentence(fact))
		return nil
	}
	return err
}

// planTokenFile adds the file with the account's token to the plan, if the cloud has tokens.
func (s *Setup) planTokenFile(p *plan, m *machineFacts, a *account) {
	if m.cloud.HasToken() {
		s.printText("If the API token expires, buoy can no longer move the address. Use a token\nwithout an expiry date, or replace it in time.")
		s.planSecretFile(p, m.placeSecretFile(m.cloud.TokenFile), a.token)
	}
}

// explainAPIError turns a refusal of the cloud's API into words about the token. It returns a tokenError if another token
// may help.
func explainAPIError(m *machineFacts, err error) error {
	refusal, _ := errors.AsType[*cloudhttp.APIError](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, assigner.ErrNoConnection):
		return remedy.Add(fmt.Errorf("the API of %s did not answer in time", m.cloud.Title), "try again")
	case refusal == nil:
		return err
	case refusal.Status == http.StatusUnauthorized:
		return tokenError(m.cloud.Title + " refuses this token (401)")
	case refusal.Status == http.StatusForbidden:
		return tokenError(fmt.Sprintf("this token lacks %s (403); create one %s", cmp.Or(refusal.Scope, "rights"), m.cloud.Rights))
	case refusal.Status == http.StatusNotFound:
		return tokenError("this token does not find this machine or an address in floating_ips (404); use a token of the account that has them")
	}
	return remedy.Add(err, "try again")
}

// tokenError says what is wrong with a token, in buoy's words instead of the API's.
type tokenError string

func (e tokenError) Error() string { return string(e) }
