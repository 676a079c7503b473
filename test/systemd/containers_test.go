//go:build machines

package systemd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

const (
	cloudLatency = 3 * time.Second
	// longestGap is how long buoy itself may leave clients without an answer. It is far more than that takes, even on a busy host.
	longestGap = 3 * time.Second
	// runningImage prints the ID of the image that buoy's container runs.
	runningImage = "docker inspect --format '{{.Image}}' buoy-buoy-1"
)

// containersPage holds the text and the blocks of docs/containers.md.
type containersPage struct {
	text string

	build, start, examine     string
	killHAProxy, startHAProxy string
	reload                    string
	rebuild, upgrade          string
	rejoin                    string
}

func readContainersPage(t *testing.T) (page containersPage) {
	t.Helper()
	page.text = readManualPage(t, "containers.md")
	blocks := findBlocks(page.text)
	fields := []*string{
		&page.build, &page.start, &page.examine, &page.killHAProxy, &page.startHAProxy, &page.reload, &page.rebuild, &page.upgrade, &page.rejoin,
	}
	if len(blocks) != len(fields) {
		t.Fatalf("docs/containers.md has %d blocks, and this test follows %d", len(blocks), len(fields))
	}
	for i, field := range fields {
		*field = blocks[i]
	}
	return page
}

// containerScene is a scene whose machines follow docs/containers.md.
type containerScene struct {
	*scene
	page        containersPage
	workstation *workstation
	isLayer2    bool
}

func TestContainersOnDigitalOcean(t *testing.T) {
	s := newScene(t)
	s.bootOnDigitalOcean(cloudLatency)
	(&containerScene{scene: s}).followPage()
}

func TestContainersOnLayer2(t *testing.T) {
	s := newScene(t)
	s.bootOnLayer2()
	(&containerScene{scene: s, isLayer2: true}).followPage()
}

// followPage types all commands of the page, and also stops Docker on the holder.
func (s *containerScene) followPage() {
	s.page = readContainersPage(s.t)
	s.install()
	s.examine()

	s.wantMoves("HAProxy is reloaded", 0, s.reloadHAProxy)
	s.wantMoves("buoy is restarted", 1, func(holder *machine) { holder.typeInProject("docker compose restart buoy") })
	oldImage := s.machines[0].run(runningImage)
	s.wantMoves("the image is replaced", 1, s.upgrade)
	s.wantMoves("the old image returns", 1, func(holder *machine) { s.goBack(holder, oldImage) })
	s.killHAProxy()
	s.wantMoves("Docker is stopped", 1, func(holder *machine) {
		holder.run("systemctl stop docker.socket docker")
		s.awaitServedBy(s.listOthers(holder)...)
		holder.run("systemctl start docker")
	})
	s.replaceStandby()
	s.examine()
	s.recoverHolder()
}

// install follows the first section of the page, until the cluster has formed.
func (s *containerScene) install() {
	s.t.Helper()
	for _, m := range s.machines {
		m.startDocker()
		// The helpers of the other tests type `buoy`.
		m.writeFile("/usr/bin/buoy", "#!/bin/sh\ncd /opt/buoy && exec docker compose exec -T buoy buoy \"$@\"\n")
		m.run("chmod 755 /usr/bin/buoy")
		s.t.Cleanup(func() {
			if s.t.Failed() {
				s.t.Logf("the containers of %s:\n%s", m.name, m.runIgnoringStatus("cd /opt/buoy; docker compose logs --tail 40"))
			}
		})
	}
	s.workstation = newWorkstation(s.scene)
	s.workstation.run(s.page.build, token+"\n")
	for _, m := range s.machines {
		m.run(fmt.Sprintf(`cd /opt/buoy
			sed -i 's/listen: 10.114.0.2/listen: %s/' buoy/buoy.yaml
			sed -i '/monitor-uri/a http-response set-header balancer %%H' haproxy/haproxy.cfg`, m.address))
		start := s.page.start
		if s.isLayer2 {
			free, _ := s.deliver()
			m.run(fmt.Sprintf(`sed -i 's/%s/%s/; s/digitalocean: {}.* or //' /opt/buoy/buoy/buoy.yaml`, floatingIP, free))
			start = regexp.MustCompile(`chown.*`).ReplaceAllString(start, s.quote("cp compose.layer2.yaml compose.override.yaml"))
		}
		m.typeInProject(start)
	}
	s.awaitRest()
}

// examine runs the status and the doctor on each machine. The doctor must find nothing, and must not doubt that HAProxy answers.
func (s *containerScene) examine() {
	s.t.Helper()
	for _, m := range s.machines {
		m.awaitContentDoctor()
		if shown := m.typeInProject(s.page.examine); strings.Contains(shown, "does not answer") {
			s.t.Errorf("%s: the doctor says that something does not answer", m.name)
		}
	}
}

// reloadHAProxy tries the page's reload with a broken file, which it must report, and then with the good file.
func (s *containerScene) reloadHAProxy(holder *machine) {
	s.t.Helper()
	before := strings.TrimSpace(holder.run("pgrep --newest --exact haproxy"))
	holder.run("echo nonsense >>/opt/buoy/haproxy/haproxy.cfg")
	shown := holder.typeInProject(strings.TrimSpace(s.page.reload) + " || echo refused")
	if !strings.Contains(shown, "nonsense") || !strings.Contains(shown, "refused") {
		s.t.Errorf("the reload does not report a broken file:\n%s", shown)
	}
	holder.run("sed -i /^nonsense/d /opt/buoy/haproxy/haproxy.cfg")
	holder.typeInProject(s.page.reload)
	holder.awaitOutput("the old worker has ended", "pgrep --exact haproxy | grep -qx "+before+" || echo ended", "ended")
}

// upgrade builds an image that differs in its root certificates, and installs it on all machines.
func (s *containerScene) upgrade(holder *machine) {
	s.t.Helper()
	runOnAll(s.machines, s.quote("docker tag buoy buoy:previous"))
	s.workstation.run("echo >>roots.crt\n"+s.page.rebuild, "")
	s.replaceContainers(holder)
}

// goBack undoes the upgrade, after which all machines must run oldImage.
func (s *containerScene) goBack(holder *machine, oldImage string) {
	s.t.Helper()
	runOnAll(s.machines, s.quote("docker tag buoy:previous buoy"))
	s.replaceContainers(holder)
	for _, m := range s.machines {
		if image := m.run(runningImage); image != oldImage {
			s.t.Errorf("%s runs the image %s, want %s", m.name, image, oldImage)
		}
	}
}

// replaceContainers starts buoy from another image on one machine at a time, the holder last.
func (s *containerScene) replaceContainers(holder *machine) {
	s.t.Helper()
	standbys := slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m == holder })
	for _, m := range append(standbys, holder) {
		before := m.run(runningImage)
		m.typeInProject(s.page.upgrade)
		if m.run(runningImage) == before {
			s.t.Errorf("%s still runs the same image", m.name)
		}
		s.awaitRest()
	}
}

// killHAProxy is the only step in which requests may fail in a cloud.
func (s *containerScene) killHAProxy() {
	s.t.Helper()
	holder, client := s.awaitRest(), startPollingClient(s.t, s.deliver)
	holder.typeInProject(s.page.killHAProxy)
	s.awaitServedBy(s.listOthers(holder)...)
	s.t.Log(holder.runIgnoringStatus("buoy status; buoy doctor"))
	holder.typeInProject(s.page.startHAProxy)
	s.awaitRest()
	client.end()
	client.done.Wait()
	s.t.Logf("HAProxy is killed: %d moves, no answer for %v", client.moves, client.gap)
	if client.moves != 1 || client.gap > cloudLatency+longestGap {
		s.t.Errorf("the address has moved %d times, and clients have waited for %v", client.moves, client.gap)
	}
}

// replaceStandby replaces a standby other than lb1, through which the page joins. The machine keeps only its images and /opt/buoy.
func (s *containerScene) replaceStandby() {
	s.t.Helper()
	s.wantMoves("a member is replaced", 0, func(holder *machine) {
		m := s.machines[2]
		if m == holder {
			m = s.machines[1]
		}
		m.typeInProject(s.quote("docker compose down --volumes") + "\n" + s.quote("docker compose up -d") + "\n" + s.page.rejoin)
	})
}

// recoverHolder kills both standbys, and makes the holder the only member.
func (s *containerScene) recoverHolder() {
	s.t.Helper()
	holder := s.awaitRest()
	for _, m := range s.machines {
		if m != holder {
			m.typeInProject("docker compose kill")
		}
	}
	holder.typeInProject("docker compose stop buoy\n" + s.quote("docker compose run --rm buoy recover") + "\ndocker compose start buoy")
	holder.awaitOutput("it leads alone", "buoy status", "voters  1 of 1 up")
	s.awaitServedBy(holder.name)
}

// wantMoves calls do with the holder, and fails the test unless the address moves so often. In a cloud, no request may fail.
// With layer2, a move cuts a request that is under way.
func (s *containerScene) wantMoves(what string, want int, do func(holder *machine)) {
	s.t.Helper()
	holder, client := s.awaitRest(), startPollingClient(s.t, s.deliver)
	do(holder)
	s.awaitRest()
	if s.isLayer2 && want > 0 {
		client.report()
	} else {
		client.stop()
	}
	s.t.Logf("%s: %d moves, no answer for %v", what, client.moves, client.gap)
	if client.moves != want || client.gap > longestGap {
		s.t.Errorf("%s: want %d moves, and a short gap at most", what, want)
	}
}

// awaitRest waits until all three members vote and have no finding, and returns the holder once it serves.
func (s *containerScene) awaitRest() *machine {
	s.t.Helper()
	var v view.Status
	for _, m := range s.machines {
		m.awaitOutput("all are members", "buoy status", "voters  3 of 3 up")
		v = m.awaitStatus("no finding", func(v view.Status) bool { return hasNoFinding(v) && v.Addresses[0].Holder != "" })
	}
	s.awaitServedBy(v.Addresses[0].Holder)
	return s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == v.Addresses[0].Holder })]
}

// listOthers returns the names of all machines but m.
func (s *containerScene) listOthers(m *machine) (names []string) {
	for _, other := range s.machines {
		if other != m {
			names = append(names, other.name)
		}
	}
	return names
}

// quote returns a command that the page has to contain.
func (s *containerScene) quote(command string) string {
	s.t.Helper()
	if !strings.Contains(s.page.text, command) {
		s.t.Fatalf("docs/containers.md does not say %q", command)
	}
	return command
}

// typeInProject types the lines of a block in the folder of compose.yaml, and returns what the terminal has shown.
func (m *machine) typeInProject(block string) string {
	m.t.Helper()
	return m.typeBlock(regexp.MustCompile(`(?m)^(.)`).ReplaceAllString(block, "cd /opt/buoy && $1"))
}
