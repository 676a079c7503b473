//go:build machines

package systemd

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/releases"
)

// The tests of this file follow docs/day-two.md on machines that `buoy setup` has installed, while a client sends requests.

// secondIP is the address that the page adds and removes.
var secondIP = netip.MustParseAddr("203.0.113.11")

// TestHistoryOfDayTwo follows the whole page at DigitalOcean, with the bridge. No request may fail.
func TestHistoryOfDayTwo(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	d := beginDayTwo(s)
	c := startPollingClient(t, s.deliver)

	cloud.AddToken("next", nextToken, dotest.AssignScopes()...)
	d.installToken()
	cloud.RevokeToken("web")
	d.moveToEach()
	d.rotateSecret()
	d.addAndRemoveReservedIP(cloud)
	d.upgrade()

	cloud.AddDroplet(dotest.Droplet{ID: firstDroplet + 4, Name: "lb4", Region: "nyc3", AnchorIPv4: anchor, PrivateIPv4: netip.MustParseAddr("10.114.0.5")})
	d.replaceHolder(4)
	d.moveToEach()

	d.holder.typeBlock(d.page.pause)
	d.purgeAll()
	cloud.RevokeToken("next")
	d.awaitServedBy(d.holder.name)
	c.stop()
}

// TestHistoryOfDayTwoAfterALoss replaces a standby that is gone, and then uninstalls the holder without replacing it.
func TestHistoryOfDayTwoAfterALoss(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	d := beginDayTwo(s)
	c := startPollingClient(t, s.deliver)

	d.machines[2].cutPower()
	d.machines = d.machines[:2]
	d.holder.awaitFindingCode(view.HealthWarning, view.Unanswered, nil)
	cloud.AddDroplet(dotest.Droplet{ID: firstDroplet + 4, Name: "lb4", Region: "nyc3", AnchorIPv4: anchor, PrivateIPv4: netip.MustParseAddr("10.114.0.5")})
	d.addMachine(4).name = "lb3"
	d.updateBridges()
	d.awaitGreen(floatingIP)

	d.uninstall(d.holder)
	d.updateBridges()
	c.stop()
}

// TestHistoryOfDayTwoOnHetzner follows the steps that differ where buoy-address@ carries the addresses.
func TestHistoryOfDayTwoOnHetzner(t *testing.T) {
	s := newScene(t)
	project := s.bootOnHetzner(time.Second)
	d := beginDayTwo(s)
	c := startPollingClient(t, s.deliver)

	project.AddToken("next", nextToken)
	d.installToken()
	project.DeleteToken(token)
	d.moveToEach()

	project.AddFloatingIP(netip.PrefixFrom(secondIP, 32), 0)
	d.typeOnEach(strings.ReplaceAll(d.page.enableAddress, floatingIP.String(), secondIP.String()))
	d.changeAddresses(strings.Replace(d.page.twoAddresses, "spread: true\n", "", 1), floatingIP, secondIP)
	d.deliver = func() (at, via string) {
		return secondIP.String(), formatPrivateAddress(int(project.Holder(secondIP) - firstServer))
	}
	second := startPollingClient(t, d.deliver)
	d.moveToEach()
	c.stop()

	// The site keeps only its new address.
	d.changeAddresses(fmt.Sprintf("floating_ips: [%s]\n", secondIP), secondIP)
	project.DeleteFloatingIP(floatingIP)
	d.typeOnEach(strings.ReplaceAll(d.page.disableAddress, secondIP.String(), floatingIP.String()))
	runOnAll(d.machines, `test -z "$(ip address show to `+floatingIP.String()+`)"`)
	d.moveToEach()

	d.holder.typeBlock(d.page.pause)
	d.purgeAll()
	d.awaitServedBy(d.holder.name)
	second.stop()
}

// TestHistoryOfDayTwoOnLayer2 adds and removes an address, which may cause a brief gap, and uninstalls the cluster, which may not.
func TestHistoryOfDayTwoOnLayer2(t *testing.T) {
	d := beginDayTwo(onLayer2(t))
	first, second := netip.MustParseAddr("10.114.0.100"), netip.MustParseAddr("10.114.0.101")
	ownNetwork := strings.NewReplacer(floatingIP.String(), first.String(), secondIP.String(), second.String(), "spread: true\n", "", "/24", "/20", "eth0", "eth1")

	c := startPollingClient(t, d.deliver)
	d.changeAddresses(ownNetwork.Replace(d.page.twoAddresses), first, second)
	d.changeAddresses(fmt.Sprintf("floating_ips: [%s]\n", first), first)
	runOnAll(d.machines, `test -z "$(ip address show to `+second.String()+`)"`)
	c.report()

	c = startPollingClient(t, d.deliver)
	d.holder.typeBlock(d.page.pause)
	d.holder.typeBlock(ownNetwork.Replace(d.page.keepAddress))
	d.purgeAll()
	d.holder.awaitOutput("the address of buoy has expired", "ip address show to "+first.String()+" | grep -c inet", "1\n")
	d.awaitServedBy(d.holder.name)
	c.stop()
}

// dayTwo is a cluster whose operator follows the page.
type dayTwo struct {
	*scene
	page dayTwoPage
}

// beginDayTwo sets the machines up, with the bridge where that is possible.
func beginDayTwo(s *scene) *dayTwo {
	s.t.Helper()
	d := &dayTwo{s, readDayTwoPage(s.t)}
	s.setUp()
	s.applySetupAdvice()
	d.awaitGreen()
	return d
}

// awaitGreen waits until no machine has a finding, and all addresses have a holder. If ips are given, the cluster must have
// exactly these addresses. It notes the holder of the first one.
func (d *dayTwo) awaitGreen(ips ...netip.Addr) {
	d.t.Helper()
	for _, m := range d.machines {
		v := m.awaitStatus(fmt.Sprint("it is green, with the addresses ", ips), func(v view.Status) bool {
			hasAddresses := len(ips) == 0 || slices.EqualFunc(v.Addresses, ips, func(a view.Address, ip netip.Addr) bool { return a.IP == ip })
			return hasAddresses && hasNoFinding(v) && v.IsSettled() && len(v.Members) == len(d.machines)
		})
		d.holder = d.machines[slices.IndexFunc(d.machines, func(m *machine) bool { return m.name == v.Addresses[0].Holder })]
	}
}

func (d *dayTwo) typeOnEach(block string) {
	d.t.Helper()
	for _, m := range d.machines {
		m.typeBlock(block, answerYes)
	}
}

// moveToEach transfers the address to each balancer in turn.
func (d *dayTwo) moveToEach() {
	d.t.Helper()
	for _, m := range d.machines {
		m.run("buoy transfer " + m.name)
		d.awaitServedBy(m.name)
	}
	d.awaitGreen()
}

// installToken installs nextToken on each balancer, and tries it with a move.
func (d *dayTwo) installToken() {
	d.t.Helper()
	for _, m := range d.machines {
		m.run("echo " + nextToken + " >token")
		m.typeBlock(d.page.installToken)
		m.run("test ! -e token; grep --quiet " + nextToken + " /etc/buoy/*-token")
	}
	d.holder.runInTerminal("sudo buoy transfer")
}

// rotateSecret wants all members to end up with the same single secret, which is new.
func (d *dayTwo) rotateSecret() {
	d.t.Helper()
	const read = "cat /etc/buoy/secret"
	old := d.holder.run(read)
	d.runOnWorkstation("cd " + d.t.TempDir() + "\n" + d.page.rotateSecret + `test -z "$(ls)"`)
	next := d.holder.run(read)
	for _, m := range d.machines {
		if m.run(read) != next || next == old || len(next) != len(old) {
			d.t.Errorf("%s does not have just the new secret", m.name)
		}
	}
	d.awaitGreen()
}

// changeAddresses writes keys in place of floating_ips and spread on every balancer, and restarts one after the other. The cluster
// must then have the addresses ips.
func (d *dayTwo) changeAddresses(keys string, ips ...netip.Addr) {
	d.t.Helper()
	runOnAll(d.machines, "sed -i '/^floating_ips:/d; /^spread:/d' /etc/buoy/buoy.yaml; printf '"+keys+"' >>/etc/buoy/buoy.yaml")
	for _, m := range d.machines {
		m.typeBlock(d.page.restart)
		m.awaitOwnReturn()
	}
	d.awaitGreen(ips...)
	d.holder.runInTerminal("buoy status")
}

// awaitOwnReturn waits until the status on m shows m as BACKUP or MASTER, and no member is catching up.
func (m *machine) awaitOwnReturn() {
	m.t.Helper()
	m.awaitOutput("it is BACKUP or MASTER again", `buoy status >status || true; cat status
		grep -qE '^`+m.name+`[ *]+(BACKUP|MASTER)' status && ! grep -q 'catching up' status && echo it has returned`, "it has returned\n")
}

// addAndRemoveReservedIP adds the second address, and removes it again.
func (d *dayTwo) addAndRemoveReservedIP(cloud *dotest.Server) {
	d.t.Helper()
	d.holder.must(cloud.AddReservedIP(secondIP, "nyc3", 0))
	d.changeAddresses(d.page.twoAddresses, floatingIP, secondIP)
	droplet := cloud.Holder(secondIP)
	if droplet == 0 || droplet == cloud.Holder(floatingIP) {
		d.t.Fatalf("the second address is on droplet %d", droplet)
	}

	d.changeAddresses(fmt.Sprintf("floating_ips: [%s]\n", floatingIP), floatingIP)
	if now := cloud.Holder(secondIP); now != droplet {
		d.t.Errorf("the removed address is on droplet %d, and the page says that it stays on %d", now, droplet)
	}
	d.holder.must(cloud.Steal(secondIP, 0))
	d.moveToEach()
}

// upgrade takes the machines back to the previous release, and upgrades them from there, the holder last.
func (d *dayTwo) upgrade() {
	d.t.Helper()
	deb := packPreviousRelease(d.t, "released.deb")
	for _, m := range d.machines {
		m.copyToHome(deb)
		m.runAndAwaitRestart("buoy", "apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./released.deb; systemctl restart buoy-bridge")
		d.awaitGreen()
	}
	// The status may be red until the node has returned, and the page says to wait for that.
	steps := regexp.MustCompile(`(?m)^buoy status\b`).ReplaceAllString(d.page.upgrade, "$0 || true")
	holder := d.holder
	for _, m := range append(d.listOthers(holder), holder) {
		m.run("cp buoy_*.deb buoy_NEW.deb")
		m.typeBlock(steps)
		m.awaitOwnReturn()
		m.run("systemctl restart buoy-bridge")
	}
	d.awaitGreen()
	if d.holder != holder {
		d.t.Errorf("the upgrade has moved the address to %s", d.holder.name)
	}
	if status := holder.run("buoy status --json"); strings.Contains(status, `"version": "`+releases.Newest[:7]) {
		d.t.Errorf("a member still runs the previous release:\n%s", status)
	}
}

func (d *dayTwo) listOthers(m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(d.machines), func(other *machine) bool { return other == m })
}

// replaceHolder replaces the running holder with the machine that has this number.
func (d *dayTwo) replaceHolder(number int) {
	d.t.Helper()
	old := d.holder
	d.addMachine(number)
	d.uninstall(old)
	old.shutDown()
	d.updateBridges()
	d.awaitGreen(floatingIP)
}

// addMachine boots the droplet with this number, and joins it with a code from a standby.
func (d *dayTwo) addMachine(number int) *machine {
	d.t.Helper()
	m := bootMachine(d.t, d.root, number)
	m.configureNetwork()
	d.installSite(m)
	m.runIP("address add " + anchor.String() + "/16 dev lo")
	code := codePattern.FindString(d.listOthers(d.holder)[0].typeBlock(d.page.invite))
	m.typeBlock(d.page.join, answer{question: codeQuestion, text: code, secret: true}, isReplacement, answerYes)
	d.machines = append(d.machines, m)
	return m
}

// updateBridges runs setup on each balancer. The bridge's lines must then name exactly the present balancers.
func (d *dayTwo) updateBridges() {
	d.t.Helper()
	d.typeOnEach(d.page.updateBridge)
	var want []string
	for _, m := range d.machines {
		want = append(want, m.address)
	}
	for _, m := range d.machines {
		named := strings.Fields(m.run(`grep expect-proxy /etc/haproxy/haproxy.cfg | grep -oE '10\.114\.0\.[0-9]+' | sort --unique`))
		if !slices.Equal(named, want) {
			d.t.Errorf("the bridge's lines on %s name %s, want %s", m.name, named, want)
		}
	}
}

// uninstall takes one machine out of the cluster, and removes buoy from it.
func (d *dayTwo) uninstall(m *machine) {
	d.t.Helper()
	m.typeBlock(d.page.leave)
	d.purge(m)
	d.machines = d.listOthers(m)
}

// purgeAll removes buoy from all machines. The holder comes first, because the others could then still move the address.
func (d *dayTwo) purgeAll() {
	d.t.Helper()
	for _, m := range append([]*machine{d.holder}, d.listOthers(d.holder)...) {
		d.purge(m)
	}
}

// purge removes buoy from m. Only what the page names may stay.
func (d *dayTwo) purge(m *machine) {
	d.t.Helper()
	m.typeBlock(d.page.purge, answerYes)
	m.run("systemctl is-active haproxy; if pidof buoy || grep expect-proxy /etc/haproxy/haproxy.cfg; then exit 1; fi")
	// systemd takes its own time to remove what PrivateTmp= had made.
	m.awaitOutput("nothing is left", "find /etc /usr /var -xdev -name '*buoy*' ! -name 'haproxy.cfg.*' | grep . || echo nothing", "nothing\n")
}
