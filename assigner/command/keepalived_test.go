package command

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"golang.org/x/oauth2"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The programs that keepalived's notify_master called, as published except for the addresses of the API and of the
// metadata service.

// blogAssignIP is the Go program of the blog post whose setup buoy replaces. It prints errors and exits with 0
// nevertheless. The test binary runs it under the name assign-ip.
func blogAssignIP() {
	yamlFile, err := os.ReadFile(os.Getenv("DO_CONFIG_FILE"))
	if err != nil {
		fmt.Printf("IO error: %s\n", err)
		return
	}
	token, _ := strings.CutPrefix(strings.TrimSpace(string(yamlFile)), "apiToken: ")
	oauthClient := oauth2.NewClient(context.Background(), oauth2.StaticTokenSource(&oauth2.Token{AccessToken: token}))
	client := godo.NewClient(oauthClient)
	client.BaseURL, _ = url.Parse(os.Getenv("API"))
	ip := os.Args[1]
	dropletID, err := strconv.Atoi(os.Args[2])
	if err != nil {
		fmt.Printf("Argument error: %s\n", err)
		return
	}
	if _, _, err = client.FloatingIPActions.Assign(context.Background(), ip, dropletID); err != nil {
		fmt.Printf("API error: %s\n", err)
	} else {
		fmt.Println("IP assigned")
	}
}

// tutorialAssignIP and tutorialMaster are from DigitalOcean's "How To Set Up Highly Available HAProxy Servers with
// Keepalived and Reserved IPs". Debian's python3-digitalocean, which other tests need too, installs python3-requests.
const tutorialAssignIP = `#!/usr/bin/python3

import os
import sys
import requests
import json

api_base = 'API/v2'


def main(floating_ip, droplet_id):
    payload = {'type': 'assign', 'droplet_id': droplet_id}
    headers = {'Authorization': 'Bearer {0}'.format(os.environ['DO_TOKEN']),
               'Content-type': 'application/json'}
    url = api_base + "/floating_ips/{0}/actions".format(floating_ip)
    r = requests.post(url, headers=headers, data=json.dumps(payload))

    resp = r.json()
    if 'message' in resp:
        print('{0}: {1}'.format(resp['id'], resp['message']))
        sys.exit(1)
    else:
        print('Moving IP address: {0}'.format(resp['action']['status']))


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
`

const tutorialMaster = `#!/bin/sh
IP='203.0.113.10'
ID=$(curl -s METADATA/metadata/v1/id)
HAS_FLOATING_IP=$(curl -s METADATA/metadata/v1/floating_ip/ipv4/active)

if [ $HAS_FLOATING_IP = "false" ]; then
    n=0
    while [ $n -lt 10 ]
    do
        DIR/assign-ip.py $IP $ID && break
        n=$((n+1))
        sleep 3
    done
fi
`

// oldSetup is droplet 102 of a fake account in which 101 holds the address. dir contains all of these programs.
func oldSetup(t *testing.T) (cloud *dotest.Server, dir string) {
	t.Helper()
	if out, err := exec.Command("/usr/bin/python3", "-c", "import requests").CombinedOutput(); err != nil {
		t.Skipf("python3-requests is not installed (apt install python3-requests): %v: %.200s", err, out)
	}
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed (apt install curl)")
	}
	cloud = dotest.New(dotest.Options{Latency: dotest.Fixed(200 * time.Millisecond)})
	t.Cleanup(cloud.Close)
	cloud.AddDroplet(dotest.Droplet{ID: 101, Region: "nyc3"})
	cloud.AddDroplet(dotest.Droplet{ID: 102, Region: "nyc3"})
	if err := cloud.AddReservedIP(ip, "nyc3", 101); err != nil {
		t.Fatal(err)
	}
	cloud.AddToken("old", "dop_v1_old", dotest.AssignScopes()...)
	api, err := cloud.Start("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	metadata, err := cloud.StartMetadata(102, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	fit := strings.NewReplacer(
		"API", strings.TrimSuffix(api.URL, "/"), "METADATA", strings.TrimSuffix(metadata.URL, "/"), "DIR", dir,
		"https://api.digitalocean.com", strings.TrimSuffix(api.URL, "/"))
	for name, text := range map[string]string{
		"assign-ip.py": tutorialAssignIP, "master.sh": tutorialMaster, "show-ip-holder": documented(t, "show-ip-holder"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(fit.Replace(text)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	config := filepath.Join(dir, "digitalocean.yaml")
	if err := errors.Join(
		os.WriteFile(config, []byte("apiToken: dop_v1_old\n"), 0o600),
		os.Symlink(self(t), filepath.Join(dir, "assign-ip")),
	); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{"API": api.URL, "DO_CONFIG_FILE": config, "DO_TOKEN": "dop_v1_old", "NO_PROXY": "127.0.0.1"} {
		t.Setenv(name, value) // programs inherit the daemon's environment
	}
	return cloud, dir
}

// self returns a copy of this test's program. The modes of the original and its directory depend on the umask of the go command.
func self(t *testing.T) string {
	t.Helper()
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "self")
	syscall.ForkLock.RLock() // A child of another test would inherit the open file, which then could not be executed.
	defer syscall.ForkLock.RUnlock()
	testutil.WriteFile(t, path, string(program), 0o755)
	return path
}

// documented returns the script with this name in docs/command.md.
func documented(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/command.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		if strings.Contains(m[1], "# "+name) {
			return m[1]
		}
	}
	t.Fatalf("docs/command.md has no script %s", name)
	return ""
}

// TestKeepalivedsProgramsMoveTheAddress: the unchanged programs work, with and without a holder program.
func TestKeepalivedsProgramsMoveTheAddress(t *testing.T) {
	testutil.Slow(t)
	for name, argv := range map[string][]string{
		"blog":     {"assign-ip", "{ip}", "{instance}"},
		"tutorial": {"assign-ip.py", "{ip}", "{instance}"},
		"master":   {"master.sh"},
	} {
		for _, told := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, holder %v", name, told), func(t *testing.T) {
				cloud, dir := oldSetup(t)
				out, err := ensure(t, t.Context(), dir, argv, told)
				if err != nil || !out.Moved || out.Unverified == told {
					t.Errorf("Ensure = %+v, %v", out, err)
				}
				if _, err := cloud.WaitHolder(t.Context(), ip, 102); err != nil {
					t.Error(err)
				}
				if n := len(cloud.Writes(time.Time{})); n != 1 {
					t.Errorf("%d requests; want 1", n)
				}
			})
		}
	}
}

// TestExitStatusIsNotTrusted: the blog's program exits with 0 after a refusal. A holder program detects that;
// without one the claim counts as unverified.
func TestExitStatusIsNotTrusted(t *testing.T) {
	testutil.Slow(t)
	for name, c := range map[string]struct {
		argv  []string
		admit bool // according to its exit status
	}{
		"blog":     {[]string{"assign-ip", "{ip}", "{instance}"}, false},
		"tutorial": {[]string{"assign-ip.py", "{ip}", "{instance}"}, true},
	} {
		for _, told := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, holder %v", name, told), func(t *testing.T) {
				cloud, dir := oldSetup(t)
				cloud.Inject(dotest.Fault{Method: http.MethodPost, Effect: dotest.Refuse, Status: 422})
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if told { // it continues to check, so a while after the refusal is enough
					go func() {
						testutil.Eventually(t, "a request for change", func() bool { return ctx.Err() != nil || len(cloud.Writes(time.Time{})) > 0 })
						time.AfterFunc(time.Second, cancel)
					}()
				}
				out, err := ensure(t, ctx, dir, c.argv, told)
				if believed := err == nil; believed != (!told && !c.admit) || (believed && !out.Unverified) || !out.Confirmed.IsZero() {
					t.Errorf("Ensure = %+v, %v", out, err)
				}
				if cloud.Holder(ip) != 101 || len(cloud.Writes(time.Time{})) == 0 {
					t.Errorf("the holder is %d after %d requests", cloud.Holder(ip), len(cloud.Writes(time.Time{})))
				}
			})
		}
	}
}

func ensure(t *testing.T, ctx context.Context, dir string, argv []string, told bool) (assigner.Outcome, error) { //nolint:revive // linters want t first
	t.Helper()
	o := Options{Claim: append([]string{filepath.Join(dir, argv[0])}, argv[1:]...), Instance: "102", Timeout: 40 * time.Second}
	if told {
		o.Holder = []string{filepath.Join(dir, "show-ip-holder"), "{ip}"}
	}
	p, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	fence := func(context.Context, string) (func() error, func(error), error) {
		return allowWrite, func(error) {}, nil
	}
	return assigner.New(p, nil).Ensure(ctx, assigner.Request{IP: ip, Fence: fence, Epoch: 1})
}

// TestHolderProgramMayBeLate: it names another instance for a while after the claim, as a cloud's API may. One claim is
// enough.
func TestHolderProgramMayBeLate(t *testing.T) {
	testutil.Slow(t)
	dir := t.TempDir()
	write := func(name, text string) []string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("#!/bin/sh\ncd "+dir+"\n"+text), 0o755); err != nil { //nolint:gosec // a program
			t.Fatal(err)
		}
		return []string{path}
	}
	p := newProvider(t, Options{
		Claim:  write("claim", "echo >> claims\n"),
		Holder: write("holder", "test -e claims && echo >> looks\ntest $(wc -l < looks) -gt 4 && echo lb1 || echo lb2\n"),
	})
	fence := func(context.Context, string) (func() error, func(error), error) {
		return allowWrite, func(error) {}, nil
	}
	out, err := assigner.New(p, nil).Ensure(t.Context(), assigner.Request{IP: ip, Fence: fence, Epoch: 1})
	claims, _ := os.ReadFile(filepath.Join(dir, "claims"))
	if err != nil || !out.Moved || len(claims) != 1 {
		t.Errorf("Ensure = %+v, %v; %d claims", out, err, len(claims))
	}
}

// TestHolderProgramMustPrintText: the instance is shown in the status, the history and alerts.
func TestHolderProgramMustPrintText(t *testing.T) {
	testutil.Slow(t)
	for _, printed := range []string{`\033[2Jlb1`, `lb\302\2331`, `lb\342\200\2561`, `lb\2331`} {
		path := filepath.Join(t.TempDir(), "holder")
		if err := os.WriteFile(path, []byte("#!/bin/sh\nprintf '"+printed+"'\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		h, err := newProvider(t, Options{Claim: []string{path}, Holder: []string{path}}).Holder(t.Context(), ip)
		if err == nil || err.Error() != oneline.Clean(err.Error()) || !strings.Contains(err.Error(), "want one instance") {
			t.Errorf("%s: %#v, %q", printed, h, err)
		}
	}
}
