package docs

import (
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner/aws"
	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
)

// TestPolicyForAWS: the page has the policy that setup and doctor print.
func TestPolicyForAWS(t *testing.T) {
	const instance = "i-0000000a"
	ip, cloud := netip.MustParseAddr("203.0.113.10"), awstest.New()
	cloud.AddInstance(awstest.Instance{ID: instance, Private: netip.MustParseAddr("10.0.0.2"), Role: awstest.ReadOnly})
	allocation := cloud.AddAddress(ip, "")
	api, metadata := httptest.NewServer(cloud.API()), httptest.NewServer(cloud.Metadata(instance))
	defer api.Close()
	defer metadata.Close()
	provider, err := aws.New(cloudhttp.Options{APIURL: api.URL, MetadataURL: metadata.URL})
	if err != nil {
		t.Fatal(err)
	}
	policy := strings.ReplaceAll(provider.Policy(t.Context(), []netip.Addr{ip}), allocation, "eipalloc-0123456789abcdef0")
	removeSpaces := func(text string) string { return strings.Join(strings.Fields(text), "") }
	if !strings.Contains(removeSpaces(read(t, "aws.md")), "```json"+removeSpaces(policy)+"```") {
		t.Errorf("aws.md does not have this policy:\n%s", policy)
	}
}
