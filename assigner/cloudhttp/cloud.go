package cloudhttp

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// Options configure the provider of a cloud. Node and Version are required, and so is TokenFile or Token if the
// cloud has tokens.
type Options struct {
	TokenFile   string // read again when it changes
	Token       string // replaces TokenFile if there is no file to watch
	Instance    string // this machine's ID in the cloud; if empty, the metadata service is queried
	APIURL      string // empty for the cloud's own API; a path prefix is kept
	MetadataURL string // empty for the cloud's own metadata service
	Node        string // for the User-Agent: "buoy/VERSION (node=lb1; epoch=12)"
	Version     string
	FloatingIPs []netip.Addr // all addresses that the cluster manages; may be empty
	Logger      hclog.Logger // if nil, nothing is logged
	Dial        Dial         // lets tests replace TCP, for the API and the metadata service
	Lookup      Lookup       // counts only with Dial; if it is nil, Dial gets names
	// TokenCommand, if it is set, is the command that errors name for replacing the token, instead of TokenFile.
	TokenCommand string
}

// Cloud is the common part of the providers, which embed it. It is safe for concurrent use.
type Cloud struct {
	Kind clouds.Cloud
	// Identify reads this machine's ID from the metadata service. The provider sets it after New.
	Identify func(ctx context.Context) (string, error)

	Log       hclog.Logger
	API       *url.URL
	Client    *http.Client // for the cloud's SDK; sends through Transport
	Transport *Transport
	Token     *TokenFile // has no token if the cloud has none
	Metadata  *Metadata
	Reads     *rate.Limiter

	self   atomic.Pointer[string] // this machine's ID; nil until it is known
	claims sync.Map               // the last Claim of each netip.Addr
}

// Claim records the last claim of an address. A claim counts as soon as one byte of its request was written.
type Claim struct {
	Instance string
	At       time.Time
}

// New reads the token but does not use the network. The error is a [*textfile.Error] if the token is
// missing, empty or readable by others.
func New(options Options, kind clouds.Cloud) (*Cloud, error) {
	options.Logger = cmp.Or(options.Logger, hclog.NewNullLogger())
	api, err := parseURL("api_url", cmp.Or(options.APIURL, kind.APIURL))
	if err != nil {
		return nil, err
	}
	meta, err := parseURL("metadata_url", cmp.Or(options.MetadataURL, kind.MetadataURL))
	if err != nil {
		return nil, err
	}
	token, err := openToken(options, kind)
	if err != nil {
		return nil, err
	}
	reads := rate.NewLimiter(rate.Limit(kind.ReadsPerSecond), 10*kind.ReadsPerSecond)
	transport := newTransport(options, kind, token, reads)
	cloud := &Cloud{
		Kind: kind, Log: options.Logger, API: api, Transport: transport,
		Client: &http.Client{Transport: transport, CheckRedirect: refuseRedirect},
		Token:  token, Metadata: newMetadata(meta, options.Dial), Reads: reads,
	}
	cloud.SetID(options.Instance)
	return cloud, nil
}

// refuseRedirect makes a client return a redirect as the answer. Following it would send the token to whichever host it
// names, and 307 and 308 would send a POST again.
func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// parseURL parses the URL that is configured for key. The path of the result ends in a slash, as godo requires. The
// error does not contain a password.
func parseURL(key, configured string) (*url.URL, error) {
	parsed, err := url.Parse(configured)
	if err != nil || (parsed.Scheme != "http" && parsed.Scheme != "https") || parsed.Hostname() == "" ||
		parsed.User != nil || parsed.RawQuery != "" || parsed.Fragment != "" {
		if _, host, ok := strings.Cut(configured, "@"); ok {
			configured = "…@" + host
		}
		return nil, fmt.Errorf("%s %q: want http(s)://HOST[:PORT]/[PREFIX/]", key, configured)
	}
	if !strings.HasSuffix(parsed.Path, "/") {
		parsed.Path += "/"
	}
	return parsed, nil
}

// Close closes idle connections.
func (c *Cloud) Close() {
	c.Transport.CloseIdleConnections()
	c.Metadata.Client.CloseIdleConnections()
}

// CheckConnections implements [assigner.Reconnector].
func (c *Cloud) CheckConnections(ctx context.Context, afterLoss bool) {
	if afterLoss {
		c.Transport.CloseIdleConnections()
		return
	}
	c.Transport.DropDeadConnections(ctx)
}

// PollRenewal reports whether the token was replaced since the last call; see [TokenFile.PollRenewal].
func (c *Cloud) PollRenewal() bool { return c.Token.PollRenewal() }

// Self returns this machine's ID. It queries the metadata service if the ID is neither configured nor known.
func (c *Cloud) Self(ctx context.Context) (string, error) {
	if id := c.KnownID(); id != "" {
		return id, nil
	}
	id, err := c.Identify(ctx)
	if err != nil {
		kind := c.Kind
		return "", assigner.Errorf(assigner.Own,
			"%s is auto, and %w: is this %s of %s? Otherwise set provider.%s.%[1]s",
			kind.IDKey, err, kind.NounWithArticle(), kind.Title, kind.Name)
	}
	c.SetID(id)
	return id, nil
}

// KnownID returns this machine's ID, or "" if it is not known yet.
func (c *Cloud) KnownID() string {
	if id := c.self.Load(); id != nil {
		return *id
	}
	return ""
}

// SetID sets this machine's ID if it is not known yet. An empty id changes nothing.
func (c *Cloud) SetID(id string) {
	if id != "" {
		c.self.CompareAndSwap(nil, &id)
	}
}

// WriteClaim calls send, which makes the one request that moves ip to instance. send returns the ID of the resulting
// action, or "" if there is nothing to wait for. check runs before each write to the connection.
func (c *Cloud) WriteClaim(
	ctx context.Context, ip netip.Addr, instance string, check func() error,
	send func(context.Context) (action string, err error),
) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, network.CloudRequestTimeout)
	defer cancel()
	ctx, permit := withPermit(ctx, check)
	defer permit.stop(nil)
	action, err := send(ctx)
	written, refusal := permit.writeResult()
	if written {
		c.claims.Store(ip, Claim{instance, time.Now()})
	}
	switch {
	case refusal != nil && !written:
		// Once bytes are written, the cloud may have the whole request: check also refuses the last words of TLS, when
		// a connection is closed after its answer has not come.
		return "", &assigner.Error{Class: assigner.NoRight, Op: "write the request", Err: refusal}
	case err != nil:
		return "", err
	}
	return action, nil
}

// LastClaim returns the last claim of ip; the zero Claim if there was none.
func (c *Cloud) LastClaim(ip netip.Addr) Claim {
	stored, _ := c.claims.Load(ip)
	last, _ := stored.(Claim)
	return last
}

// Action is the state of an accepted action.
type Action struct {
	Running bool
	Failed  bool
	Reason  string // why the action has failed, if the cloud says so
}

// ActionRunning reports whether an action on ip may still run, as [assigner.Provider.Pending] does. get reads the
// action, and returns nil if the state of the action is not known.
// The result is then whether holder shows ip as locked.
func (c *Cloud) ActionRunning(
	ctx context.Context, ip netip.Addr, action string,
	get func(ctx context.Context, id int64) (*Action, error),
	holder func(context.Context, netip.Addr) (assigner.Holding, error),
) (bool, error) {
	id, err := strconv.ParseInt(action, 10, 64)
	if err != nil {
		return false, fmt.Errorf("unknown action %q: %w", action, err)
	}
	found, err := get(ctx, id)
	switch {
	case err != nil:
		return false, err
	case found == nil:
		holding, err := holder(ctx, ip)
		return holding.Locked, err
	case found.Failed:
		c.Log.Warn(assigner.ErrFailed.Error(), "ip", ip, "action", action, "reason", oneline.Of(found.Reason))
		return false, assigner.ErrFailed
	}
	return found.Running, nil
}
