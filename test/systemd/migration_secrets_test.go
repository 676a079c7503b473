//go:build machines

package systemd

import (
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// secretLines are a check and a hook for the end of keepalivedConf's instance, with a secret in each command.
const secretLines = `    track_script {
        chk_app
    }
    notify_fault "/usr/bin/curl -d down https://hooks.slack.com/services/T0/B0/hush"
}
vrrp_script chk_app {
    script "/usr/bin/env PASSWORD=hush /bin/true"
}
`

// tracedScript shows the API token in its trace, and fails while /run/fails exists.
const tracedScript = `#!/bin/sh -x
: $(cat /etc/buoy/do-token) 2>&1
test ! -e /run/fails
`

// templateAdditions continue the package's buoy.yaml.
const templateAdditions = `peers: [10.114.0.2, 10.114.0.3]
alerts: ["` + mailURL + `"]
hooks:
  on_backup: [/usr/local/bin/traced]
`

// TestMigrationWithSecrets follows setup's advice on a keepalived.conf with secrets, on machines whose template has
// additions.
func TestMigrationWithSecrets(t *testing.T) {
	g, cloud := prepareMigration(t, strings.TrimSuffix(keepalivedConf, "}\n")+secretLines)
	lb1, lb2 := g.machines[0], g.machines[1]
	inbox := startMailServer(t)
	for _, m := range g.machines {
		m.writeFile("/usr/local/bin/traced", tracedScript)
		m.run("chmod 755 /usr/local/bin/traced; apt install --yes ./buoy_*.deb")
		m.writeFile("/etc/buoy/buoy.yaml", m.run("cat /etc/buoy/buoy.yaml")+"\n"+templateAdditions)
	}
	lb1.run("chmod 600 /etc/buoy/buoy.yaml")
	const files = "cat /etc/buoy/* /etc/haproxy/*.cfg*"
	before := lb1.run(files)
	shown := lb1.run("! buoy setup --yes --token-file /root/do-token 2>&1")
	t.Log(shown)
	if !strings.Contains(shown, "keepalived.conf:29: ") || !strings.Contains(shown, "keepalived.conf:31: ") ||
		strings.Contains(shown, "hush") || lb1.run(files) != before {
		t.Fatal("setup has not stopped at both lines without a change")
	}

	// lb2 keeps its keepalived.conf, because it gets the scripts from the cluster.
	lb1.run(`sed -i -E 's,"/usr/bin/(curl|env) .*",/usr/local/bin/traced,' /etc/keepalived/keepalived.conf`)
	g.setUp()
	g.walk("2. ", (*machine).runs)
	lb1.awaitOutput("buoy has taken over", "buoy status", "-> lb1 (instance 101), claimed")
	for _, m := range g.machines {
		m.runs("cat /etc/buoy/buoy.yaml; grep on_backup /etc/buoy/buoy.yaml && grep on_backup /etc/buoy/buoy.yaml.before-setup")
	}

	lb1.awaitOutput("the file stays private", "stat -c '%U %a' /etc/buoy/buoy.yaml", "buoy 600")

	lb1.run("touch /run/fails")
	awaitCloudHolder(t, cloud, 2)
	lb1.awaitOutput("the hook is logged", "journalctl --unit buoy --no-pager | grep 'hook failed'", "+ : [redacted]")
	testutil.Eventually(t, "the mail about the move", func() bool { return inbox.hasText("lb2 has taken") })
	for _, m := range []*machine{lb1, lb2} {
		m.keepsItsSecrets("/etc/buoy/secret", "/etc/buoy/do-token")
	}
	if inbox.hasText(token) {
		t.Error("a mail has the token")
	}

	lb1.run("echo 127.0.1.1 lb1.example.com lb1 >/etc/hosts")
	for host, want := range map[string]string{
		"localhost": "200 OK", "lb1": "200 OK", "lb1.example.com": "200 OK", "lb1.example.org": "use http://127.0.0.1:7401/",
	} {
		request := `exec 3<>/dev/tcp/127.0.0.1/7401; printf "GET / HTTP/1.0\r\nHost: ` + host + `:7401\r\n\r\n" >&3; head -n 9 <&3`
		lb1.awaitOutput("the answer for "+host, "bash -c '"+request+"'", want)
	}
}
