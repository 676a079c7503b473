package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// NewClusterTiming is the line of buoy.yaml with the default timers. Setup writes it, so that a member keeps its timers
// with any release.
var NewClusterTiming = fmt.Sprintf("timing: {heartbeat: %v}\n", defaultHeartbeat)

// MachineSettings holds the settings of buoy.yaml that apply to one machine only.
type MachineSettings struct {
	Node Node // Listen is required. Fields that are zero get their defaults.
	// Socket, Monitor, Insecure and MonitorOptional are keys of the haproxy check. If Socket and Monitor are both empty,
	// the checks stay as they are in the shared configuration.
	Socket, Monitor string
	Insecure        bool
	MonitorOptional bool
	Ports           []uint16 // the ports that clients connect to; if empty, the shared ports stay
	Pair            bool     // whether to write `pair: true`; if false, the shared value stays
	// Template has what the operator has added to this machine's file. It takes precedence over all other settings.
	Template Template
}

// Compose returns the buoy.yaml of a machine, made of its own settings and of the text that [Config.Share] returned on
// another machine. If the result is not valid, the error is an *Error.
func Compose(shared string, o MachineSettings) (string, error) {
	d := &document{name: "the shared configuration"}
	node := d.parseYAML([]byte(shared))
	if err := d.buildError(); err != nil {
		return "", err
	}
	top := buildTree(node).(mapping)
	top = slices.Insert(top, top.findKey("cluster")+1, pair{"node", o.buildNodeSection()})
	own := o.Node.Listen.Addr()
	if own.IsUnspecified() {
		own = o.Node.Advertise.Addr()
	}
	replaceStrings(top, func(text string) string { return strings.ReplaceAll(text, addressPlaceholder, formatURLHost(own)) })
	if o.Socket != "" || o.Monitor != "" {
		top = o.applyToChecks(top)
	}
	if len(o.Ports) > 0 {
		top = top.withKey("ports", portsToList(o.Ports))
	}
	if o.Pair {
		top = top.withKey("pair", true)
	}
	top = applyAdditions(top, o.Template.Additions)
	heartbeat := defaultHeartbeat.String()
	if timing := top.findChild("timing"); len(timing) == 1 && timing[0] == (pair{"heartbeat", heartbeat}) {
		const comment = "  # tolerates short pauses; the same on all members"
		top = top.withKey("timing", literal("{heartbeat: "+heartbeat+"}"+comment))
	}
	text := o.Template.formatWithComments(top)
	_, err := Parse(d.name, []byte(text))
	return text, err
}

// AddKeepWithoutMajority returns the text that [Config.Share] has returned for the provider layer2, with keep_without_majority on.
func AddKeepWithoutMajority(shared string) string {
	top := buildTree(new(document).parseYAML([]byte(shared))).(mapping)
	provider := top.findChild("provider")
	keys := provider.findChild("layer2").withKey("keep_without_majority", true)
	return top.withKey("provider", provider.withKey("layer2", keys)).String()
}

// RenameInterfaces returns the text that [Config.Share] has returned, with the names that the interfaces have in own,
// the configuration of the machine that gets the text. It returns shared as it is unless both have other_interfaces,
// and divide the same addresses in the same way.
func RenameInterfaces(shared string, own *Config) string {
	text, err := Compose(shared, MachineSettings{Node: own.Node})
	if err != nil || !own.HasOtherInterfaces() {
		return shared
	}
	cluster, _ := Parse("", []byte(text)) // Compose has validated the text.
	interfaces, ownInterfaces := cluster.ListInterfaces(), own.ListInterfaces()
	if len(interfaces) != len(ownInterfaces) {
		return shared
	}
	top := buildTree(new(document).parseYAML([]byte(shared))).(mapping)
	others := mapping{}
	for i, iface := range interfaces {
		at := slices.IndexFunc(ownInterfaces, iface.hasSameIPs)
		if at < 0 {
			return shared
		}
		if name := ownInterfaces[at].Name; i == 0 {
			top = top.withValue([]string{"provider", "layer2", "interface"}, name)
		} else {
			others = append(others, pair{name, top.findValue("provider", "layer2", "other_interfaces", iface.Name)})
		}
	}
	return top.withValue([]string{"provider", "layer2", "other_interfaces"}, others).String()
}

// buildNodeSection returns the keys of the section "node" whose values differ from the defaults.
func (m MachineSettings) buildNodeSection() mapping {
	n, keys := m.Node, mapping{}
	if n.ID != "" {
		keys = append(keys, pair{"id", n.ID})
	}
	keys = append(keys, pair{"listen", formatAddrPort(n.Listen)})
	if n.Advertise.IsValid() && n.Advertise != n.Listen {
		keys = append(keys, pair{"advertise", n.Advertise.String()})
	}
	if n.AllowPublicListen {
		keys = append(keys, pair{"allow_public_listen", true})
	}
	if n.Role != "" && n.Role != RoleBalancer {
		keys = append(keys, pair{"role", n.Role})
	}
	if n.DataDir != "" {
		keys = append(keys, pair{"data_dir", n.DataDir})
	}
	return keys
}

// formatAddrPort formats an address, and leaves out the port if it is DefaultPort.
func formatAddrPort(at netip.AddrPort) string {
	if at.Port() == DefaultPort {
		return at.Addr().String()
	}
	return at.String()
}

// FormatCheckAndPorts returns the haproxy check and the ports of m as YAML, for a configuration that has the checks others.
func (m MachineSettings) FormatCheckAndPorts(others []Check) string {
	var names []string
	for _, check := range others {
		names = append(names, check.Name)
	}
	return mapping{{"checks", []any{m.buildHAProxyCheck(names)}}, {"ports", portsToList(m.Ports)}}.String()
}

// applyToChecks writes the socket and the monitor of m into every haproxy check. If the configuration has no such check, it
// adds one beside the other checks.
func (m MachineSettings) applyToChecks(top mapping) mapping {
	var checks []any
	if i := top.findKey("checks"); i >= 0 {
		checks, _ = top[i].value.([]any)
	}
	var names []string
	hasHAProxy := false
	for i, item := range checks {
		check, _ := item.(mapping)
		if name := check.findKey("name"); name >= 0 {
			names = append(names, fmt.Sprint(check[name].value))
		}
		if check.findKey("haproxy") >= 0 {
			checks[i] = check.withKey("haproxy", m.applyToHAProxyKeys(check.findChild("haproxy")))
			hasHAProxy = true
		}
	}
	if hasHAProxy {
		return top
	}
	for _, a := range m.Template.Additions {
		if name, isCheck := strings.CutPrefix(a.Key(), "checks."); isCheck {
			names = append(names, name)
		}
	}
	return top.withKey("checks", append(checks, m.buildHAProxyCheck(names)))
}

// buildHAProxyCheck returns a new haproxy check. It gets a name of its own if the default name is taken, as by a script of
// keepalived.
func (m MachineSettings) buildHAProxyCheck(takenNames []string) mapping {
	check := mapping{{"haproxy", m.applyToHAProxyKeys(nil)}}
	name := "haproxy"
	for n := 2; slices.Contains(takenNames, name); n++ {
		name = fmt.Sprintf("haproxy-%d", n)
		check = check.withKey("name", name)
	}
	return check
}

// applyToHAProxyKeys returns the keys of one haproxy check with the values that m sets.
func (m MachineSettings) applyToHAProxyKeys(keys mapping) mapping {
	if m.Socket != "" {
		keys = keys.withKey("socket", m.Socket)
	}
	if m.Monitor != "" {
		keys = keys.withKey("monitor", m.Monitor).withoutKeys("insecure", "monitor_optional")
	}
	if m.MonitorOptional {
		keys = keys.withKey("monitor_optional", true)
	}
	if m.Insecure {
		keys = keys.withKey("insecure", true)
	}
	return keys
}
