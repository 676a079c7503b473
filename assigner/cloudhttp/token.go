package cloudhttp

import (
	"io/fs"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/oauth2"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// LoadToken reads an API token from the only line of a file that others may not read. Each error wraps a
// [*textfile.Error].
func LoadToken(path string) (string, error) {
	file := textfile.Private{
		Name: "token file", Path: path, AnyOwner: true,
		Create: "write the API token into it, as its only line, readable by buoy alone (mode 0600)",
	}
	text, err := file.Read()
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(text)
	if err := textfile.CheckToken(token); err != nil {
		return "", file.Errorf(err, "%v", err)
	}
	redact.Remember(token)
	return token, nil
}

// TokenFile is an [oauth2.TokenSource] that reads its file again when the file changes. If the new content cannot be used,
// the last good token remains in use.
type TokenFile struct {
	path string // empty if the token has no file, and so never changes
	log  hclog.Logger

	mu         sync.Mutex
	token      string
	info       fs.FileInfo // the file's state when it was last read; nil if the file was missing
	failure    error       // why the file could not be used when it was last read; nil if it could
	generation uint64      // counts the tokens, from 1

	reported atomic.Uint64 // how many tokens had been replaced at the last call of PollRenewal
}

var _ oauth2.TokenSource = (*TokenFile)(nil)

// openToken returns the token of o; an empty token if the cloud k has none. Each error wraps a [*textfile.Error].
func openToken(o Options, k clouds.Cloud) (*TokenFile, error) {
	if !k.HasToken() {
		return &TokenFile{generation: 1}, nil
	}
	if o.Token != "" {
		return &TokenFile{token: o.Token, generation: 1}, nil
	}
	info, _ := os.Stat(o.TokenFile) // LoadToken returns the error
	token, err := LoadToken(o.TokenFile)
	if err != nil {
		return nil, err
	}
	return &TokenFile{path: o.TokenFile, log: o.Logger, token: token, info: info, generation: 1}, nil
}

// Token returns the current token, and never fails. The token has no expiry time, so [oauth2.NewClient] would cache it
// forever and miss its replacement. Use an [oauth2.Transport] instead.
func (t *TokenFile) Token() (*oauth2.Token, error) {
	return &oauth2.Token{AccessToken: t.refreshToken()}, nil
}

// refreshToken reads the file again if it has changed or was unusable, and returns the token to use.
func (t *TokenFile) refreshToken() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	info, _ := os.Stat(t.path) // nil if there is no file
	isSame := isUnchanged(t.info, info)
	if isSame && t.failure == nil {
		return t.token
	}
	token, err := LoadToken(t.path)
	t.info, t.failure = info, err
	switch {
	case err != nil && isSame: // It has been logged.
	case err != nil:
		t.log.Warn("the token file has become unusable; the last good token stays in use", "error", err)
	case token != t.token:
		t.log.Info("the token has been replaced", "file", t.path)
		t.token = token
		t.generation++
	}
	return t.token
}

// describeFailure returns why the token in use is not the one in the file, with the remedy, or "" if it is that token.
func (t *TokenFile) describeFailure() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failure == nil {
		return ""
	}
	return "that is the former token, because the new one cannot be used: " + oneline.Of(t.failure.Error())
}

// Generation returns the number of the token that was last used.
func (t *TokenFile) Generation() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.generation
}

// PollRenewal reports whether the token was replaced since the last call of PollRenewal or, at the first call, since the start.
func (t *TokenFile) PollRenewal() bool {
	t.refreshToken()
	replaced := t.Generation() - 1
	return t.reported.Swap(replaced) != replaced
}

// isUnchanged reports whether a and b describe the same file in the same state. A nil FileInfo is a missing file.
func isUnchanged(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}
