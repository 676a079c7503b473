package main

import (
	"net/http/httptest"
	"net/netip"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/buoy-lb/buoy/assigner/awstest"
)

type ec2Key struct{}

// cmdEC2 plays a fake of EC2 with one instance, which has the Elastic IP and a role that can only read.
//
//	ec2 start PRIVATE_ADDRESS   $EC2_API and $EC2_METADATA are the URLs
//	ec2 untouched               no request has arrived
//	ec2 unmoved                 no claim has arrived
func cmdEC2(ts *testscript.TestScript, _ bool, args []string) {
	const instance = "i-0000000a"
	cloud := ts.Value(ec2Key{}).(*awstest.Server)
	switch args[0] {
	case "start":
		cloud.SetVPCEndpoint(true)
		cloud.AddInstance(awstest.Instance{ID: instance, Private: netip.MustParseAddr(args[1]), Role: awstest.ReadOnly})
		cloud.AddAddress(netip.MustParseAddr(floatingIP), instance)
		api, metadata := httptest.NewServer(cloud.API()), httptest.NewServer(cloud.Metadata(instance))
		ts.Defer(api.Close)
		ts.Defer(metadata.Close)
		ts.Setenv("EC2_API", api.URL)
		ts.Setenv("EC2_METADATA", metadata.URL)
	case "untouched":
		if n := cloud.Requests(awstest.Describe) + cloud.Requests(awstest.Associate) + cloud.Requests(awstest.MetadataService); n > 0 {
			ts.Fatalf("%d requests have arrived", n)
		}
	case "unmoved":
		if writes := cloud.Writes(); len(writes) > 0 {
			ts.Fatalf("claims have arrived: %+v", writes)
		}
	default:
		ts.Fatalf("unknown: ec2 %s", args[0])
	}
}
