//go:build aws

package aws

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	recipeFolder = "examples/aws-private/" // make runs the tests at the top of the repository.
	recipeScript = recipeFolder + "aws-private-ip"

	secondaryIP = "172.31.0.100"
	routedIP    = "192.168.255.10"
	hostRoute   = routedIP + "/32"
)

// recipe is a cluster that has the files of examples/aws-private. A balancer's instance is its network interface.
type recipe struct {
	*cluster
	variant string // "address" or "route"
	ip      string
	network privateNetwork
	subnets []string // one in each zone
	role    role
}

// newRecipe returns three balancers in a new VPC: in one subnet for an address, in three zones for a route. No daemon runs yet.
func newRecipe(a *account, variant string) *recipe {
	a.t.Helper()
	r := &recipe{cluster: &cluster{account: a}, variant: variant, ip: secondaryIP, network: a.createVPC()}
	if variant == "route" {
		r.ip = routedIP
	}
	r.role = a.createRole(variant, r.readPolicyActions()...)
	secret, err := peernet.GenerateSecret()
	must(a.t, err)
	r.subnets = []string{r.network.createSubnet(0), r.network.createSubnet(1), r.network.createSubnet(2)}
	for i := range 3 {
		b := startMachine(a.t, i+1, secret)
		if variant == "route" {
			b.instance = a.createInterface(r.subnets[i], fmt.Sprintf("172.31.%d.11", i))
			a.setSourceCheck(b.instance, false)
		} else {
			b.instance = a.createInterface(r.subnets[0], b.address)
		}
		// The CLI gets its credentials from the metadata service, and has no configuration file.
		b.env = []string{
			"PATH=" + filepath.Dir(os.Getenv("BUOY_MOTO")) + ":/usr/bin:/bin", "HOME=" + b.dir,
			"AWS_ENDPOINT_URL=" + a.recorder.url, "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + b.startMetadata(r.role, ""),
		}
		r.writeConfig(b, 110-i)
		r.balancers = append(r.balancers, b)
	}
	return r
}

// readPolicyActions returns the actions that the recipe's policy allows. moto cannot judge its resources and conditions.
func (r *recipe) readPolicyActions() (actions []string) {
	r.t.Helper()
	text, err := os.ReadFile(recipeFolder + r.variant + "-policy.json")
	must(r.t, err)
	var policy struct{ Statement []struct{ Action []string } }
	must(r.t, json.Unmarshal(text, &policy))
	for _, statement := range policy.Statement {
		actions = append(actions, statement.Action...)
	}
	return actions
}

// writeConfig fills in the recipe's configuration as a user would, and adds what three daemons on one machine need.
func (r *recipe) writeConfig(b *balancer, priority int) {
	r.t.Helper()
	shipped, err := os.ReadFile(recipeFolder + r.variant + ".yaml")
	must(r.t, err)
	script, err := filepath.Abs(recipeScript)
	must(r.t, err)
	text := strings.NewReplacer(
		"id: lb1", "data_dir: "+b.dir+"/data\n  id: "+b.name,
		"cluster: web", fmt.Sprintf("cluster: web\npriority: %d", priority),
		"10.0.1.11", b.address,
		"10.0.1.100", secondaryIP,
		"vpc-0123456789abcdef0", r.network.id,
		"eni-0123456789abcdef0", b.instance,
		"/usr/local/bin/aws-private-ip", script,
		"/run/haproxy/admin.sock", b.dir+"/haproxy.sock",
		"127.0.0.1", b.address,
		"verify_interval: 30s", "verify_interval: 5s",
	).Replace(string(shipped))
	b.writeFile("buoy.yaml", text+fmt.Sprintf("secret_file: %[1]s/secret\nsocket: %[1]s/buoy.sock\nhttp: off\n", b.dir))
}

// buildArguments returns the script's arguments for an action on an interface.
func (r *recipe) buildArguments(action, eni string) []string {
	return []string{action, r.variant, region, r.network.id, r.ip, eni}
}

// expectScript runs the script with further variables, and checks its exit code and that it prints one line that contains want.
func (r *recipe) expectScript(args []string, wantCode int, want string, env ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), testutil.Patience)
	defer cancel()
	b := r.balancers[0]
	cmd := b.newUserCommand(ctx, recipeScript, args...)
	cmd.Env = append(cmd.Env, env...)
	out, code := b.runCommand(cmd)
	if code != wantCode || strings.Count(out, "\n") != 1 || !strings.Contains(out, want) {
		r.t.Errorf("%q ends with %d and prints %q, want %d and one line with %q", args, code, out, wantCode, want)
	}
}
