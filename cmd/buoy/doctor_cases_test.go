package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// doctorCases are tested one at a time. The doctor must report each with its remedy, and nothing else.
var doctorCases = []struct {
	name                 string
	cause                func(*doctorTest)
	check, found, remedy string // regular expressions
}{
	{
		"a wrong token", func(p *doctorTest) { p.write("do-token", "dop_v1_revoked\n", 0o600) },
		"token", "the API answers 401 .* the token is wrong, expired or revoked", "write a token with the scope reserved_ip:update into .*/lb1/do-token",
	},
	{
		"a wrong token after setup", func(p *doctorTest) {
			p.write("do-token", "dop_v1_revoked\n", 0o600)
			p.edit(`\A`, config.SetupHeader+"\n")
		},
		"token", "the token is wrong, expired or revoked", `test and install it: "sudo buoy setup --token-file FILE"`,
	},
	{
		"a token that others can read", func(p *doctorTest) { p.write("do-token", "dop_v1_sandbox_lb1\n", 0o644) },
		"token", "mode 0644, allowed is 0600 or less", "chmod 600 .*/lb1/do-token",
	},
	{
		"a droplet in another region", func(p *doctorTest) { p.droplet("ams3", p.lb1.Anchor) },
		"address", `203.0.113.10 is in region nyc3, droplet 101 in ams3`, "one account and region",
	},
	{"a token that may do nothing", func(p *doctorTest) {
		p.cluster.Cloud.AddToken("narrow", "dop_v1_narrow", "droplet:read")
		p.write("do-token", "dop_v1_narrow\n", 0o600)
	}, "token", "the API answers 403 .* the token lacks a right", "write a token with the scope reserved_ip:update into .*/lb1/do-token"},
	{
		"the droplet_id of another node", func(p *doctorTest) { p.edit(`(\n +)token_file`, "${1}droplet_id: 102${1}token_file") },
		"droplet", "droplet_id says 102, but this machine is 101", "set droplet_id: auto",
	},
	{
		"no metadata service", func(p *doctorTest) { p.edit(`metadata_url: .*`, "metadata_url: http://127.0.0.1:1/") },
		"droplet", "droplet_id is auto, and the metadata service does not answer", "curl -s http://127.0.0.1:1/metadata/v1/id\"; or set droplet_id",
	},
	{
		"a frontend that is not bound to the anchor address", func(p *doctorTest) { p.droplet("nyc3", "127.0.0.99") },
		"arrival", `HAProxy does not listen at 127.0.0.99:\d+, where packets to 203.0.113.10 arrive`, `add "bind 127.0.0.99:\d+" to the frontend`,
	},
	{
		"an anchor address that is missing", func(p *doctorTest) { p.droplet("nyc3", "198.51.100.7") },
		"arrival", "arrive at the anchor address 198.51.100.7, which is on no interface", "ip address add 198.51.100.7/16 dev eth0",
	},
	{
		"a stats socket under another name", func(p *doctorTest) { p.nameWrongSocket(filepath.Join(p.lb1.Dir, "admin.sock")) },
		"check haproxy", "stats socket .*/admin.sock: .*: restart HAProxy", "grep -r 'stats socket' /etc/haproxy",
	},
	{
		"a stats socket in a directory that RHEL lacks", func(p *doctorTest) { p.nameWrongSocket("/missing/stats") },
		"check haproxy", "a full HAProxy looks hung", "socket: /var/lib/haproxy/stats` in buoy.yaml",
	},
	{
		"a monitor URL where nobody listens", func(p *doctorTest) {
			p.edit(`monitor: .*`, "monitor: http://127.0.0.99:1/buoy-health")
			p.expected = "but buoy.yaml has port 1" // by default, ports has that of the monitor URL
		},
		"check haproxy", "data path: GET http://127.0.0.99:1/buoy-health: .* refused", "sudo buoy setup",
	},
	{
		"a member that is not reached", func(p *doctorTest) { p.edit(`peers: .*`, "peers: ["+p.lb2.HTTPAddress+"]") },
		"member", "does not speak TLS", "add the port of that member's node.listen to peers",
	},
	{
		"a member that is not running", func(p *doctorTest) { p.edit(`peers: .*`, "peers: [127.0.0.99:1]") },
		"member", "nothing answers at 127.0.0.99:1", `on 127.0.0.99: "systemctl start buoy"`,
	},
	{"a secret of its own", func(p *doctorTest) {
		secret, err := peernet.GenerateSecret()
		p.must(err)
		p.write("secret", secret+"\n", 0o600)
	}, "member", "has another secret", `compare: "sudo sha256sum .*/lb1/secret"`},
	{
		"a weak secret", func(p *doctorTest) { p.write("secret", strings.Repeat("QUFB", 10)+"QUE=\n", 0o600) },
		"secret", "is guessable", "make a new secret for all members with: buoy keygen",
	},
	{
		"the name of another member", func(p *doctorTest) { p.edit("id: lb1", "id: lb2") },
		"member lb2", "has the name of this node", "its own node.id",
	},
	{
		"another timing", func(p *doctorTest) { p.edit("timing: wan", "timing: lan") },
		"member lb2", "timing differs: 1s/1s/500ms there, 300ms/300ms/150ms here", "set the same timing .* Use this line: timing: wan",
	},
	{"other floating IPs", func(p *doctorTest) {
		_ = p.cluster.Cloud.AddReservedIP(netip.MustParseAddr("203.0.113.20"), "nyc3", 0)
		p.edit(`floating_ips: .*`, "floating_ips: [203.0.113.20]")
	}, "member lb2", `floating_ips differs: \[203.0.113.10\] there, \[203.0.113.20\] here`, "set the same floating_ips"},
	{
		"another verify_interval", func(p *doctorTest) { p.edit(`verify_interval: .*`, "verify_interval: 20s") },
		"member lb2", "provider differs: another kind or verify_interval", "set the same provider",
	},
	{
		"a port that is taken", func(p *doctorTest) { p.listen(p.lb1.Address) },
		"ports", "another process has that port", "ss -ltnp 'sport = :",
	},
	{
		"a status page without a port", func(p *doctorTest) { p.listen(p.lb1.HTTPAddress) },
		"ports", "http: port in use", "set http: to another address",
	},
	{
		"a file where the socket should be", func(p *doctorTest) { p.edit(`socket: (.*)/buoy\.sock`, "socket: ${1}/secret") },
		"socket", "something else is there", "move it away, or set another path with socket:",
	},
	{
		"the address of another machine", func(p *doctorTest) { p.edit(`listen: .*`, "listen: 10.255.255.1") },
		"ports", "this machine does not have that address", "ip address",
	},
	{"a hook that cannot be run", func(p *doctorTest) {
		p.edit("\nlog: ", "\nhooks: {on_master: "+p.write("hook", "#!/bin/sh\n", 0o644)+"}\nlog: ")
	}, "hooks", "hooks.on_master: .*/hook is not executable", `chmod \+x .*/hook`},
	{"a hook without #!", func(p *doctorTest) {
		p.edit("\nlog: ", "\nhooks: {on_master: "+p.write("hook", "true\n", 0o755)+"}\nlog: ")
	}, "hooks", `on_master: .*/hook does not begin with "#!", so it cannot be started`, "write #!/bin/bash in its first line"},
	{"a check with the line ends of Windows", func(p *doctorTest) {
		p.edit("\nchecks:\n", "\nchecks:\n  - {name: own, command: "+p.write("own", "#!/bin/sh\r\n", 0o755)+"}\n")
	}, "check own", ".*/own has the line ends of Windows, so it cannot be started", `sed -i 's/\\r\$//' .*/own`},
	{"a check with a pipe", func(p *doctorTest) {
		p.edit("\nchecks:\n", "\nchecks:\n  - {name: own, command: /bin/echo a | /bin/grep b}\n")
	}, "check own", `/bin/echo is run without a shell, so \| is only an argument`, `write \[/bin/sh, -c, "/bin/echo ..."\]`},
	{"the data directory of another node", func(p *doctorTest) {
		p.edit(`data_dir: .*`, "data_dir: "+filepath.Join(p.lb2.Dir, "data"))
	}, "data", "it belongs to node lb2 of cluster sandbox, the configuration says lb1", "another data_dir"},
	{
		"a clock that is off", func(p *doctorTest) { p.edit(`api_url: .*`, "api_url: "+p.apiBehind(2*time.Hour)) },
		"clock", `2h0m\d+s ahead of the API's`, "timedatectl set-ntp true",
	},
}

// listen occupies a port until the case ends.
func (p *doctorTest) listen(address string) {
	p.Helper()
	l, err := net.Listen("tcp", address)
	p.must(err)
	p.Cleanup(func() { l.Close() })
}

// apiBehind returns a URL of the API whose clock is behind.
func (p *doctorTest) apiBehind(by time.Duration) string {
	p.Helper()
	text, err := os.ReadFile(p.lb1.ConfigFile())
	p.must(err)
	api, err := url.Parse(regexp.MustCompile(`api_url: (.*)`).FindStringSubmatch(string(text))[1])
	p.must(err)
	proxy := httputil.NewSingleHostReverseProxy(api)
	proxy.ModifyResponse = func(r *http.Response) error {
		r.Header.Set("Date", time.Now().Add(-by).UTC().Format(http.TimeFormat))
		return nil
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	p.must(err)
	s := &http.Server{Handler: proxy, ReadHeaderTimeout: time.Minute}
	go func() { _ = s.Serve(l) }()
	p.Cleanup(func() { _ = s.Close() })
	return fmt.Sprintf("http://%s/", l.Addr())
}
