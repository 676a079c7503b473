package doctor

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// odd is part of a fact in each test below. It looks like the end of a fact and its remedy.
const odd = "a; b: c"

// stubCloud is a provider that fails.
type stubCloud struct {
	assigner.Provider
	err error
}

func (c stubCloud) Self(context.Context) (string, error) { return "101", nil }

func (c stubCloud) Holder(context.Context, netip.Addr) (assigner.Holding, error) {
	return assigner.Holding{}, c.err
}

// TestRemedies: the doctor shows the remedy of an error apart from the fact, whatever both say.
func TestRemedies(t *testing.T) {
	dir := filepath.Join(t.TempDir(), odd)
	plain := filepath.Join(dir, "plain")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(plain, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	other, err := datadir.Open(filepath.Join(dir, "data"), "web", "lb2")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(other.Stable.SetUint64([]byte("CurrentTerm"), 7), other.Close()); err != nil { // it has voted
		t.Fatal(err)
	}
	cloud := func(err error) func(*doctor) {
		return func(d *doctor) {
			d.Config.FloatingIPs = []netip.Addr{netip.MustParseAddr("203.0.113.10")}
			d.provider = func() (assigner.Provider, error) { return stubCloud{err: err}, nil }
		}
	}
	for name, test := range map[string]struct {
		examination   string
		cause         func(*doctor)
		found, remedy string
	}{
		"a warning of the configuration": {
			"configuration", func(d *doctor) { d.Config.Warnings = []error{remedy.Add(errors.New(odd), "d; e")} }, odd, "d; e",
		},
		"a warning without a remedy": {
			"configuration", func(d *doctor) { d.Config.Warnings = []error{errors.New(odd)} }, odd, "change that key in " + plain,
		},
		"a secret": {
			"secret", func(d *doctor) { d.Config.SecretFile = plain }, "cluster secret " + plain + ": is empty",
			"copy it from another member, or create one with: (umask 077; buoy keygen > " + plain + ")",
		},
		"a data directory": {
			"data", func(d *doctor) { d.Config.Node.DataDir = filepath.Join(dir, "data") },
			"data directory " + dir + "/data: it belongs to node lb2 of cluster web, the configuration says lb1 of web",
			"use another data_dir, or correct the configuration",
		},
		"a data directory that is none": {
			"data", func(d *doctor) { d.Config.Node.DataDir = plain },
			"data directory " + plain + ": not a directory", `check it: "ls -ld ` + plain + `"`,
		},
		"a hook": {
			"hooks", func(d *doctor) { d.Config.Hooks.OnStop = []string{plain} },
			"hooks.on_stop: " + plain + " is not executable", "chmod +x " + plain,
		},
		"an alert": {
			"hooks", func(d *doctor) { d.Config.Alerts = []string{"file:" + plain} },
			"alerts[0]: file " + plain + ": is empty", "write the URLs into it, one per line, mode 0600",
		},
		"a socket": {
			"ports", func(d *doctor) { d.Config.Socket = plain },
			"socket " + plain + ": something else is there (-rw-------)", "move it away, or set another path with socket: in the configuration",
		},
		"a token": {
			"cloud", func(d *doctor) {
				d.Config.Provider = config.Provider{Kind: "hetzner", Cloud: &config.Cloud{TokenFile: plain}}
			},
			"token file " + plain + ": is empty", "write the API token into it, as its only line, readable by buoy alone (mode 0600)",
		},
		"an answer of the cloud": {
			"cloud", cloud(&assigner.Error{Class: assigner.Own, Err: &cloudhttp.APIError{Status: 403, Message: odd, Reason: remedy.Add(errors.New("f"), "d; e")}}),
			`the API answers 403 "` + odd + `": f`, "d; e",
		},
		"an answer without a remedy": {
			"cloud", cloud(&assigner.Error{Class: assigner.Own, Err: &cloudhttp.APIError{Status: 404, Message: odd}}),
			`the API answers 404 "` + odd + `"`, "compare floating_ips and the token's account with what the cloud shows",
		},
		"the bridge": {
			"bridge", func(d *doctor) { d.write(t, "etc/systemd/system/multi-user.target.wants/buoy-bridge.service", "") },
			"ports: missing", "required: the ports on which clients reach HAProxy, such as [80, 443]",
		},
		"a daemon that hangs": {
			"members", func(d *doctor) {
				d.status = func() (view.Status, error) { return view.Status{}, remedy.Add(errors.New(odd), "d; e") }
			}, odd, "d; e",
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDoctor(Node{Path: plain, User: "buoy", Config: &config.Config{
				Cluster: "web", Node: config.Node{ID: "lb1", Listen: netip.MustParseAddrPort("127.0.0.1:0")},
				SecretFile: plain, Socket: filepath.Join(dir, "none"),
			}})
			d.root = t.TempDir()
			test.cause(d)
			all := d.listExaminations()
			i := slices.IndexFunc(all, func(e examination) bool { return e.name == test.examination })
			found := slices.DeleteFunc(all[i].run(t.Context()), func(f Finding) bool { return f.State == OK || f.State == Skipped })
			if len(found) != 1 || found[0].Found != test.found || found[0].Remedy != test.remedy {
				t.Errorf("%+v\nwant %q\nremedy %q", found, test.found, test.remedy)
			}
		})
	}
}
