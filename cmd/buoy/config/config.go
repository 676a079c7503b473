package config

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/textfile"
)

const (
	// DefaultPath is the configuration file.
	DefaultPath = "/etc/buoy/buoy.yaml"
	// DefaultSocket is the unix socket for local administration.
	DefaultSocket = "/run/buoy/buoy.sock"
	// DefaultPort is the TCP port between members.
	DefaultPort = 7400
)

// The values of [Node.Role].
const (
	RoleBalancer = "balancer"
	RoleWitness  = "witness" // votes, but never holds the address
)

// Config is one node's configuration: valid and complete, with defaults.
type Config struct {
	Cluster string // [a-z0-9-]{1,32}
	Node    Node
	// Peers are the addresses at which a node without a cluster looks for one; its own may be among them. If
	// BootstrapExpect is not 0, they and this node form a new cluster with that many members.
	Peers           []netip.AddrPort
	BootstrapExpect int    // 0..9
	SecretFile      string // "": TLS
	TLS             *TLS   // nil: SecretFile
	Socket          string
	HTTP            string // host:port of the read-only listener; "": off
	Priority        int    // 1..255; 255: the owner
	Preempt         bool
	PreemptDelay    time.Duration // 0..1000 s
	RestartGrace    time.Duration // 0..1 min
	RemoveAfter     time.Duration // 10 min..30 days; 0: never
	Ports           []uint16      // on which clients reach the balancer, without duplicates
	Outside         bool          // buoy watches whether clients reach the balancers
	Bridge          Bridge
	Timing          Timing
	FloatingIPs     []netip.Addr // at least one, except on a witness
	Spread          bool         // the addresses are shared among the balancers; else they move together
	Provider        Provider
	Checks          []Check // names are unique
	Hooks           Hooks
	Alerts          []string // URLs without secrets, and file:PATH of files of URLs
	Log             Log

	Source string // the text from which this was read
	// Warnings are about settings that are allowed but do not have the effect that they seem to have. Each has its file
	// and line, and perhaps a remedy.
	Warnings []error
}

// Node is the identity and the addresses of this member.
type Node struct {
	ID                string // [A-Za-z0-9-]{1,48}
	Listen, Advertise netip.AddrPort
	Role              string // RoleBalancer or RoleWitness
	DataDir           string
	AllowPublicListen bool
}

// TLS names the PEM files of an operator's own PKI.
type TLS struct{ CertFile, KeyFile, CAFile string }

// Bridge configures `buoy bridge`.
type Bridge struct {
	ClientAddress string        // ClientAddressKept or ClientAddressLost
	MoveAfter     time.Duration // 0..5 min; how long the address stays while the bridge serves its clients
}

// The values of [Bridge.ClientAddress].
const (
	ClientAddressKept = "kept"
	ClientAddressLost = "lost" // also relay to a HAProxy that takes this machine for the client
)

// Timing holds raft's timers, which must be the same on all members.
type Timing struct{ Heartbeat, Election, Lease time.Duration }

// Provider has at most one of Cloud, Command and Layer2 set; none only on a witness.
type Provider struct {
	Kind           string        // its name in clouds.All; "": none
	VerifyInterval time.Duration // how often the leader checks where the addresses are, 5 s..10 min

	Cloud   *Cloud
	Command *Command
	Layer2  *Layer2
}

// Cloud configures a provider that uses the API of a cloud.
type Cloud struct {
	TokenFile           string
	Instance            int64  // this machine's number; 0: ask the metadata service
	APIURL, MetadataURL string // end with "/"
}

// Command configures an operator's own programs. The arguments of Claim and Holder may contain {ip} and {instance}.
type Command struct {
	Claim, Holder []string // Holder nil: the holder is unknown
	Instance      string
	Timeout       time.Duration // 100 ms..60 s
}

// Layer2 configures the provider that adds the addresses to an interface of this machine.
type Layer2 struct {
	Interface string // 1..15 bytes
}

// Check is one health check. Exactly one of the kinds is set.
type Check struct {
	Name              string
	Interval, Timeout time.Duration // 20 ms..1 h; 10 ms..1 min
	Rise, Fall        int           // 1..100 results in a row
	Weight            int           // -253..253; 0: failing means FAULT
	Reverse, InitFail bool          // keepalived's meaning

	HAProxy *HAProxyCheck
	HTTP    *HTTPCheck
	TCP     *TCPCheck
	Process *ProcessCheck
	Command *CommandCheck
}

// HAProxyCheck checks the stats socket, the process and, if given, a monitor-uri.
type HAProxyCheck struct {
	Socket     string
	Monitor    string  // URL, or tcp://host:port; "": not checked
	Request    Request // for Monitor
	SoftWeight int     // -253..0, while no backend is usable; 0: warn only

	// MonitorOptional: while HAProxy serves, another answer of Monitor than 200 and 503 is only a warning.
	MonitorOptional bool
}

// HTTPCheck requires one of the given statuses from the URL.
type HTTPCheck struct {
	URL        string
	Request    Request
	Status     []int // 100..599; nil: 200 to 299
	SoftStatus []int // count like missing backends of HAProxy
	SoftWeight int   // -253..0, while SoftStatus is returned; 0: warn only
}

// TCPCheck requires a connection to Address (host:port).
type TCPCheck struct{ Address string }

// ProcessCheck requires a running process. At least one field is set; with both, the process of PIDFile must have the
// name.
type ProcessCheck struct {
	Name    string // its comm, at most 15 bytes
	PIDFile string
}

// CommandCheck requires exit status 0. The first element is an absolute path.
type CommandCheck struct{ Command []string }

// Log is the level and the format of the log.
type Log struct {
	Level  string // trace, debug, info, warn or error
	Format string // text or json
}

// Load reads and checks the configuration at path. Every error, including those of the file itself, is an [*Error].
func Load(path string) (*Config, error) {
	data, err := textfile.ReadArgument(path, textfile.MaxConfig)
	if err != nil {
		return nil, &Error{File: path, Err: advise(path, textfile.WithoutPath(err))}
	}
	return Parse(path, data)
}

// advise adds what to do about a file that cannot be read.
func advise(path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w; name another file with --config, or start from /usr/share/doc/buoy/examples/buoy.yaml", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; it holds no secrets, and the daemon's user has to read it: chmod 644 %s", err, path)
	}
	return err
}

// Parse checks the text of a configuration. Errors and warnings call the file name, and each error is an [*Error]. The
// result also depends on the host's name (the default of node.id) and on CREDENTIALS_DIRECTORY in the environment.
func Parse(name string, data []byte) (*Config, error) {
	host, _ := os.Hostname() // without one, node.id is required
	return parse(name, data, host)
}

// Digest returns a short hash of the settings that members must have in common: cluster, timing, floating IPs, spread,
// kind of provider and verify interval. That of a witness ("w-...") covers only the first two, so it can be compared
// only with those of other witnesses.
func (c *Config) Digest() string {
	prefix, shared := "", fmt.Sprintf("%q %v", c.Cluster, c.Timing)
	if c.Node.Role == RoleWitness {
		prefix = "w-"
	} else {
		ips := slices.SortedFunc(slices.Values(c.FloatingIPs), netip.Addr.Compare)
		shared += fmt.Sprintf(" %v %s %v", ips, c.Provider.Kind, c.Provider.VerifyInterval)
		if c.Spread {
			shared += " spread"
		}
	}
	sum := sha256.Sum256([]byte(shared))
	return prefix + hex.EncodeToString(sum[:6])
}
