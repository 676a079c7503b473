package keepalived

import (
	"cmp"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// Options select a part of a keepalived.conf.
type Options struct {
	// Host is the name for @host lines (keepalived -i) and the node's ID. The default is this host's short name.
	Host string
	// Instance is the name of a vrrp_instance or vrrp_sync_group. If it is empty, all of them become one cluster.
	Instance string
	// Address returns this host's address on an interface. It is nil when converting for another host.
	Address func(iface string) netip.Addr
	// RouteInterface is the interface of this host's route to the internet. It is "" if that is not known.
	RouteInterface string
	// NoPair leaves out `pair: true`, which is otherwise offered for one peer in a cloud.
	NoPair bool
}

// Result is a configuration for buoy.
type Result struct {
	// YAML is valid, and has a comment wherever the meaning differs.
	YAML string
	// TODO is the number of comments that ask for information which keepalived.conf does not have.
	TODO int
	// Missing lists the settings without a counterpart in buoy, and the mistakes in groups, with their lines.
	Missing []string
	// Subnets are those to which keepalived adds a route along with an address, with the provider layer2.
	Subnets []netip.Prefix
	// Remarks are the comments that still matter if `buoy setup` fills in the rest. They do not repeat the Losses.
	Remarks []string
	// Losses are the programs that keepalived runs, and that YAML lacks although nothing replaces them.
	Losses []Loss
}

// Loss is a check, a hook or the arguments of a program that could not be converted.
type Loss struct {
	At      vrrpconf.Position
	Setting string // what is missing or incomplete in buoy.yaml: "claim", "hook KEY" or "check NAME"
	Problem string // why, without any secret
	Remedy  string // what to change in keepalived.conf
}

// adviceUseScript is the remedy for a command that holds a secret.
const adviceUseScript = "move the command into a script that reads the secret from a file, " +
	"and name that script in its place"

// Convert converts the keepalived.conf at path. The error is an [*vrrpconf.Error] if it cannot be converted as it is, or
// [ErrNoInstance].
func Convert(path string, o Options) (*Result, error) {
	source, err := vrrpconf.Parse(path, o.Host)
	if err != nil {
		return nil, err
	}
	file := newStatement(source.Root)
	c := &conversion{Options: o, path: path, source: source, file: file, globals: &statement{}}
	for _, s := range file.readAll("global_defs") {
		s.isSection = true
		c.globals.inner = append(c.globals.inner, s.inner...)
	}
	c.groupMistakes = c.findGroupMistakes()
	if err := c.chooseUnits(o.Instance); err != nil {
		return nil, cmp.Or(c.err, err)
	}
	c.writeConfig()
	c.rejectEnvironmentReferences()
	if c.err != nil {
		return nil, c.err
	}
	c.result.YAML, c.result.TODO, c.result.Remarks = c.text.String(), c.todo, c.remarks
	return &c.result, nil
}

// conversion writes one configuration in the order of examples/buoy.yaml.
type conversion struct {
	Options
	unit
	writer
	path             string
	source           *vrrpconf.File
	file             *statement
	globals          *statement // all global_defs together
	mergedUnits      []unit     // the units that were merged into the embedded unit
	prioritiesDiffer bool       // the merged units have different priorities, so the balancers share the addresses
	spansInterfaces  bool       // the addresses are on several interfaces: see listSpannedInterfaces
	skippedUnits     []unit     // the units that Options.Instance leaves out
	result           Result     // Convert adds the text
	err              error      // the first error
	groupMistakes    []groupMistake

	memberIPs        []netip.Addr        // this node's address first, then the addresses of its peers
	movedIPs         []netip.Addr        // the addresses that a program moves
	replacedPrograms []vrrpconf.Position // the programs that the provider replaces, or runs as its claim
	interfaces       []string            // those that get addresses from the provider layer2; `interface` is the first
	usesLayer2       bool
	usesCloud        bool
	usesSpread       bool
}

// writeConfig writes all sections of buoy.yaml, with a blank line between groups of related keys.
func (c *conversion) writeConfig() {
	c.writeNote(0, "Converted from %s. Do what TODO says, then run: buoy check", filepath.Base(c.path))
	c.explainOtherHosts()
	c.writeBlankLine()
	c.writeCluster()
	c.writeNode()
	c.writePeers()

	c.writeBlankLine()
	c.writePriorityAndPreemption()
	c.explainTiming()

	for _, write := range []func(){c.writeIPsAndProvider, c.writeChecks, c.writeHooks, c.writeAlerts, c.explainUnreadStatements} {
		c.writeBlankLine()
		write()
	}
}

// reportLoss records that the program at the given position does not become the setting. problem must hold no
// secret.
func (c *conversion) reportLoss(at vrrpconf.Position, setting, problem, remedy string) {
	c.result.Losses = append(c.result.Losses, Loss{at, setting, problem, remedy})
}

// formatPosition formats a position as file:line, with the file relative to the folder of keepalived.conf.
func (c *conversion) formatPosition(at vrrpconf.Position) string {
	name, err := filepath.Rel(filepath.Dir(c.path), at.File)
	if err != nil {
		name = at.File
	}
	return name + ":" + strconv.Itoa(at.Line)
}

var (
	notInClusters = regexp.MustCompile(`[^a-z0-9]`)
	notInIDs      = regexp.MustCompile(`[^A-Za-z0-9-]+`)
)

// writeCluster writes the cluster's name, which it derives from the name of the unit, such as VI_1.
func (c *conversion) writeCluster() {
	name := notInClusters.ReplaceAllString(strings.ToLower(c.name()), "-")
	name = cmp.Or(strings.Trim(name[:min(len(name), 32)], "-"), "web")
	sources := []string{c.name()}
	if c.groups == nil {
		for _, i := range c.members[1:] {
			sources = append(sources, i.arg(1))
		}
	}
	if len(c.mergedUnits) > 1 {
		merged := joinUnits(c.mergedUnits, unit.name) + " are independent in keepalived, and one cluster here"
		if c.spansInterfaces {
			merged += ", so their addresses now move together"
		}
		c.writeNote(0, "%s. To separate them: --instance NAME", merged)
		c.addRemark("%s", merged)
	}
	c.writeKeyWithNote(0, "cluster: "+formatScalar(name), "%s (%s); the same on all members",
		strings.Join(sources, ", "), c.formatPosition(c.firstSection().at))
}

func (c *conversion) writeNode() {
	c.writeKey(0, "node:", "")
	if c.Host != "" {
		id := notInIDs.ReplaceAllString(c.Host, "-")
		c.writeKey(2, "id: "+formatScalar(id[:min(len(id), 48)]), "")
	}
	iface := c.readInterface(c.members[0])
	address := c.readIP(c.readLast("unicast_src_ip", "mcast_src_ip"))
	if !address.IsValid() && c.Address != nil {
		address = c.Address(iface)
	}
	switch isFloating := slices.Contains(listIPs(c.readVirtualAddresses(c.unit)), address); {
	case !address.IsValid(), isFloating:
		c.writeKeyWithNote(2, "listen: 127.0.0.1", "TODO: this node's own address on %s (%s)",
			cmp.Or(iface, "the private network"), c.formatPosition(c.members[0].at))
	case !config.IsPrivate(address):
		c.writeKeyWithNote(2, "listen: "+formatIP(address, true), "TODO: an address on a private network is better")
		c.writeKey(2, "allow_public_listen: true", "")
	default:
		c.writeKey(2, "listen: "+formatIP(address, true), "")
	}
	c.memberIPs = append(c.memberIPs, address)
	if n := c.readLast(authenticationBlocks...); n != nil {
		c.writeNote(0, "%s (%s): members share /etc/buoy/secret instead; `buoy keygen` makes it",
			n.keyword(), c.formatPosition(n.at))
	}
}

// authenticationBlocks are the blocks of an instance that the members' secret replaces.
var authenticationBlocks = []string{"authentication", "auth_hmac"}

// writePeers writes the other members. Two members need a third or, in a cloud, the key pair.
func (c *conversion) writePeers() {
	var peers []string
	for _, n := range listInnerLines(c.readAll("unicast_peer")) {
		for _, a := range c.readIPs(n) {
			if !slices.Contains(c.memberIPs, a) {
				c.memberIPs = append(c.memberIPs, a)
				peers = append(peers, formatIP(a, true))
			}
		}
	}
	todo, offersPair := "", len(peers) == 1 && !c.NoPair && c.allowsPair()
	switch {
	case len(peers) == 0:
		todo = "TODO: the other members (buoy has no multicast): two more, one may be a witness"
	case offersPair: // The TODO stands beside that key.
	case len(peers) == 1:
		todo = "TODO: add a third member, such as a witness: two do not survive the loss of one"
	case !c.memberIPs[0].IsValid():
		todo = "TODO: this node's own address does not belong here"
	}
	c.writeKeyWithNote(0, "peers: ["+strings.Join(peers, ", ")+"]", "%s", todo)
	if offersPair {
		c.writeKeyWithNote(0, "pair: true",
			"TODO: keep this on both, or better add a third member. A pair has limits: /usr/share/doc/buoy/docs/pair.md")
	}
	for _, member := range c.members[1:] {
		for _, n := range listInnerLines(member.readAll("unicast_peer")) {
			for _, a := range c.readIPs(n) {
				if !slices.Contains(c.memberIPs, a) && a != c.readIP(member.readLast("unicast_src_ip")) {
					c.writeNote(0, "%s (%s) is left out: members use one network. Add it if it is another machine", a,
						c.formatPosition(n.at))
				}
			}
		}
	}
}

// allowsPair reports whether the provider is a cloud, and one balancer has all addresses. These keys come later in the file, so
// it writes them into a copy of the conversion.
func (c *conversion) allowsPair() bool {
	trial := *c
	trial.writer, trial.result = writer{}, Result{}
	trial.writeIPsAndProvider()
	return trial.usesCloud && !trial.usesSpread
}

// readPriority returns the priority that keepalived uses.
func (c *conversion) readPriority(u unit) int {
	given := u.readLast("priority")
	if given == nil && u.readLast("state").arg(1) == "MASTER" {
		return 255
	}
	return c.readInt(given, 100, 1, 255)
}

func (c *conversion) writePriorityAndPreemption() {
	priority, state := c.readPriority(c.unit), c.readLast("state")
	if c.prioritiesDiffer {
		for _, u := range c.mergedUnits {
			priority = max(priority, c.readPriority(u))
		}
	}
	ignores := "" // why keepalived ignores the settings that follow
	switch {
	case state.arg(1) == "MASTER" && c.readLast("priority") == nil:
		c.writeComment(0, "state MASTER without a priority (%s) means the owner, which preempts unless it is damped", c.formatPosition(state.at))
		ignores = "state MASTER"
	case state.arg(1) == "MASTER":
		c.writeNote(0, "state MASTER (%s) does not matter, in keepalived or here: the highest priority does",
			c.formatPosition(state.at))
		ignores = "state MASTER"
	case priority == 255:
		ignores = "priority 255"
	}
	if priority != 100 {
		c.writeKey(0, "priority: "+strconv.Itoa(priority), "")
	}
	// writeIfEffective writes the entry that n becomes. If keepalived ignores n, the entry is only suggested in a comment.
	writeIfEffective := func(n *statement, entry, comment string) {
		if ignores == "" {
			c.writeKey(0, entry, "%s (%s)", comment, c.formatPosition(n.at))
		} else {
			c.writeComment(0, "%s (%s) has no effect in keepalived, because of %s. If you want it here: %s", n.words[0], c.formatPosition(n.at), ignores, entry)
		}
	}
	if !c.allowsPreemption() {
		writeIfEffective(c.readLast("nopreempt"), "preempt: false", "still takes over from a holder whose weighted check fails")
		ignores = cmp.Or(ignores, "nopreempt")
	}
	c.explainIgnoredPriorities()
	n := c.readLast("preempt_delay")
	if delay := c.readSeconds(n, 0, 1000); delay > 0 {
		writeIfEffective(n, "preempt_delay: "+config.FormatDuration(delay), "does not delay the takeover from a holder that has failed")
	}
}

// explainIgnoredPriorities writes a comment for each priority or preemption setting that is lost because all instances
// move together, by the settings of the first instance.
func (c *conversion) explainIgnoredPriorities() {
	defaults := map[string]string{"priority": "100", "preempt_delay": "0"}
	for _, member := range c.members[1:] {
		for _, keyword := range []string{"priority", "nopreempt", "preempt_delay"} {
			first, n := c.members[0].readLast(keyword), member.readLast(keyword)
			repeatsFirst := first != nil && n.arg(1) == first.arg(1)
			repeatsDefault := first == nil && n.arg(1) != "" && n.arg(1) == defaults[keyword]
			if n != nil && !repeatsFirst && !repeatsDefault && !c.prioritiesDiffer {
				c.writeComment(0, "%s of %s (%s) does not count: all instances move together, by the settings of %s",
					keyword, member.arg(1), c.formatPosition(n.at), c.members[0].arg(1))
			}
		}
	}
}

// explainTiming writes a comment on advert_int, which has no direct counterpart in buoy.
func (c *conversion) explainTiming() {
	if n := c.readLast("advert_int"); n != nil {
		c.writeNote(0, "advert_int %s (%s): buoy has timing instead, whose default tolerates short pauses",
			n.arg(1), c.formatPosition(n.at))
	}
}
