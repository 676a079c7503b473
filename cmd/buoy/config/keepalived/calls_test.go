package keepalived

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestScriptsForAWS: only a script that associates an Elastic IP, and moves nothing else, is replaced by the provider.
func TestScriptsForAWS(t *testing.T) {
	const (
		certain   = "floating_ips: [203.0.113.10]\n"
		guessed   = "TODO: is it this one?"
		unknown   = "TODO: the address that "
		associate = "aws ec2 associate-address --allocation-id eipalloc-1 --instance-id $ID\n"
	)
	for name, test := range map[string]struct{ script, address string }{ // without an address, the script stays
		"an allocation":     {"ID=$(curl -s http://169.254.169.254/latest/meta-data/instance-id)\n" + associate, unknown},
		"an address":        {"dig @198.51.100.53 lb\naws ec2 associate-address --public-ip 203.0.113.10 --instance-id $ID", certain},
		"options between":   {"/usr/local/bin/aws --profile lb ec2 --region eu-central-1 associate-address --public-ip=203.0.113.10", certain},
		"several lines":     {"$AWS \\\n  ec2 \\\n  associate-address \\\n  --public-ip \\\n  \"203.0.113.10\"", certain},
		"a variable":        {"EIP=203.0.113.10\naws ec2 disassociate-address --public-ip $EIP\naws ec2 associate-address --public-ip $EIP", guessed},
		"boto3":             {"import boto3\nboto3.client('ec2').associate_address(\n  PublicIp='203.0.113.10', InstanceId=me)", certain},
		"the old tools":     {"ec2-associate-address -i $ID 203.0.113.10", guessed},
		"a private address": {"aws ec2 assign-private-ip-addresses --allow-reassignment --private-ip-addresses 10.0.0.9", ""},
		"a route":           {"aws ec2 replace-route --route-table-id rtb-1 --instance-id $ID", ""},
		"a route, too":      {associate + "aws ec2 replace-route --route-table-id rtb-1 --instance-id $ID", ""},
		"boto3, a route":    {"import boto3\nboto3.client('ec2').replace_route(RouteTableId=table)", ""},
		"the API, a route":  {"curl https://ec2.amazonaws.com/?Action=ReplaceRoute", ""},
		"only taken away":   {"aws ec2 disassociate-address --public-ip 203.0.113.10", ""},
		"only a message":    {"logger \"not aws ec2 associate-address\"\naws ec2 attach-network-interface --instance-id $ID", ""},
	} {
		script := filepath.Join(t.TempDir(), "master.sh")
		if err := os.WriteFile(script, []byte("#!/bin/sh\n"+test.script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		got := convertNotifyMaster(t, script)
		if strings.Contains(got, "\n  aws: {}\n") != (test.address != "") || !strings.Contains(got, test.address) {
			t.Errorf("%s: want the provider aws: %v, and %q\n%s", name, test.address != "", test.address, got)
		}
	}
	if got := convertNotifyMaster(t, "/usr/bin/aws ec2 replace-route --route-table-id rtb-1"); !strings.Contains(got, "claim: [/usr/bin/aws, ec2, replace-route") {
		t.Errorf("a route, without a script:\n%s", got)
	}
}

func convertNotifyMaster(t *testing.T, command string) string {
	t.Helper()
	r, err := Convert(writeConf(t, "vrrp_instance V {\nnotify_master \""+command+"\"\n}\n"), Options{Host: "lb1"})
	if err != nil {
		t.Fatal(err)
	}
	valid(t, r.YAML)
	return r.YAML
}
