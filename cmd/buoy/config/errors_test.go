package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// Each line of YAML below has one problem, at the position where. The message must have the key, what was found and
// what is allowed.
func TestErrorOfEveryKey(t *testing.T) {
	testutil.SlowWithRace(t)
	for _, test := range []struct {
		yaml, where, message string
	}{
		// Top level.
		{"cluster: Web", "1:10", `cluster: found "Web"; allowed: 1 to 32 of the characters a-z, 0-9 and -`},
		{"cluster: 12", "1:10", `cluster: found the number 12; allowed: 1 to 32 of the characters a-z, 0-9 and -; put it in quotes to mean text`},
		{"cluster:", "1:1", `cluster: missing; required: 1 to 32`},
		{"cluster: ''", "1:1", `cluster: missing`},
		{"secret_file: secret", "5:14", `secret_file: found "secret"; allowed: an absolute path of a file`},
		{"secret_file: ${HOME}/secret", "5:14", `allowed: an absolute path of a file, such as /etc/buoy/secret or ${CREDENTIALS_DIRECTORY}/secret`},
		{"socket: buoy.sock", "5:9", `socket: found "buoy.sock"; allowed: an absolute path of at most 107 bytes`},
		{"socket: /run/" + strings.Repeat("ab/", 40), "5:9", `allowed: an absolute path of at most 107 bytes`},
		{"http: true", "5:7", `http: found true; allowed: an IP address and port such as 127.0.0.1:7401, or off`},
		{"http: localhost:80", "5:7", `http: found "localhost:80"; allowed: an IP address and port`},
		{"http: 10.114.0.2:7400", "5:1", `http: 10.114.0.2:7400 is node.listen already`},
		{"priority: 0", "5:11", `priority: found the number 0; allowed: a whole number, 1..255 (255 = the owner of the address)`},
		{"priority: 256", "5:11", `priority: found the number 256; allowed: a whole number, 1..255`},
		{"priority: '010'", "5:11", `priority: found "010"; allowed: a whole number`},
		{"priority: 010", "5:11", `priority: found the number 010; allowed: a whole number`},
		{"priority: 1.5", "5:11", `priority: found the number 1.5; allowed: a whole number`},
		{"priority: 99999999999999999999", "5:11", `priority: found "99999999999999999999"; allowed: a whole number`},
		{"priority: [1]", "5:11", `priority: found a list; allowed: a whole number`},
		{"preempt: yes", "5:10", `preempt: found "yes"; allowed: true or false`},
		{"preempt_delay: 5", "5:16", `preempt_delay: found the number 5; allowed: a duration with its unit, 0s..16m40s`},
		{"preempt_delay: 1001s", "5:16", `preempt_delay: found "1001s"; allowed: a duration`},
		{"preempt_delay: -1s", "5:16", `preempt_delay: found "-1s"`},
		{"remove_after: 5m", "5:15", `remove_after: found "5m"; allowed: 0s for never, or 10m..720h`},
		{"restart_grace: 61s", "5:16", `restart_grace: found "61s"; allowed: a duration with its unit, 0s..1m`},
		{"ports: 80", "5:8", `ports: found the number 80; allowed: a list`},
		{"ports: [80, http]", "5:13", `ports[1]: found "http"; allowed: a port on which clients reach HAProxy, 1..65535`},
		{"bridge: {move_after: 6m}", "5:22", `bridge.move_after: found "6m"; allowed: a duration with its unit, 0s..5m`},
		{"bridge: {client_address: hidden}", "5:26", `bridge.client_address: found "hidden"; allowed: kept, lost`},
		{"ports: [0]", "5:9", `ports[0]: found the number 0`},
		{"ports: [80, 443, 80]", "5:18", `ports[2]: found the number 80; allowed: each port once`},
		{"ports: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17]", "5:1", `ports: found 17; allowed: at most 16`},
		{"timing: fast", "5:9", `timing: found "fast"; allowed: lan, wan, or {heartbeat: , election: , lease: }`},
		{"timing: {}", "5:1", `timing.heartbeat: missing`},
		{"timing: {heartbeat: 100ms}", "5:21", `timing.heartbeat: found "100ms"; allowed: a duration with its unit, 150ms..10s (from 10ms with allow_unsafe: true)`},
		{"timing: {heartbeat: 9ms, allow_unsafe: true}", "5:21", `timing.heartbeat: found "9ms"; allowed: a duration with its unit, 10ms..10s`},
		{"timing: {heartbeat: 1s, election: 900ms}", "5:35", `timing.election: found "900ms"; allowed: a duration with its unit, 1s..10s`},
		{"timing: {heartbeat: 1s, lease: 300ms}", "5:32", `timing.lease: found "300ms"; allowed: a duration with its unit, 400ms..500ms (0.4 to 0.5 of heartbeat)`},
		{"timing: {heartbeat: 1s, lease: 600ms}", "5:32", `timing.lease: found "600ms"`},
		{"timing: {heartbeat: 1s, least: 500ms}", "5:25", `timing.least: unknown key; did you mean lease?`},
		{"log: debug", "5:6", `log: found "debug"; allowed: a mapping`},
		{"log: {level: loud}", "5:14", `log.level: found "loud"; allowed: trace, debug, info, warn, error`},
		{"log: {format: xml}", "5:15", `log.format: found "xml"; allowed: text, json`},
		// Floating IPs.
		{"floating_ips: 203.0.113.10", "3:15", `floating_ips: found "203.0.113.10"; allowed: a list`},
		{"floating_ips: []", "3:1", `floating_ips: missing`},
		{"floating_ips: [203.0.113.10/32]", "3:16", `floating_ips[0]: found "203.0.113.10/32"; allowed: an IP address such as 203.0.113.10, without prefix length`},
		{"floating_ips: [203.0.113.10, 203.0.113.10]", "3:30", `floating_ips[1]: found "203.0.113.10"; allowed: each address once; this one is on line 3 already`},
		{"floating_ips: [0.0.0.0]", "3:16", `floating_ips[0]: found "0.0.0.0"`},
		{"floating_ips: [203.0.113.10, 203.0.113.11]", "3:15", `floating_ips: found 2 IPv4 and 0 IPv6 addresses; allowed with provider digitalocean: at most one of each`},
		{"floating_ips: [203.0.113.10, '2001:db8::1', '2001:db8::2']", "3:15", `floating_ips: found 1 IPv4 and 2 IPv6 addresses; allowed with provider digitalocean: at most one of each`},
		{"floating_ips: ['fe80::1%eth0']", "3:16", `floating_ips[0]: found "fe80::1%eth0"; allowed: an IP address`},
		// Node.
		{"node:", "2:1", `node.listen: missing; required: the private address`},
		{"node: {listen: 10.0.0.1, id: a_b}", "2:30", `node.id: found "a_b"; allowed: 1 to 48 letters, digits and -`},
		{"node: {listen: lb1.example.org}", "2:16", `node.listen: found "lb1.example.org"; allowed: an IP address with an optional port 1..65535`},
		{"node: {listen: '10.0.0.1:0'}", "2:16", `node.listen: found "10.0.0.1:0"`},
		{"node: {listen: 'fd00::1:7400'}", "2:16", `node.listen: found "fd00::1:7400"; allowed: an IP address with an optional port 1..65535, such as 10.114.0.2:7400 or "[fd00::2]:7400"`},
		{"node: {listen: 8.8.8.8}", "2:16", `node.listen: found "8.8.8.8"; allowed: a private, loopback, link-local or 100.64.0.0/10 address`},
		{"node: {listen: 10.0.0.1, advertise: 8.8.8.8}", "2:37", `node.advertise: found "8.8.8.8"; allowed: a private`},
		{"node: {listen: 0.0.0.0, advertise: 10.0.0.1}", "2:16", `allow_public_listen: true permits others`},
		{"node: {listen: 0.0.0.0}", "2:16", `node.listen: found "0.0.0.0"; allowed: one address that the other members reach, such as 10.114.0.2; to listen on all, set advertise to that one`},
		{"node: {listen: 0.0.0.0, allow_public_listen: true}", "2:16", `node.listen: found "0.0.0.0"; allowed: one address`},
		{"node: {listen: 10.0.0.1, advertise: '::'}", "2:37", `node.advertise: found "::"; allowed: one address`},
		{"node: {listen: 10.0.0.1, priority: 5}", "2:26", `node.priority: unknown key; write priority at the top level`},
		{"node: {ip: 10.0.0.1, listen: 10.0.0.1}", "2:8", `node.ip: unknown key; allowed here: id, listen`},
		{"node: lb1", "2:7", `node: found "lb1"; allowed: a mapping (key: value); keys: id, listen`},
		{"node: {listen: 10.0.0.1, role: backup}", "2:32", `node.role: found "backup"; allowed: balancer, witness`},
		{"node: {listen: 10.0.0.1, data_dir: data}", "2:36", `node.data_dir: found "data"; allowed: an absolute path`},
		{"node: {listen: 10.0.0.1, allow_public_listen: 1}", "2:47", `node.allow_public_listen: found the number 1; allowed: true or false`},
		// Provider.
		{"provider:", "4:1", `provider: missing; required: one of digitalocean, hetzner, aws, layer2, command`},
		{"provider: {}", "4:1", `provider: found none; required: exactly one of digitalocean, hetzner, aws, layer2, command`},
		{"provider: {digitalocan: }", "4:12", `provider.digitalocan: unknown key; did you mean digitalocean?`},
		{"provider: {digitalocean: , command: {claim: [/bin/a, '{ip}']}}", "4:1", `provider: found digitalocean and command; required: exactly one of`},
		{"provider: digitalocean", "4:11", `provider: found "digitalocean"; allowed: a mapping, such as {digitalocean: }`},
		{"provider: {gcp: }", "4:12", `provider: found gcp; required: exactly one of digitalocean, hetzner, aws, layer2, command`},
		{"provider: {digitalocean: {interval: 5s}}", "4:27", `provider.digitalocean.interval: unknown key; did you mean verify_interval?`},
		{"provider: {digitalocean: , token_file: /t}", "4:28", `provider.token_file: unknown key; write token_file inside provider.digitalocean`},
		{"provider: {layer2: }", "4:12", `provider.layer2.interface: missing; required: the network interface that carries the addresses`},
		{"provider: {layer2: {interface: 'eth1 '}}", "4:32", `provider.layer2.interface: found "eth1 "; allowed: the name of a network interface, such as eth1`},
		{"provider: {layer2: {interface: eth1, verify_interval: 1s}}", "4:55", `provider.layer2.verify_interval: found "1s"; allowed: a duration with its unit, 5s..10m`},
		{"provider: {layer2: {interface: eth1}, command: {claim: [/bin/a, '{ip}']}}", "4:1", `provider: found layer2 and command; required: exactly one of`},
		{"provider: {digitalocean: , hetzner: }", "4:1", `provider: found digitalocean and hetzner; required: exactly one of`},
		{"provider: {hetzner: {server_id: lb1}}", "4:33", `provider.hetzner.server_id: found "lb1"; allowed: auto, or the server's ID`},
		{"provider: {hetzner: {token: t}}", "4:22", `provider.hetzner.token: unknown key; did you mean token_file?`},
		{"provider: {digitalocean: {token_file: t}}", "4:39", `provider.digitalocean.token_file: found "t"; allowed: an absolute path`},
		{"provider: {digitalocean: {droplet_id: 0}}", "4:39", `provider.digitalocean.droplet_id: found the number 0; allowed: auto, or the droplet's ID`},
		{"provider: {digitalocean: {api_url: 'ftp://x'}}", "4:36", `provider.digitalocean.api_url: found "ftp://x"; allowed: a URL such as`},
		{"provider: {digitalocean: {metadata_url: x}}", "4:41", `provider.digitalocean.metadata_url: found "x"; allowed: a URL`},
		{"provider: {digitalocean: {verify_interval: 4s}}", "4:44", `provider.digitalocean.verify_interval: found "4s"; allowed: a duration with its unit, 5s..10m`},
		{"provider: {command: {}}", "4:12", `provider.command.claim: missing; required: the command that moves the address`},
		{"provider: {command: {claim: 5}}", "4:29", `provider.command.claim: found the number 5; allowed: [/absolute/path`},
		{"provider: {command: {claim: [a, '{ip}']}}", "4:22", `provider.command.claim: found ["a" "{ip}"]; allowed: [/absolute/path/of/the/program, argument, ...]`},
		{"provider: {command: {claim: [/bin/a, 5]}}", "4:38", `provider.command.claim[1]: found the number 5; allowed: text; put it in quotes`},
		{"provider: {command: {claim: [/bin/a, '{ip}'], holder: h}}", "4:47", `provider.command.holder: found ["h"]; allowed: [/absolute/path`},
		{"provider: {command: {claim: [/bin/a, '{ip}'], instance: ' '}}", "4:57", `provider.command.instance: found " "`},
		{"provider: {command: {claim: [/bin/a, '{ip}'], timeout: 2m}}", "4:56", `provider.command.timeout: found "2m"; allowed: a duration with its unit, 100ms..1m`},
		{"provider: {command: {claim: [/bin/a, '{ip}'], verify_interval: 1h}}", "4:64", `provider.command.verify_interval: found "1h"`},
		// Checks.
		{"checks: haproxy", "5:9", `checks: found "haproxy"; allowed: a list`},
		{"checks: [" + strings.Repeat("{},", 33) + "]", "5:1", `checks: found 33; allowed: at most 32`},
		{"checks: [haproxy]", "5:10", `checks[0]: found "haproxy"; allowed: a mapping`},
		{"checks:\n- {}", "6:3", `checks[0]: found none; required: exactly one of haproxy, http, tcp, process, command`},
		{"checks:\n- name: x\n  haproxy:\n  tcp: {address: 'a:1'}", "6:3", `checks[0]: found haproxy and tcp`},
		{"checks:\n- haproxy:\n- haproxy:", "7:3", `checks[1].name: "haproxy" is the name of the check on line 6 already`},
		{"checks:\n- haproxy:\n  name: 'a b'", "7:9", `checks[0].name: found "a b"; allowed: 1 to 32 letters`},
		{"checks:\n- haproxy:\n  interval: 19ms", "7:13", `checks[0].interval: found "19ms"; allowed: a duration with its unit, 20ms..1h`},
		{"checks:\n- haproxy:\n  timeout: 2m", "7:12", `checks[0].timeout: found "2m"; allowed: a duration with its unit, 10ms..1m`},
		{"checks:\n- haproxy:\n  rise: 0", "7:9", `checks[0].rise: found the number 0; allowed: a whole number, 1..100`},
		{"checks:\n- haproxy:\n  fall: 101", "7:9", `checks[0].fall: found the number 101; allowed: a whole number, 1..100`},
		{"checks:\n- haproxy:\n  weight: -254", "7:11", `checks[0].weight: found the number -254; allowed: a whole number, -253..253`},
		{"checks:\n- haproxy:\n  reverse: 1", "7:12", `checks[0].reverse: found the number 1; allowed: true or false`},
		{"checks:\n- haproxy:\n  init_fail: true", "7:3", `checks[0].init_fail: allowed only for kind command`},
		{"checks:\n- haproxy:\n  interval: 16s", "7:3", `checks[0]: fall 2 x interval 16s = 32s until a failure counts; allowed for weight 0: at most 30s`},
		{"checks:\n- haproxy:\n  inteval: 1s", "7:3", `checks[0].inteval: unknown key; did you mean interval?`},
		{"checks:\n- haproxy: {socket: ''}", "6:21", `checks[0].haproxy.socket: found ""; allowed: an absolute path`},
		{"checks:\n- haproxy: {monitor: '127.0.0.1/x'}", "6:22", `checks[0].haproxy.monitor: found "127.0.0.1/x"; allowed: a URL`},
		{"checks:\n- haproxy: {soft_weight: 1}", "6:26", `checks[0].haproxy.soft_weight: found the number 1; allowed: a whole number, -253..0`},
		{"checks:\n- http:", "6:3", `checks[0].http.url: missing; required: the URL to ask`},
		{"checks:\n- http: {url: 'http://u:p@h/'}", "6:15", `checks[0].http.url: found "http[redacted]h/"; allowed: a URL`},
		{"checks:\n- http: {url: 'http://h/', status: [99]}", "6:37", `checks[0].http.status[0]: found the number 99; allowed: 100..599`},
		{"checks:\n- http: {url: 'http://unix:/run/nginx.sock:/status'}", "6:15", `checks[0].http.url: found "http://unix:/run/nginx.sock:/status"; allowed: a URL such as`},
		{"checks:\n- http: {url: 'tcp://127.0.0.1:80'}", "6:15", `checks[0].http.url: found "tcp://127.0.0.1:80"; allowed: a URL such as`},
		{"checks:\n- http: {url: 'http://h/', status: [503], soft_status: [503]}", "6:43", `checks[0].http.soft_status: 503 is in status, too; keep one`},
		{"checks:\n- http: {url: 'https://h/', server_name: '*.example.com'}", "6:42", `checks[0].http.server_name: found "*.example.com"; allowed: a name in the certificate`},
		{"checks:\n- http: {url: 'https://h/', host: 'https://h/'}", "6:35", `checks[0].http.host: found "https://h/"; allowed: the name of a site`},
		{"checks:\n- http: {url: 'https://h/', ca_file: ca.pem}", "6:38", `checks[0].http.ca_file: found "ca.pem"; allowed: an absolute path`},
		{"checks:\n- haproxy: {monitor: 'tcp://127.0.0.1'}", "6:22", `checks[0].haproxy.monitor: found "tcp://127.0.0.1"; allowed: a URL such as`},
		{"checks:\n- tcp: {address: '::1:80'}", "6:18", `checks[0].tcp.address: found "::1:80"; allowed: host:port, such as 127.0.0.1:80 or "[::1]:80"`},
		{"checks:\n- tcp: {address: h}", "6:18", `checks[0].tcp.address: found "h"; allowed: host:port`},
		{"checks:\n- process: {}", "6:3", `checks[0].process.name: missing; required: the name of the program, pidfile, or both`},
		{"checks:\n- process: {name: a-name-of-16-bytes}", "6:19", `checks[0].process.name: found "a-name-of-16-bytes"; allowed: the name that`},
		{"checks:\n- process: {pidfile: x}", "6:22", `checks[0].process.pidfile: found "x"; allowed: an absolute path`},
		{"checks:\n- command:", "6:3", `checks[0].command: missing; required: [/absolute/path`},
		{"checks:\n- command: true -v", "6:3", `checks[0].command: found ["true" "-v"]; allowed: [/absolute/path`},
		{"checks:\n- haproxy:\n    interval: 1s", "7:5", `checks[0].haproxy.interval: unknown key; write interval one level up, next to haproxy`},
		{"checks:\n- haproxy:\n    priority: 1", "7:5", `checks[0].haproxy.priority: unknown key; write priority at the top level`},
		{"checks:\n- haproxy:\n  monitor: http://127.0.0.1/", "7:3", `checks[0].monitor: unknown key; write monitor inside checks[0].haproxy`},
		{"checks:\n- nginx:\n    url: http://127.0.0.1/", "6:3", `checks[0]: found nginx; required: exactly one of haproxy, http, tcp, process, command`},
		{"checks:\n- name: web\n  type: http\n  url: http://127.0.0.1/", "7:3", `checks[0]: found type and url; required: exactly one of haproxy`},
		{"checks:\n- https:\n    url: http://127.0.0.1/", "6:3", `checks[0].https: unknown key; did you mean http?`},
		{"checks:\n- http: http://127.0.0.1/", "6:9", `checks[0].http: found "http://127.0.0.1/"; allowed: a mapping (key: value); keys: url`},
		// Hooks and alerts.
		{"hooks: {on_master: [run, me]}", "5:9", `hooks.on_master: found ["run" "me"]; allowed: [/absolute/path`},
		{"hooks: {on_backup: run me}", "5:9", `hooks.on_backup: found ["run" "me"]; allowed: [/absolute/path`},
		{"hooks: {on_fault: \"/bin/x 'a\"}", "5:19", `hooks.on_fault: found "/bin/x 'a": a quotation mark is not closed; allowed: [/absolute/path`},
		{"hooks: {on_stop: 5}", "5:18", `hooks.on_stop: found the number 5; allowed: [/absolute/path`},
		{"hooks: {notify: {a: b}}", "5:17", `hooks.notify: found a mapping; allowed: [/absolute/path`},
		{"hooks: {notify: [/bin/x, 5]}", "5:26", `hooks.notify[1]: found the number 5; allowed: text; put it in quotes`},
		{"hooks: {on_mastr: /bin/x}", "5:9", `hooks.on_mastr: unknown key; did you mean on_master?`},
		{"hooks: {timeout: 99ms}", "5:18", `hooks.timeout: found "99ms"; allowed: a duration with its unit, 100ms..5m`},
		{"hooks: [/bin/x]", "5:8", `hooks: found a list; allowed: a mapping`},
		{"alerts: ['slack://T0/B0/hush']", "5:10", `alerts[0]: found "[redacted]"; allowed: file:/absolute/path or file:${CREDENTIALS_DIRECTORY}/name, a file of mode 0600`},
		{"alerts: ['smtp://user:hush@host/?from=a@b.c&to=d@e.f']", "5:10", `alerts[0]: found "[redacted]"; allowed: file:/absolute/path or file:${CREDENTIALS_DIRECTORY}/name, a file of mode 0600`},
		{"alerts: ['https://hooks.slack.com/services/T0/B0/hush']", "5:10", `alerts[0]: found "https://[redacted]"; allowed: file:/absolute/path or file:${CREDENTIALS_DIRECTORY}/name, a file of mode 0600`},
		{"alerts: ['file:alerts']", "5:10", `alerts[0]: found "file:alerts"; allowed: file:/absolute/path or file:${CREDENTIALS_DIRECTORY}/name, a file of mode 0600`},
		{"alerts: ['file:${HOME}/alerts']", "5:10", `alerts[0]: found "file:${HOME}/alerts"; allowed: file:/absolute/path or file:${CREDENTIALS_DIRECTORY}/name, a file of mode 0600`},
		{"alerts: [5]", "5:10", `alerts[0]: found the number 5; allowed: file:/absolute/path or file:${CREDENTIALS_DIRECTORY}/name, a file of mode 0600`},
		{"alerts: 'slack://T0/B0/hush'", "5:9", `alerts: found "[redacted]"; allowed: a list`},
		// Forming a cluster.
		{"bootstrap_expect: 3", "5:1", `bootstrap_expect: found 3, but peers and this node are 1: a cluster forms when all of them are there`},
		{"bootstrap_expect: 10", "5:19", `bootstrap_expect: found the number 10; allowed: a whole number, 0..9`},
		{"peers: [lb2]\nbootstrap_expect: 2", "5:9", `peers[0]: found "lb2"; allowed: a member's IP address`},
		// An own PKI.
		{"tls: /etc/buoy/tls", "5:6", `tls: found "/etc/buoy/tls"; allowed: a mapping`},
		{"tls: {cert_file: /a, key_file: /b}", "5:1", `tls.ca_file: missing; required: the CA certificates for those of the members, in PEM`},
		{"tls: {cert_file: /a, key_file: b, ca_file: /c}", "5:32", `tls.key_file: found "b"; allowed: an absolute path of a file, such as /etc/buoy/key.pem or ${CREDENTIALS_DIRECTORY}/key.pem`},
		{"tls: {cert: /a, cert_file: /a, key_file: /b, ca_file: /c}", "5:7", `tls.cert: unknown key; did you mean cert_file?`},
		{"secret_file: /s\ntls: {cert_file: /a, key_file: /b, ca_file: /c}", "6:1", `tls: secret_file is given on line 5, and only one of them is allowed; remove the other`},
		// Other places and spellings.
		{"node.id: lb1", "5:1", `node.id: unknown key; write id inside node`},
		{"floating_ips: [203.0.113.10]\nhetzner:", "4:1", `hetzner: unknown key; write hetzner inside provider`},
		{"log_level: debug", "5:1", `log_level: unknown key; write level inside log`},
		{"cert_file: /a", "5:1", `cert_file: unknown key; write cert_file inside tls`},
		{"Priority: 5", "5:1", `Priority: unknown key; did you mean priority?`},
		{"preempt-delay: 5s", "5:1", `preempt-delay: unknown key; did you mean preempt_delay?`},
		{"preempt_delay: 5min", "5:16", `; the units are ms, s, m and h`},
		{"preempt: '1'", "5:10", `preempt: found "1"; allowed: true or false`},
		// Characters that look like others.
		{"node:\n\u00a0 listen: 10.0.0.1", "3:1", `contains a no-break space (U+00A0); type this line again`},
		{"priority: 5\u00a0 # a\u00a0b", "5:11", `contains a no-break space`},
		{"priority: x # a\u00a0b", "5:11", `priority: found "x"; allowed`},
		{"\u200bcluster: web", "5:1", `contains an invisible character (U+200B)`},
		{"cluster: “web”", "1:10", `contains a typographic quotation mark (U+201C)`},
		{"priority：5", "5:1", `contains a full-width character (U+FF1A)`},
		// YAML itself.
		{"log:\n  level: info\n    format: json", "6:10", `the next line is indented further, and so continues the value of this one`},
		{"priorty: 5", "5:1", `priorty: unknown key; did you mean priority?`},
		{"frobnicate: 5", "5:1", `frobnicate: unknown key; allowed here: cluster, node,`},
		{"token: x", "5:1", `token: unknown key`},
		{"priority: 5\npriority: 6", "6:1", `priority: given twice, first on line 5; keep one`},
		{"log: {level: info, level: warn}", "5:20", `log.level: given twice, first on line 5`},
		{"priority: &p 5", "5:11", `(anchors, aliases and tags are not supported: write the value out); allowed: a whole number`},
		{"priority: !!int 5", "5:11", `anchors, aliases and tags are not supported`},
		{"priority: {", "5:11", `not valid YAML: could not find flow mapping end token '}'`},
		{"\tpriority: 5", "5:1", `not valid YAML: found a tab that cannot start any token; check the indentation`},
		{"--- \npriority: 5", "6:1", `a second YAML document`},
	} {
		t.Run(test.yaml, func(t *testing.T) { checkProblem(t, with(test.yaml), test.where, test.message) })
	}
}

// with adds lines to the minimal configuration. They replace the same key, or are appended.
func with(yaml string) string {
	key, _, _ := strings.Cut(yaml, ":")
	lines := strings.SplitAfter(minimal, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, key+":") {
			lines[i] = yaml + "\n"
			return strings.Join(lines, "")
		}
	}
	return minimal + yaml + "\n"
}

func checkProblem(t *testing.T, text, where, message string) {
	t.Helper()
	_, err := parseText(t, text)
	var e *Error
	if !errors.As(err, &e) {
		t.Fatalf("error %v; want an *Error", err)
	}
	if len(e.Problems) != 1 {
		t.Errorf("%d problems; want one", len(e.Problems))
	}
	got := err.Error()
	if want := "buoy.yaml:" + where + ": "; !strings.HasPrefix(got, want) {
		t.Errorf("%s\nwant it to begin with %s", got, want)
	}
	message = strings.ReplaceAll(message, "\t", " ") // as printed
	if !strings.Contains(got, message) {
		t.Errorf("%s\nwant it to hold %s", got, message)
	}
	if p := e.Problems[0]; p.Line > 0 && p.Source == "" {
		t.Errorf("%s\nwant it to show line %d", got, p.Line)
	}
}

func TestAllErrorsInTheOrderOfTheFile(t *testing.T) {
	_, err := parseText(t, "clustr: web\nnode: {listen: 10.0.0.1}\npriority: 0\nfloating_ips: [x]\n")
	want := `buoy.yaml:1:1: clustr: unknown key; did you mean cluster?
    1 | clustr: web
      | ^
buoy.yaml:1:1: provider: missing; required: one of digitalocean, hetzner, aws, layer2, command
    1 | clustr: web
      | ^
buoy.yaml:3:11: priority: found the number 0; allowed: a whole number, 1..255 (255 = the owner of the address)
    3 | priority: 0
      |           ^
buoy.yaml:4:16: floating_ips[0]: found "x"; allowed: an IP address such as 203.0.113.10, without prefix length, brackets or port
    4 | floating_ips: [x]
      |                ^`
	if err == nil || err.Error() != want {
		t.Errorf("got\n%v\nwant\n%s", err, want)
	}
}

func TestTextThatIsNoConfiguration(t *testing.T) {
	for text, want := range map[string]string{
		"":                    "buoy.yaml: is empty; cluster, node, floating_ips and provider are required",
		"# nothing\n---\n":    "buoy.yaml: is empty",
		"~":                   "buoy.yaml: is empty",
		"- a\n":               "buoy.yaml:1:1: found a list; allowed: keys with values, as in /usr/share/doc/buoy/examples/buoy.yaml",
		"hello":               `buoy.yaml:1:1: found "hello"; allowed: keys with values`,
		"a: b # f\xfcr\n":     "buoy.yaml: is not UTF-8 text, first on line 1",
		"a: \"\x1b[31m\x07\"": "buoy.yaml:1:1: contains an invisible character (U+001B)",
	} {
		_, err := parseText(t, text)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v; want %s", text, err, want)
		}
		if err != nil && strings.ContainsAny(err.Error(), "\x1b\x07") {
			t.Errorf("%q: the error carries control characters", text)
		}
	}
}

func TestHostNameThatIsNoIDIsExplained(t *testing.T) {
	_, err := parseForHost("buoy.yaml", []byte(strings.Replace(minimal, "id: lb1, ", "", 1)), "lb_1.example.org")
	if err == nil || !strings.Contains(err.Error(), `buoy.yaml:2:1: node.id: missing, and this host's name "lb_1" cannot replace it`) {
		t.Error(err)
	}
}

// Operators paste the secret itself in place of its file. The error must not contain it.
func TestErrorsHoldNoSecrets(t *testing.T) {
	secrets := []string{
		"c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0IQE=",
		"dop_v1_" + strings.Repeat("0123456789abcdef", 4),
		strings.Repeat("0123456789abcdef", 4),
	}
	for _, secret := range secrets {
		for _, yaml := range []string{"secret_file: ", "token: ", "priority: ", "? ", "cluster: [", secret + ": "} {
			_, err := parseText(t, with(yaml+secret))
			if err == nil || strings.Contains(err.Error(), secret) {
				t.Errorf("%s...: %v", yaml, err)
			}
		}
	}
}

// An alert's URL is a secret whatever is wrong with it.
func TestErrorsHoldNoAlertURLs(t *testing.T) {
	for _, yaml := range []string{
		"alerts: ['slack://T0/B0/hush']", "alerts: ['slak://T0/B0/hush']", "alerts: [generic+https://example.com/hush]",
		"alerts: ['smtp://u:pa/hush@h/?from=a@b.c', 'smtp://u:hush@h/']", "alerts: 'pager://hush'", "alerts: [{hush: hush}]",
		"alerts: ['https://hooks.slack.com/services/T0/B0/hush']", "alerts: [smtp://u:hush@h/", "alert: ['slack://T0/B0/hush']",
		"alerts:\n- slack://T0/B0/hush\n- >\n  slack://T0/B0/hush",
		"alerts: [critical smtp://u:hush@h/]", "alerts: ['critical\thttps://h/hush']", "alerts: info https://h/hush",
		"alerts: ['urgent\thttps://h/hush']", "alerts: [hushhush file:/a]", "alerts:\n- critical: https://h/hush",
		"alerts: [critical: https://h/hush]",
	} {
		_, err := parseText(t, with(yaml))
		if err == nil || strings.Contains(strings.ReplaceAll(err.Error(), "{hush: hush}", ""), "hush") {
			t.Errorf("%s: %v", yaml, err)
		}
	}
}

func TestAWrongSeverityNamesTheRightOnes(t *testing.T) {
	for _, item := range []string{"urgent smtp://h/", "urgent file:/a", "critical", "critical:", "critical: file:/a"} {
		_, err := parseText(t, with("alerts:\n- "+item))
		wrong, ok := errors.AsType[*Error](err)
		if !ok || len(wrong.Problems) != 1 || wrong.Problems[0].Line != 6 ||
			!strings.Contains(wrong.Problems[0].Message, "info, warning and critical") {
			t.Errorf("%s: %v", item, err)
		}
	}
}

// place matches an error that begins with its position and a message. The message may begin with a key that is quoted in the file,
// and so with spaces.
var place = regexp.MustCompile(`^buoy\.yaml(:\d+:\d+)?: [ \t]*\S`)

func FuzzParse(f *testing.F) {
	f.Add(minimal)
	f.Add(minimal + "checks:\n- name: a\n  haproxy: {monitor: 'http://127.0.0.1/', soft_weight: -5}\n  weight: -20\n- command: [/bin/true]\n  init_fail: true\n")
	f.Add(strings.Replace(minimal, "digitalocean: {}", "command: {claim: [/bin/a]}", 1) + "timing: {heartbeat: 1s}\npriority: 255\n")
	f.Add("a: &x [*x, <<: *x]\n? {b}\n--- |\n  c\n")
	f.Add("node: {id: \"\\x00\", listen: [\r\n!!set , ] }\nhttp: off\n\t")
	for _, key := range []string{`" 00"`, `""`, `" "`, `"\ta"`, `"\na"`, `"\ra"`, `"\fa"`} {
		f.Add(key + ": 1\n")
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parseText(t, text)
		if (c == nil) == (err == nil) {
			t.Fatalf("config %v and error %v", c, err)
		}
		if err != nil {
			if !place.MatchString(err.Error()) {
				t.Errorf("error without a place: %v", err)
			}
			return
		}
		checkInvariants(t, c)
	})
}

func checkInvariants(t *testing.T, c *Config) {
	balancer := c.Node.Role == RoleBalancer
	for rule, holds := range map[string]bool{
		"cluster":      clusterNamePattern.MatchString(c.Cluster),
		"node":         NodeID.MatchString(c.Node.ID) && c.Node.Listen.Port() > 0 && c.Node.Advertise.Port() > 0,
		"public":       c.Node.AllowPublicListen || (IsPrivate(c.Node.Listen.Addr()) && IsPrivate(c.Node.Advertise.Addr())),
		"role":         balancer || c.Node.Role == RoleWitness,
		"priority":     c.Priority >= 1 && c.Priority <= 255,
		"timing":       c.Timing.Lease > 0 && c.Timing.Lease <= c.Timing.Heartbeat && c.Timing.Heartbeat <= c.Timing.Election,
		"floating IPs": !balancer || len(c.FloatingIPs) > 0,
		"provider":     !balancer || (c.Provider.Kind != "" && c.Provider.VerifyInterval > 0),
		"one provider": kindsOf(c.Provider) <= 1,
		"files":        (c.SecretFile != "") == (c.TLS == nil) && c.Socket != "" && c.Node.DataDir != "",
		"digest":       c.Digest() != "",
	} {
		if !holds {
			t.Errorf("%s: %+v", rule, c)
		}
	}
	for _, check := range c.Checks {
		kinds := 0
		for _, given := range []bool{check.HAProxy != nil, check.HTTP != nil, check.TCP != nil, check.Process != nil, check.Command != nil} {
			if given {
				kinds++
			}
		}
		if kinds != 1 || check.Name == "" || check.Interval <= 0 || check.Timeout <= 0 || check.Rise < 1 || check.Fall < 1 {
			t.Errorf("check %+v", check)
		}
	}
}

func kindsOf(p Provider) int {
	n := 0
	for _, given := range []bool{p.Cloud != nil, p.Command != nil, p.Layer2 != nil} {
		if given {
			n++
		}
	}
	return n
}

func TestLimitOfFloatingIPs(t *testing.T) {
	parse := func(count int) error {
		var ips []string
		for i := range count {
			ips = append(ips, fmt.Sprintf("10.1.%d.%d", i/256, i%256))
		}
		text := with("floating_ips: [" + strings.Join(ips, ", ") + "]")
		_, err := parseText(t, strings.Replace(text, providersOf["digitalocean"], providersOf["layer2"], 1))
		return err
	}
	if err := parse(256); err != nil {
		t.Error(err)
	}
	const want = "floating_ips: found 257 addresses; allowed: at most 256; give the others a cluster of their own"
	if err := parse(257); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %s", err, want)
	}
}

// A word before a colon may look like the label of a secret, and is not one in a sentence of buoy.
func TestOwnWordsAreNotRedacted(t *testing.T) {
	for text, want := range map[string]string{
		"http: 10.114.0.2:7401\n":          "has no authentication: everyone who reaches it can read it",
		"password: a\npassword: b\n":       "password: given twice",
		"authentication:\nauthentication:": "authentication: given twice",
	} {
		c, err := Parse("buoy.yaml", []byte(minimal+text))
		if err == nil {
			err = errors.Join(c.Warnings...)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}
