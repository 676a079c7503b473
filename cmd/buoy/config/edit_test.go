package config

import (
	"errors"
	"strings"
	"testing"
)

const editedHead = "cluster: web # ours\nnode: {id: lb1, listen: 10.0.0.2}\nfloating_ips: [10.0.0.9]\nprovider:\n  layer2: {interface: eth0}\n"

// TestEditKeepsTheLayout: only the values change, however the operator has written them.
func TestEditKeepsTheLayout(t *testing.T) {
	u := Update{Monitor: "http://127.0.0.1:8000/up", MonitorOptional: true, Ports: []uint16{443, 8000}}
	for name, test := range map[string]struct{ old, want string }{
		"blocks": {
			"checks:\n  - haproxy:\n      monitor: http://127.0.0.1:80/up  # é\n      monitor_optional: true\n\n# clients\nports: [80, 443] # both\n",
			"checks:\n  - haproxy:\n      monitor: http://127.0.0.1:8000/up  # é\n      monitor_optional: true\n\n# clients\nports: [443, 8000] # both\n",
		},
		"flow": {
			"checks: [{name: \"a\", haproxy: {socket: '/run/a.sock', monitor: \"https://127.0.0.1/up\", insecure: true}}]\nports: [\n  80, # [old]\n]\n",
			"checks: [{name: \"a\", haproxy: {monitor_optional: true, socket: '/run/a.sock', monitor: \"http://127.0.0.1:8000/up\", insecure: false}}]\nports: [443, 8000]\n",
		},
		"missing keys, and no last line ending": {
			"checks:\n- haproxy:\n    socket: /run/a.sock\n  # soon\n  fall: 3",
			"checks:\n- haproxy:\n    socket: /run/a.sock\n    monitor: http://127.0.0.1:8000/up\n    monitor_optional: true\n  # soon\n  fall: 3\nports: [443, 8000]",
		},
		"a port on each line": {
			"ports:\n  - 80 # plain\n  - 443 # TLS\n  - 81\nchecks:\n  - haproxy: # local\n",
			"ports:\n  - 8000 # plain\n  - 443 # TLS\nchecks:\n  - haproxy: {monitor_optional: true, monitor: \"http://127.0.0.1:8000/up\"} # local\n",
		},
		"one more port, and the default check": {
			"ports:\n- 443\n# end\n",
			"ports:\n- 443\n- 8000\nchecks: [{haproxy: {monitor_optional: true, monitor: \"http://127.0.0.1:8000/up\"}}]\n# end\n",
		},
		"values on the next line, or none": {
			"ports:\nchecks:\n  - haproxy:\n      monitor_optional: true\n      monitor: # ours\n        http://127.0.0.1/up\n",
			"ports: [443, 8000]\nchecks:\n  - haproxy:\n      monitor_optional: true\n      monitor: # ours\n        http://127.0.0.1:8000/up\n",
		},
	} {
		for ending, mark := range map[string]string{"\n": "", "\r\n": byteOrderMark} {
			c, err := Parse("buoy.yaml", []byte(mark+strings.ReplaceAll(editedHead+test.old, "\n", ending)))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			got, err := c.Edit(u)
			if want := mark + strings.ReplaceAll(editedHead+test.want, "\n", ending); got != want {
				t.Errorf("%s: %v\n got %q\nwant %q", name, err, got, want)
			}
		}
	}
}

// TestEditRefusesWhatItWouldDamage: the operator then gets the values.
func TestEditRefusesWhatItWouldDamage(t *testing.T) {
	c, err := Parse("buoy.yaml", []byte(editedHead+"ports: [80]\nchecks:\n  - haproxy: {monitor: \"tcp://127.0.0.1:80\"}\n"))
	if err != nil {
		t.Fatal(err)
	}
	u := Update{Monitor: "tcp://127.0.0.1:81", Ports: []uint16{81}}
	c.Source = strings.Replace(c.Source, "cluster: web", "cluster: other", 1) // as if the edit had hit another value
	if text, err := c.Edit(u); !errors.Is(err, ErrLayout) {
		t.Errorf("%v\n%s", err, text)
	}
	if got, want := c.FormatUpdate(u), "checks:\n  - haproxy:\n      monitor: tcp://127.0.0.1:81\nports: [81]\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// FuzzEdit: whatever the layout of a valid file is, Edit either refuses it or returns a file with the new ports.
func FuzzEdit(f *testing.F) {
	for _, ending := range []string{"\n", "\r\n", "\r"} {
		f.Add(strings.ReplaceAll(editedHead+"checks:\n  - haproxy:\n      socket: /a # b\nports:\n  - 80\n  - 81\n", "\n", ending))
		f.Add(strings.ReplaceAll(editedHead+"checks: [{haproxy: {}}]\nports: [80]\n", "\n", ending))
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := Parse("buoy.yaml", []byte(text))
		if err != nil || len(c.Checks) == 0 || c.Checks[0].HAProxy == nil {
			return
		}
		edited, err := c.Edit(Update{Monitor: "tcp://127.0.0.1:8000", Ports: []uint16{8000}})
		if err != nil {
			return
		}
		if c, err = Parse("buoy.yaml", []byte(edited)); err != nil || !hasSamePorts(c.Ports, []uint16{8000}) {
			t.Errorf("%v\n%s", err, edited)
		}
	})
}
