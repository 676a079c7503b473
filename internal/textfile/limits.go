package textfile

// These are the size limits, in bytes, for each kind of file. docs/configuration.md has the same table for operators.
const (
	MaxSecret      = 16 << 10 // a token, a code, the cluster secret, URLs for alerts, a key or certificate of the members
	MaxConfig      = 64 << 10 // buoy.yaml and digitalocean.yaml
	MaxPID         = 4 << 10  // a pid file
	MaxKeepalived  = 1 << 20  // keepalived.conf, and each file or script that it names
	MaxCertificate = 4 << 20  // a certificate of a site, or the authorities of a check
	MaxHAProxy     = 32 << 20 // all configuration files of HAProxy together, and each crt-list
	MaxRecord      = 64 << 10 // a file of the data directory other than the following, and a snapshot's state
	MaxFaults      = 1 << 20  // a member's record of faults, which has about 60 KiB when it is full
	MaxDatabase    = 1 << 30  // raft's database
)
