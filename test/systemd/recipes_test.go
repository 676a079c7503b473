//go:build machines

package systemd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestRecipes sets up a balancer with each of the recipes in examples/: lb1 with Puppet, lb2 with
// Ansible, lb3 with cloud-init. By their configurations alone the three form a cluster.
func TestRecipes(t *testing.T) {
	root := requireImage(t)
	sweepGroups(t)
	cloud := newCloud(t)
	secret, err := exec.Command("bin/buoy", "keygen").Output()
	if err != nil {
		t.Fatal(err)
	}
	deb, err := os.ReadFile(findBuiltPackage(t, ".deb"))
	if err != nil {
		t.Fatal(err)
	}
	var all []*machine
	for i := range 3 {
		m := bootMachine(t, root, i+1)
		m.configureNetwork()
		all = append(all, m)
	}
	for _, m := range all {
		m.awaitBoot()
		m.writeFile("/root/buoy.deb", string(deb))
		m.writeFile("/etc/apt/sources.list", "") // there is nobody to ask
	}
	lb1, lb2, lb3 := all[0], all[1], all[2]

	applied := lb1.start(lb1.puppet(string(secret)) + " || [ $? = 2 ]") // something has changed
	booted := lb3.start(lb3.cloudInit())
	t.Log(applied())
	t.Log(booted())
	lb3.copySecrets(string(secret))
	t.Log(lb2.start(lb2.ansible(string(secret)))()) // the last one: it waits for the cluster
	awaitCloudHolder(t, cloud, 1)
	for _, m := range all {
		m.awaitOutput("it has formed a cluster with the others", "buoy status", "3 of 3 up")
		m.isUnprivileged()
		m.keepsItsSecrets("/etc/buoy/secret", "/etc/buoy/do-token")
	}

	restarted := lb2.needsARestart()
	lb1.needsAReload()
	restarted()
	lb3.hidesItsSecrets()

	lb1.keepsTiming(lb1.applyPuppet() + " || [ $? = 2 ]")
	lb2.keepsTiming(lb2.playAnsible())
	lb1.closesNewConfig(lb1.applyPuppet() + " || [ $? = 2 ]")
	lb2.closesNewConfig(lb2.playAnsible())
	lb3.run("! grep timing /etc/buoy/buoy.yaml")
}

// keepsTiming wants that the recipe has written no timing, and that it keeps the one that an operator adds. The file
// also keeps the owner and the mode that the operator gives it.
func (m *machine) keepsTiming(recipe string) {
	m.t.Helper()
	m.run("buoy check | grep 'heartbeat 900ms' && ! grep timing /etc/buoy/buoy.yaml")
	m.run("echo '" + setupTimingLine + "' >>/etc/buoy/buoy.yaml")
	m.run("chown buoy:haproxy /etc/buoy/buoy.yaml; chmod 660 /etc/buoy/buoy.yaml")
	m.t.Log(m.start(recipe)())
	m.run("grep -A 1 ^timing: /etc/buoy/buoy.yaml | grep 900ms")
	m.wantConfigAccess("660 buoy haproxy")
}

// closesNewConfig wants that the recipe closes a buoy.yaml that it creates itself, without the package's template.
func (m *machine) closesNewConfig(recipe string) {
	m.t.Helper()
	m.t.Log(m.start("rm /etc/buoy/buoy.yaml; " + recipe)())
	m.hasClosedConfig()
}

// TestRecipesUpgradeOnLayer2 forms a cluster of the previous release with examples/ansible, and upgrades it in the same
// way.
func TestRecipesUpgradeOnLayer2(t *testing.T) {
	s := onLayer2(t)
	secret, deb := newSecret(t), packPreviousRelease(t, "released.deb")
	address, _ := s.deliver()
	play := func(m *machine, file string) func() string {
		m.writeFile("/root/ansible/group_vars/balancers/vault.yml", "buoy_secret: "+strings.TrimSpace(secret)+`
buoy_token: unused
buoy_deb: /root/`+file+`
buoy_floating_ips: [`+address+`]
buoy_provider: {layer2: {interface: eth1}}
ansible_connection: local
`)
		// Each machine plays its own part, so the last play, which is for all of them, has to be left out.
		return m.start(m.playAnsible() + " --skip-tags cluster")
	}
	var forming []func() string
	for _, m := range s.machines {
		m.copyToHome(deb)
		m.copyFolder("examples/ansible")
		m.replace("/root/ansible/site.yml", "  tasks:\n", "  tags: [cluster]\n  tasks:\n")
		m.writeFile("/etc/apt/sources.list", "") // there is nobody to ask
		m.copyToHome("examples/buoy.service.d/layer2.conf")
		m.run("mv buoy_*.deb buoy.deb; install -D -m 644 -t /etc/systemd/system/buoy.service.d layer2.conf")
		forming = append(forming, play(m, "released.deb"))
	}
	for _, formed := range forming {
		t.Log(formed())
	}
	s.awaitGreen()
	s.awaitServedBy("lb1")

	client := startPollingClient(t, s.deliver)
	for _, m := range s.machines {
		t.Log(play(m, "buoy.deb")())
	}
	s.awaitGreen()
	client.report()
	// Each move cuts the open connections, and the client's one request may be under way just then.
	isOtherError := func(text string) bool { return !strings.Contains(text, "connection reset by peer") }
	if len(client.errors) > client.moves || slices.ContainsFunc(client.errors, isOtherError) {
		t.Errorf("%d moves, and these requests have failed: %q", client.moves, client.errors)
	}
	runOnAll(s.machines, "buoy check | grep 'heartbeat 900ms' && ! grep timing /etc/buoy/buoy.yaml")
}

// start runs a script that may take minutes. The result waits for it and returns what it printed.
func (m *machine) start(script string) func() string {
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Minute)
	var out []byte
	done := make(chan error, 1)
	go func() {
		var err error
		out, err = m.command(ctx, script).CombinedOutput()
		done <- err
	}()
	return func() string {
		m.t.Helper()
		defer cancel()
		if err := <-done; err != nil {
			m.t.Fatalf("%s: %s: %v\n%s", m.name, script, err, out)
		}
		return string(out)
	}
}

// copyFolder puts a folder into root's home.
func (m *machine) copyFolder(name string) {
	m.t.Helper()
	to := fmt.Sprintf("/proc/%d/root/root/%s", m.systemd.PID(), filepath.Base(name))
	m.must(os.CopyFS(to, os.DirFS(name)))
}

// replace changes a file on the machine; each old text must be there.
func (m *machine) replace(path string, oldnew ...string) {
	m.t.Helper()
	text := m.run("cat " + path)
	for i := 0; i < len(oldnew); i += 2 {
		if !strings.Contains(text, oldnew[i]) {
			m.t.Fatalf("%s does not contain %q:\n%s", path, oldnew[i], text)
		}
		text = strings.ReplaceAll(text, oldnew[i], oldnew[i+1])
	}
	m.writeFile(path, text)
}

// puppet is the command that applies examples/puppet.
func (m *machine) puppet(secret string) string {
	m.t.Helper()
	m.balances()
	m.copyFolder("examples/puppet")
	m.copyFolder("test/systemd/puppetdb")
	m.run(`mkdir -p /etc/facter; echo 'facts: {blocklist: [augeas]}' > /etc/facter/facter.conf # a second each time`)
	m.writeFile("/root/puppet/data/secrets.yaml", "buoy::secret: "+secret+
		"buoy::token: "+token+`
buoy::package: {ensure: installed, provider: dpkg, source: /root/buoy.deb}
buoy::config: {provider: {digitalocean: {api_url: "http://`+router+`/"}}}
`)
	return m.applyPuppet()
}

// applyPuppet is what examples/README.md has you type, with the folder puppetdb in PuppetDB's place.
func (m *machine) applyPuppet() string {
	m.t.Helper()
	return "cd puppet; export RUBYLIB=/root/puppetdb; " + m.typed("puppet apply ") +
		" --color false --detailed-exitcodes --storeconfigs --storeconfigs_backend peers"
}

// playAnsible is likewise.
func (m *machine) playAnsible() string {
	m.t.Helper()
	return "cd ansible; " + m.typed("ansible-playbook ") + " --limit " + m.name
}

// typed is the command in examples/README.md that begins with start.
func (m *machine) typed(start string) string {
	m.t.Helper()
	text, err := os.ReadFile("examples/README.md")
	m.must(err)
	_, line, found := strings.Cut(string(text), "\n"+start)
	if !found {
		m.t.Fatalf("examples/README.md does not say: %s", start)
	}
	line, _, _ = strings.Cut(line, "\n")
	return start + line
}

// needsAReload wants that Puppet does nothing without a reason, and does not restart the daemon for
// a new priority.
func (m *machine) needsAReload() {
	m.t.Helper()
	m.t.Log(m.start(m.applyPuppet())()) // exit status 0: nothing has changed
	pid := m.pid()
	m.replace("/root/puppet/data/nodes/lb1.yaml", "priority: 110", "priority: 109")
	m.t.Log(m.start(m.applyPuppet() + " || [ $? = 2 ]")())
	m.awaitOutput("its priority is in force", "buoy status", "109")
	if now := m.pid(); now != pid {
		m.t.Error("Puppet has restarted the daemon")
	}
}

// ansible is the command that plays examples/ansible, on the machine itself.
func (m *machine) ansible(secret string) string {
	m.t.Helper()
	m.balances()
	m.copyFolder("examples/ansible")
	m.writeFile("/root/ansible/group_vars/balancers/vault.yml", "buoy_secret: "+secret+"buoy_token: "+token+`
buoy_deb: /root/buoy.deb
buoy_provider: {digitalocean: {api_url: "http://`+router+`/"}}
ansible_connection: local
`)
	return m.playAnsible()
}

// needsARestart wants that Ansible restarts the daemon for a change that takes it, and does nothing
// else. The result waits for that.
func (m *machine) needsARestart() func() {
	m.t.Helper()
	pid := m.pid()
	m.replace("/root/ansible/group_vars/balancers/vault.yml", "api_url", "verify_interval: 20s, api_url")
	played := m.start(m.playAnsible())
	return func() {
		m.t.Helper()
		out := played()
		if !strings.Contains(out, " changed=2 ") { // the file and the handler
			m.t.Errorf("Ansible has changed something else:\n%s", out)
		}
		if now := m.pid(); now == pid {
			m.t.Errorf("Ansible has not restarted the daemon:\n%s", out)
		}
	}
}

// cloudInit is the command that does what cloud-init does at the first boot of a droplet with
// the user data of examples/cloud-init.yaml.
func (m *machine) cloudInit() string {
	m.t.Helper()
	const seed = "/var/lib/cloud/seed/nocloud"
	m.run("mkdir -p " + seed)
	m.copyToHome("examples/cloud-init.yaml")
	m.run("mv cloud-init.yaml " + seed + "/user-data")
	m.replace(seed+"/user-data",
		"https://api.digitalocean.com/", "http://"+router+"/",
		"digitalocean: {}", "digitalocean: {api_url: http://"+router+"/}",
		"https://github.com/buoy-lb/buoy/releases/download/v0.1.0/buoy_0.1.0_amd64.deb", "file:///root/buoy.deb")
	m.writeFile(seed+"/meta-data", "instance-id: "+m.name+"\n")
	m.writeFile("/etc/cloud/cloud.cfg.d/99-test.cfg", `
datasource_list: [NoCloud]
network: {config: disabled}
cloud_init_modules: [write-files]
cloud_config_modules: [runcmd]
cloud_final_modules: [package-update-upgrade-install, write-files-deferred, scripts-user]
`)
	return `cloud-init schema --config-file ` + seed + `/user-data
		cloud-init init --local; cloud-init init; cloud-init modules --mode config; cloud-init modules --mode final
		jq --exit-status '.v1.errors == []' /run/cloud-init/result.json`
}

// copySecrets runs examples/copy-secrets.sh as if it reached m over the network.
func (m *machine) copySecrets(secret string) {
	m.t.Helper()
	dir := m.t.TempDir()
	pid := strconv.Itoa(m.systemd.PID())
	script, err := filepath.Abs("examples/copy-secrets.sh")
	m.must(err)
	for name, text := range map[string]string{
		"secret":   secret,
		"do-token": token + "\n",
		"scp":      "#!/bin/sh\n[ $3 = root@198.51.100.13: ] && cp $1 $2 /proc/" + pid + "/root/root/",
		"ssh":      "#!/bin/sh\n[ $1 = root@198.51.100.13 ] && exec nsenter --all --target " + pid + ` sh -c "cd; $2"`,
	} {
		m.must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	cmd := exec.CommandContext(m.t.Context(), script, "198.51.100.13")
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + dir + ":/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"}
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// hidesItsSecrets has systemd hand them to the daemon, whose user can no longer read the files.
func (m *machine) hidesItsSecrets() {
	m.t.Helper()
	m.copyToHome("examples/buoy.service.d/credentials.conf")
	m.run(`mount --make-rshared / # as where systemd runs without a container
		install -m 644 credentials.conf /etc/systemd/system/buoy.service.d/
		chown root /etc/buoy/secret /etc/buoy/do-token; systemctl daemon-reload; systemctl restart buoy`)
	m.awaitOutput("it is back in its cluster", "buoy status", m.name+"     BACKUP")
}

// pid is the daemon's.
func (m *machine) pid() string {
	m.t.Helper()
	return m.run("systemctl show --property MainPID --value buoy")
}
