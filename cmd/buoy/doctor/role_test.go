package doctor

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/view"
)

const thisInstance = "i-0000000a"

var elasticIP = netip.MustParseAddr("203.0.113.10")

// ec2Node is the configuration of an instance in a fake of EC2, which has a free Elastic IP.
type ec2Node struct {
	*config.Config
	cloud         *awstest.Server
	api, metadata *httptest.Server
}

func newEC2Node(t *testing.T, role awstest.Role) ec2Node {
	t.Helper()
	cloud := awstest.New()
	cloud.SetVPCEndpoint(true)
	cloud.AddInstance(awstest.Instance{ID: thisInstance, Private: netip.MustParseAddr("127.0.0.1"), Role: role})
	cloud.AddAddress(elasticIP, "")
	api, metadata := httptest.NewServer(cloud.API()), httptest.NewServer(cloud.Metadata(thisInstance))
	t.Cleanup(api.Close)
	t.Cleanup(metadata.Close)
	return ec2Node{&config.Config{
		FloatingIPs: []netip.Addr{elasticIP}, Socket: t.TempDir() + "/none",
		Provider: config.Provider{Kind: "aws", Cloud: &config.Cloud{APIURL: api.URL + "/", MetadataURL: metadata.URL + "/"}},
	}, cloud, api, metadata}
}

func TestRole(t *testing.T) {
	const policy, askForSession = `"Action": "ec2:AssociateAddress"`, "-X PUT -H X-aws-ec2-metadata-token-ttl-seconds:60 http://127.0.0.1:"
	for name, test := range map[string]struct {
		role          awstest.Role
		cause         func(ec2Node)
		found, remedy string
	}{
		"all rights":    {awstest.ReadWrite, nil, "ok role: sees 203.0.113.10, held by no instance, and may move it", ""},
		"read only":     {awstest.ReadOnly, nil, "problem role: the API answers 403 UnauthorizedOperation", policy},
		"no role":       {awstest.NoRole, nil, "problem role: this instance has no IAM role", policy},
		"released":      {awstest.ReadWrite, func(n ec2Node) { n.cloud.ReleaseAddress(elasticIP) }, "problem address: there is no Elastic IP", "this region"},
		"no connection": {awstest.ReadWrite, func(n ec2Node) { n.api.Close() }, "problem api: no connection", "curl -sI"},
		"no public address": {
			awstest.ReadWrite, func(n ec2Node) { n.api.Close(); n.cloud.SetNoPublic(thisInstance, true) },
			"problem api: this machine has no public address", "modify-network-interface-attribute --network-interface-id ID --associate-public-ip-address",
		},
		"no metadata": {awstest.ReadWrite, func(n ec2Node) { n.metadata.Close() }, "problem instance: ", askForSession},
		"only an ID": {
			awstest.ReadWrite, func(n ec2Node) { n.metadata.Close(); n.Provider.Cloud.Instance = thisInstance }, "problem role: ", askForSession,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newEC2Node(t, test.role)
			if test.cause != nil {
				test.cause(n)
			}
			found := newDoctor(Node{Config: n.Config}).examineProvider(t.Context())
			last := found[len(found)-1]
			line := fmt.Sprintf("%s %s: %s", last.State, last.Check, last.Found)
			t.Logf("%s\n%s", line, last.Remedy)
			if !strings.HasPrefix(line, test.found) || !strings.Contains(last.Remedy, test.remedy) {
				t.Errorf("want %q with the remedy %q", test.found, test.remedy)
			}
			if _, block, _ := strings.Cut(last.Remedy, "\n"); test.remedy == policy && !json.Valid([]byte(block)) {
				t.Error("the policy cannot be pasted")
			}
			if len(n.cloud.Writes()) > 0 {
				t.Error("the doctor has written to the cloud")
			}
		})
	}
}

// TestRouteToTheAPI: the advice is no warning, and needs no request to the API.
func TestRouteToTheAPI(t *testing.T) {
	for apiURL, recommends := range map[string]bool{"https://198.51.100.7/": true, "https://10.0.0.7/": false} {
		n := newEC2Node(t, awstest.ReadWrite)
		n.Provider.Cloud.APIURL = apiURL
		found := newDoctor(Node{Config: n.Config}).examineAPIRoute(t.Context())
		if len(found) != 1 || found[0].State != OK || strings.Contains(found[0].Found, "VPC endpoint for EC2") != recommends {
			t.Errorf("%s: %+v", apiURL, found)
		}
	}
}

func TestEndpointInOneZone(t *testing.T) {
	n := newEC2Node(t, awstest.ReadWrite)
	n.Provider.Cloud.APIURL = "https://10.0.0.7/"
	for other, want := range map[string]State{"eu-central-1a": OK, "": OK, "eu-central-1b": Warning} {
		d := newDoctor(Node{Config: n.Config})
		d.status = func() (view.Status, error) {
			return view.Status{Members: []view.Member{{Zone: "eu-central-1a"}, {Zone: other}}}, nil
		}
		if found := d.examineAPIRoute(t.Context()); len(found) != 1 || found[0].State != want {
			t.Errorf("with the other balancer in %q: %+v", other, found)
		}
	}
}

func TestNoRuleForAnAddressThatAMoveReleases(t *testing.T) {
	for cloud, isNamed := range map[string]bool{"aws": false, "hetzner": true} {
		if advice := adviseOnProbes(clouds.Of(cloud), []string{"198.51.100.7"}); strings.Contains(advice, "198.51.100.7") != isNamed {
			t.Errorf("%s: %s", cloud, advice)
		}
	}
}

// TestArrivalAtThePrivateAddress: that is how this cloud works, and no sign of a custom image.
func TestArrivalAtThePrivateAddress(t *testing.T) {
	n := newEC2Node(t, awstest.ReadWrite)
	n.Ports = []uint16{netip.MustParseAddrPort(n.api.Listener.Addr().String()).Port()}
	found := newDoctor(Node{Config: n.Config}).examineLocalAddr(t.Context(), elasticIP, nil)
	if len(found) != 1 || found[0].State != OK || !strings.Contains(found[0].Found, "listens at 127.0.0.1:") {
		t.Errorf("%+v", found)
	}
}
