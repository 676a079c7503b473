package config

import (
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"slices"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/internal/notify"
)

// addressPlaceholder stands for the machine's own address in a shared configuration. Compose replaces it with the address
// in the form that a URL needs.
const addressPlaceholder = "{address}"

// Shared is what a new machine gets of a member's configuration.
type Shared struct {
	Text          string       // the YAML to pass to Compose
	Files         []SharedFile // the files with secrets to copy to the new machine
	RequiredFiles []string     // paths of programs and certificates that Text names, which the new machine must have
}

// SharedFile is a file with secrets. SourcePath is its path on this machine, and TargetPath its path on the new machine.
type SharedFile struct{ SourcePath, TargetPath string }

// ownKeys apply to one machine only, and are never shared. balancerKeys are not shared with a witness.
var (
	ownKeys      = []string{"node", "priority", "peers", "bootstrap_expect", "socket", "secret_file"}
	balancerKeys = []string{"provider", "floating_ips", "spread", "pair", "checks", "ports", "bridge"}
)

// Share returns the part of the configuration that a new machine with the given role gets. token says whether to include
// the API token, if the cloud has one. A witness never gets it.
func (c *Config) Share(role string, token bool) Shared {
	var s Shared
	top := buildTree(new(document).parseYAML([]byte(c.Source))).(mapping).withoutKeys(ownKeys...)
	if role == RoleWitness {
		top = top.withoutKeys(balancerKeys...)
	} else {
		if p := top.findChild("provider"); p != nil {
			top = top.withKey("provider", p.withKey(c.Provider.Kind, c.shareProvider(&s, p.findChild(c.Provider.Kind), token)))
		}
		s.addFilesOfChecks(c.Checks)
	}
	if c.TLS != nil {
		top = top.withKey("tls", s.shareTLS(*c.TLS))
	} else {
		s.Files = append(s.Files, SharedFile{c.SecretFile, toStandardPath("secret")})
	}
	if len(c.Alerts) > 0 {
		top = top.withKey("alerts", s.shareAlerts(c.Alerts))
	}
	for _, argv := range [][]string{c.Hooks.OnMaster, c.Hooks.OnBackup, c.Hooks.OnFault, c.Hooks.OnStop, c.Hooks.Notify} {
		s.addNeededFile(argv...)
	}
	s.Text = c.replaceOwnAddresses(top).String()
	slices.Sort(s.RequiredFiles)
	s.RequiredFiles = slices.Compact(s.RequiredFiles)
	return s
}

// toStandardPath returns the path in /etc/buoy for a file of this name.
func toStandardPath(name string) string { return path.Join("/etc/buoy", path.Base(name)) }

// addNeededFile adds argv[0], which is a file or the program of a command, to s.RequiredFiles unless it is empty.
func (s *Shared) addNeededFile(argv ...string) {
	if len(argv) > 0 && argv[0] != "" {
		s.RequiredFiles = append(s.RequiredFiles, argv[0])
	}
}

// addFilesOfChecks adds the programs and CA files that the checks use to s.RequiredFiles.
func (s *Shared) addFilesOfChecks(checks []Check) {
	for _, check := range checks {
		switch {
		case check.Command != nil:
			s.addNeededFile(check.Command.Command...)
		case check.HTTP != nil:
			s.addNeededFile(check.HTTP.Request.CAFile)
		case check.HAProxy != nil:
			s.addNeededFile(check.HAProxy.Request.CAFile)
		}
	}
}

// shareProvider returns the keys of the provider without this machine's ID and without the path of the token. It adds the
// files that the provider needs to s.
func (c *Config) shareProvider(s *Shared, keys mapping, token bool) mapping {
	cloud := clouds.Of(c.Provider.Kind)
	switch p := c.Provider; {
	case cloud.HasToken() && token:
		s.Files = append(s.Files, SharedFile{p.Cloud.TokenFile, toStandardPath(cloud.TokenFile)})
	case p.Command != nil:
		s.addNeededFile(p.Command.Claim...)
		s.addNeededFile(p.Command.Holder...)
	}
	return append(mapping{}, keys.withoutKeys("token_file", cloud.IDKey)...)
}

// shareTLS returns the section "tls" for the new machine, and adds its files to s.RequiredFiles: certificates are not copied. A
// path among systemd's credentials becomes a path in /etc/buoy.
func (s *Shared) shareTLS(t TLS) mapping {
	keys := mapping{}
	for _, file := range []pair{{"cert_file", t.CertFile}, {"key_file", t.KeyFile}, {"ca_file", t.CAFile}} {
		path := file.value.(string)
		if isCredential(path) {
			path = toStandardPath(path)
		}
		keys = append(keys, pair{file.key, path})
		s.RequiredFiles = append(s.RequiredFiles, path)
	}
	return keys
}

// shareAlerts returns the list of alerts for the new machine. It adds each file of URLs to s.Files, under a path in
// /etc/buoy.
func (s *Shared) shareAlerts(alerts []string) (list []any) {
	for _, text := range alerts {
		entry, _ := notify.ParseEntry(text) // readAlerts has accepted it.
		if here, ok := entry.File(); ok {
			there := toStandardPath("alerts")
			for n := 2; slices.ContainsFunc(s.Files, func(f SharedFile) bool { return f.TargetPath == there }); n++ {
				there = toStandardPath(fmt.Sprintf("alerts-%d", n))
			}
			s.Files = append(s.Files, SharedFile{here, there})
			entry = entry.WithFile(there)
		}
		list = append(list, entry.String())
	}
	return list
}

// replaceOwnAddresses replaces the addresses of this node with addressPlaceholder, also inside URLs. If the status page
// listens on another address of this machine, the key http is dropped, so that the new machine uses the default.
func (c *Config) replaceOwnAddresses(top mapping) mapping {
	own := []netip.Addr{c.Node.Listen.Addr(), c.Node.Advertise.Addr()}
	http, _ := netip.ParseAddrPort(c.HTTP) // The result is invalid if the listener is off.
	switch ip := http.Addr(); {
	case slices.Contains(own, ip):
		top = top.withKey("http", fmt.Sprintf("%s:%d", addressPlaceholder, http.Port()))
	case http.IsValid() && !ip.IsLoopback() && !ip.IsUnspecified():
		top = top.withoutKeys("http")
	}
	for _, ip := range own {
		if !ip.IsUnspecified() {
			address := regexp.MustCompile(`(^|[^\w.])` + regexp.QuoteMeta(formatURLHost(ip)) + `($|[^\w.])`)
			replaceStrings(top, func(text string) string { return address.ReplaceAllString(text, "${1}"+addressPlaceholder+"${2}") })
		}
	}
	return top
}

// formatURLHost formats ip as the host of a URL, with brackets around an IPv6 address.
func formatURLHost(ip netip.Addr) string {
	if ip.Is6() {
		return "[" + ip.String() + "]"
	}
	return ip.String()
}
