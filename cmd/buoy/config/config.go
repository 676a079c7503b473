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

	"github.com/buoy-lb/buoy/healthcheck"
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

// Config is the configuration of one node. It is valid, and absent keys have their defaults.
type Config struct {
	Cluster string // [a-z0-9-]{1,32}
	Node    Node
	// Peers are the addresses at which a node without a cluster looks for members. The list may include this node.
	// If BootstrapExpect is not 0, the peers and this node form a new cluster with that many members.
	Peers           []netip.AddrPort
	BootstrapExpect int    // 0..9
	SecretFile      string // empty if TLS is set
	TLS             *TLS   // nil if SecretFile is set
	Socket          string
	HTTP            string // host:port of the read-only listener; empty if it is off
	Priority        int    // 1..255; 255 marks the owner of the address
	Preempt         bool
	PreemptDelay    time.Duration // 0..1000 s
	RestartGrace    time.Duration // 0..1 min
	RemoveAfter     time.Duration // 10 min..30 days; 0 means never
	Ports           []uint16      // the ports that clients connect to, without duplicates
	FindsPorts      bool          // the file lists none, so the daemon adds those of haproxy.cfg that clients use
	Outside         bool          // whether buoy probes that clients reach the balancers
	Pair            bool          // whether two balancers give the only vote to the balancer without the address
	Bridge          Bridge
	Timing          Timing
	FloatingIPs     []netip.Addr // at least one, except on a witness
	Spread          bool         // whether the balancers share the addresses, which otherwise move together
	Provider        Provider
	Checks          []Check // names are unique
	Hooks           Hooks
	Alerts          []string // each is a notify.Entry: a URL without secrets, or a file that lists URLs
	Log             Log

	Source string // the text from which the configuration was parsed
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
	ClientAddressLost = "lost" // also relay to a HAProxy that then sees this machine's address, not the client's
)

// Timing holds raft's timers, which must be the same on all members.
type Timing struct{ Heartbeat, Election, Lease time.Duration }

// Provider configures what moves the floating IPs. Exactly one of Cloud, Command and Layer2 is set, except on a witness,
// which may have no provider.
type Provider struct {
	Kind           string        // the provider's name in clouds.All; empty without a provider
	VerifyInterval time.Duration // how often the leader verifies where the addresses are, 5 s..10 min

	Cloud   *Cloud
	Command *Command
	Layer2  *Layer2
}

// Cloud configures a provider that uses the API of a cloud.
type Cloud struct {
	TokenFile   string // empty if the cloud has no tokens
	Instance    string // this machine's ID in the cloud; if empty, the metadata service supplies it
	APIURL      string // ends with "/"; empty if it depends on the region, see wiring.FindAPIURL
	MetadataURL string // ends with "/"
}

// Command configures an operator's own programs. The arguments of Claim and Holder may contain {ip} and {instance}.
type Command struct {
	Claim, Holder []string // without Holder, buoy cannot verify who has an address
	Instance      string
	Timeout       time.Duration // 100 ms..60 s
}

// Layer2 configures the provider that adds the addresses to an interface of this machine.
type Layer2 struct {
	Interface string // 1..15 bytes
	// OtherInterfaces has the interface of each floating IP that is not on Interface. It is nil if there is none.
	OtherInterfaces     map[netip.Addr]string
	KeepWithoutMajority bool
}

// Check is one health check. Exactly one of the kinds is set.
type Check struct {
	Name              string
	Interval, Timeout time.Duration // 20 ms..1 h; 10 ms..1 min
	Rise, Fall        int           // 1..100 results in a row
	Weight            int           // -253..253; with 0, a failure means FAULT
	Reverse, InitFail bool          // as reverse and init_fail in keepalived

	// StandbyInterval replaces Interval on a member without an address. It is zero if Interval applies there too.
	StandbyInterval time.Duration

	HAProxy *HAProxyCheck
	HTTP    *HTTPCheck
	TCP     *TCPCheck
	Process *ProcessCheck
	Command *CommandCheck
}

// HAProxyCheck checks the stats socket, the process and, if given, a monitor-uri.
type HAProxyCheck struct {
	Socket     string
	Monitor    string  // URL, or tcp://host:port; empty if there is no monitor
	Request    Request // how Monitor is requested
	SoftWeight int     // -253..0; applies while no backend is usable; 0 only warns

	// MonitorOptional says which answers of Monitor are a mere warning, as long as HAProxy serves.
	MonitorOptional healthcheck.Tolerance
	// FindsMonitor is set in the default check, which takes its monitor URL from haproxy.cfg.
	FindsMonitor bool
}

// MonitorPath is the path of the monitor-uri that is meant for buoy, and that setup adds. Any other monitor-uri may
// answer 503 for a reason that is not a fault of the balancer.
const MonitorPath = "/buoy-health"

// HTTPCheck requires one of the given statuses from the URL.
type HTTPCheck struct {
	URL        string
	Request    Request
	Status     []int // 100..599; nil means 200 to 299
	SoftStatus []int // statuses that count like a HAProxy without a usable backend
	SoftWeight int   // -253..0; applies while the answer is in SoftStatus; 0 only warns
}

// TCPCheck requires a connection to Address (host:port).
type TCPCheck struct{ Address string }

// ProcessCheck requires a running process. At least one field is set; with both, the process of PIDFile must have the
// name.
type ProcessCheck struct {
	Name    string // the name in /proc/PID/comm, at most 15 bytes
	PIDFile string
}

// CommandCheck requires exit status 0. The first element is an absolute path.
type CommandCheck struct{ Command []string }

// Log is the level and the format of the log.
type Log struct {
	Level  string // trace, debug, info, warn or error
	Format string // text or json
}

// Load reads and validates the configuration at path. Every error is an [*Error], even if the file cannot be read.
func Load(path string) (*Config, error) {
	data, err := textfile.ReadArgument(path, textfile.MaxConfig)
	if err != nil {
		return nil, &Error{File: path, Err: addReadAdvice(path, textfile.WithoutPath(err))}
	}
	return Parse(path, data)
}

// addReadAdvice adds to err what the operator can do about a file that cannot be read.
func addReadAdvice(path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w; name another file with --config, or start from /usr/share/doc/buoy/examples/buoy.yaml", err)
	case errors.Is(err, fs.ErrPermission):
		gid := FindServiceGroup()
		if isInGroup(gid) { // This may be the daemon, which must not run as root.
			return fmt.Errorf("%w; %s", err, AdviseOnAccess(path, gid))
		}
		return fmt.Errorf("%w; run this command with sudo, or %s", err, AdviseOnAccess(path, gid))
	}
	return err
}

// Parse parses and validates the text of a configuration. name is the file's name in errors and warnings, and every error
// is an [*Error]. The result also depends on the host's name (the default of node.id) and on CREDENTIALS_DIRECTORY in the
// environment.
func Parse(name string, data []byte) (*Config, error) {
	host, _ := os.Hostname() // Without a host name, node.id is required.
	return parseForHost(name, data, host)
}

// Digest returns a short hash of the settings that members must have in common: cluster, timing, floating IPs, spread,
// kind of provider, verify interval, and which addresses share one of other_interfaces. A witness's digest ("w-...")
// covers only cluster and timing, so it is comparable only with the digests of other witnesses.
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
		if groups := c.groupOtherIPs(); groups != nil {
			shared += fmt.Sprint(" ", groups)
		}
	}
	sum := sha256.Sum256([]byte(shared))
	return prefix + hex.EncodeToString(sum[:6])
}
