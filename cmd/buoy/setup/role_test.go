package setup

import (
	"encoding/json"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
)

const thisInstance = "i-0000000a"

var elasticIP, otherElasticIP = addr("203.0.113.10"), addr("203.0.113.9")

// ec2Machine is a fakeMachine in a fake of EC2.
type ec2Machine struct {
	*fakeMachine
	cloud *awstest.Server
	api   *httptest.Server
}

// newEC2Machine returns an instance with a running HAProxy. Until the test ends, each provider of AWS talks to the fake,
// because the configuration that setup writes has no URLs.
func newEC2Machine(t *testing.T, spec awstest.Instance) ec2Machine {
	t.Helper()
	cloud := awstest.New()
	cloud.SetVPCEndpoint(true)
	spec.ID, spec.Private = thisInstance, addr("10.114.0.2")
	cloud.AddInstance(spec)
	api, metadata := httptest.NewServer(cloud.API()), httptest.NewServer(cloud.Metadata(thisInstance))
	newProvider := wiring.Clouds["aws"]
	wiring.Clouds["aws"] = func(o cloudhttp.Options) (assigner.Provider, error) {
		o.APIURL, o.MetadataURL = api.URL, metadata.URL
		return newProvider(o)
	}
	t.Cleanup(func() {
		wiring.Clouds["aws"] = newProvider
		api.Close()
		metadata.Close()
		if writes := cloud.Writes(); len(writes) > 0 {
			t.Errorf("setup itself has written to the cloud: %+v", writes)
		}
	})
	f := newFakeMachine(t)
	f.inCloud, f.kind, f.place = true, clouds.Of("aws"), assigner.Place{Instance: thisInstance, Region: awstest.Region, Private: spec.Private}
	f.shared = "cluster: web\nfloating_ips: [203.0.113.10]\nprovider: {aws: {}}\n"
	f.startHAProxy(siteConfig + monitorLine)
	return ec2Machine{f, cloud, api}
}

// TestFirstMachineWithARole: the address that is here is the default, and that of a NAT gateway is not offered.
func TestFirstMachineWithARole(t *testing.T) {
	f := newEC2Machine(t, awstest.Instance{Role: awstest.ReadWrite})
	f.cloud.AddAddress(otherElasticIP, "")
	f.cloud.AddAddress(elasticIP, thisInstance)
	f.cloud.AddInterfaceAddress(addr("203.0.113.8"))
	f.fails(Options{Yes: true, TokenFile: "token"}, "", "needs no token")
	f.fails(Options{Yes: true, IPs: []netip.Addr{addr("203.0.113.8")}}, "", "203.0.113.8 is not available")

	shown := f.succeeds(Options{}, "\n\ny\n", "This is instance i-0000000a (lb1) in eu-central-1", "Enter to create a cluster",
		"1: 203.0.113.10, here\n  2: 203.0.113.9, free\n[1]", "may move 203.0.113.10", "written to "+f.dir+": buoy.yaml, secret\n")
	wantTexts(t, f.read("buoy.yaml"), "203.0.113.10", "aws: {}")
	if strings.Contains(shown, "token") || len(f.cloud.DryRuns()) != 1 {
		t.Errorf("%d dry runs, want 1 and no word about a token", len(f.cloud.DryRuns()))
	}
}

func TestJoinWithARole(t *testing.T) {
	f := newEC2Machine(t, awstest.Instance{Role: awstest.ReadOnly})
	allocation := f.cloud.AddAddress(elasticIP, "")
	code, _ := inviteTo(f.fakeMachine)
	shown := f.fails(Options{}, code+"\n", "elastic-ip/"+allocation, "Modify IAM role")
	if policy := shown[strings.Index(shown, "{") : strings.LastIndex(shown, "}")+1]; !json.Valid([]byte(policy)) {
		t.Errorf("this cannot be pasted as a policy:\n%s", policy)
	}

	f.cloud.SetRole(thisInstance, awstest.ReadWrite)
	if shown := f.succeeds(Options{}, code+"\ny\n", "lb1 is a voting member"); strings.Contains(shown, "token") {
		t.Error("it speaks of a token")
	}
}

func TestWitnessNeedsNoRole(t *testing.T) {
	f := newEC2Machine(t, awstest.Instance{Role: awstest.NoRole})
	f.shared = "cluster: web\n"
	inviteTo(f.fakeMachine)
	f.succeeds(Options{Yes: true, Witness: true, CodeFile: f.path("code")}, "", "lb1 is a voting member")
}

// TestMachineThatCannotTakeTheAddress: each way into a cluster refuses it with the reason, before any change.
func TestMachineThatCannotTakeTheAddress(t *testing.T) {
	const policy, waysOut = `"Action": "ec2:AssociateAddress"`, "directly or through a VPC endpoint for EC2"
	well := awstest.Instance{Role: awstest.ReadWrite}
	for name, test := range map[string]struct {
		instance awstest.Instance
		cause    func(ec2Machine)
		want     []string
	}{
		"no role":        {awstest.Instance{Role: awstest.NoRole}, nil, []string{"has no IAM role", policy}},
		"no rights":      {awstest.Instance{Role: awstest.NoRights}, nil, []string{"lacks ec2:DescribeAddresses", policy}},
		"read only":      {awstest.Instance{Role: awstest.ReadOnly}, nil, []string{"lacks ec2:AssociateAddress", policy}},
		"two interfaces": {awstest.Instance{Role: awstest.ReadWrite, Interfaces: 2}, nil, []string{"2 network interfaces", "detach"}},
		"another Elastic IP": {
			well, func(f ec2Machine) { f.cloud.AddAddress(otherElasticIP, thisInstance) }, []string{"has the Elastic IP 203.0.113.9", "disassociate"},
		},
		"no connection": {well, func(f ec2Machine) { f.api.Close() }, []string{"no connection to the API", waysOut}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newEC2Machine(t, test.instance)
			f.cloud.AddAddress(elasticIP, "")
			if test.cause != nil {
				test.cause(f)
			}
			want := append(test.want, "nothing was changed")
			f.fails(Options{Yes: true, IPs: []netip.Addr{elasticIP}}, "", want...)
			inviteTo(f.fakeMachine)
			f.fails(Options{Yes: true, CodeFile: f.path("code")}, "", want...)
			if fileExists(f.path("buoy.yaml")) || fileExists(f.path("secret")) || fileExists(f.path(pendingFile)) {
				t.Error("files were written")
			}
			f.write("secret", "written by hand")
			f.write("buoy.yaml", f.expand(strings.Replace(memberConfig, sharedConfig, f.shared+"secret_file: DIR/secret\n", 1)))
			f.fails(Options{Yes: true}, "", want...)
			f.wantActions()
		})
	}
}
