//go:build aws

package aws

import (
	"context"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"

	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	// region is not the default of moto or of the mock, so a daemon finds the address only if it signs for the metadata's region.
	region    = "eu-central-1"
	elasticIP = "203.0.113.10"

	mayRead  = "ec2:DescribeAddresses"
	mayWrite = "ec2:AssociateAddress"
)

var apiVersions = map[string]string{"ec2": "2016-11-15", "iam": "2010-05-08", "sts": "2011-06-15"}

// role is an IAM role and the temporary credentials that moto has issued for it.
type role struct {
	name            string
	AccessKeyID     string `xml:"AssumeRoleResult>Credentials>AccessKeyId"`
	SecretAccessKey string `xml:"AssumeRoleResult>Credentials>SecretAccessKey"`
	SessionToken    string `xml:"AssumeRoleResult>Credentials>SessionToken"`
	Expiration      string `xml:"AssumeRoleResult>Credentials>Expiration"`
}

// account is one running moto with one Elastic IP. The test's own requests go to moto directly, so they are not recorded.
type account struct {
	t          *testing.T
	url        string
	admin      role
	allocation string // the ID of the Elastic IP
	recorder   *recorder
}

// startAccount starts moto, and turns on its check of signatures and rights.
func startAccount(t *testing.T) *account {
	t.Helper()
	requireNamespace(t)
	address := testutil.FreePort(t)
	python := filepath.Join(filepath.Dir(os.Getenv("BUOY_MOTO")), "python")
	cmd := newCommand(context.Background(), python, "test/aws/corrected_moto.py",
		"--host", address.Addr().String(), "--port", strconv.Itoa(int(address.Port())))
	startServer(t, "moto", address.String(), cmd)

	// Until the check is on, moto takes any credentials.
	a := &account{t: t, url: "http://" + address.String(), admin: role{AccessKeyID: "any", SecretAccessKey: "any"}}
	a.admin = a.createRole("admin", "*")
	a.turnOnChecks()
	a.recorder = startRecorder(t, a.url)

	var allocated struct {
		ID string `xml:"allocationId"`
	}
	// The addresses that moto chooses itself are in 127.0.0.0/8.
	a.administer(&allocated, "ec2:AllocateAddress", url.Values{"Domain": {"vpc"}, "Address": {elasticIP}})
	a.allocation = allocated.ID
	return a
}

// turnOnChecks makes moto check all further requests, and proves that it refuses a wrong secret. Without that proof, a
// version of moto that ignored the switch would let every signature pass.
func (a *account) turnOnChecks() {
	a.t.Helper()
	req, err := http.NewRequest(http.MethodPost, a.url+"/moto-api/reset-auth", strings.NewReader("0"))
	must(a.t, err)
	if status, text := a.send(req); status != http.StatusOK {
		a.t.Fatalf("moto answers %d to reset-auth: %s", status, text)
	}
	forged := a.admin
	forged.SecretAccessKey += "x"
	status, text := a.send(a.signRequest(forged, mayRead, url.Values{}))
	if status == http.StatusOK || !strings.Contains(text, "<Code>AuthFailure</Code>") {
		a.t.Fatalf("moto answers %d to a wrong secret, want AuthFailure: %s", status, text)
	}
}

// createRole creates a role that may use only these actions.
func (a *account) createRole(name string, actions ...string) role {
	a.t.Helper()
	const trust = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRole"}]}`
	var created struct {
		ARN string `xml:"CreateRoleResult>Role>Arn"`
	}
	a.administer(&created, "iam:CreateRole", url.Values{"RoleName": {name}, "AssumeRolePolicyDocument": {trust}})
	r := role{name: name}
	a.allowActions(r, actions...)
	a.administer(&r, "sts:AssumeRole", url.Values{"RoleArn": {created.ARN}, "RoleSessionName": {name}})
	return r
}

// allowActions replaces the policy of r.
func (a *account) allowActions(r role, actions ...string) {
	a.t.Helper()
	policy := fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["%s"], "Resource": "*"}]}`, strings.Join(actions, `", "`))
	a.administer(nil, "iam:PutRolePolicy", url.Values{"RoleName": {r.name}, "PolicyName": {"buoy"}, "PolicyDocument": {policy}})
}

// runInstance creates an instance and returns its ID.
func (a *account) runInstance(privateAddress string) string {
	a.t.Helper()
	var started struct {
		ID string `xml:"instancesSet>item>instanceId"`
	}
	a.administer(&started, "ec2:RunInstances", url.Values{
		"ImageId": {"ami-12345678"}, "MinCount": {"1"}, "MaxCount": {"1"}, "PrivateIpAddress": {privateAddress},
	})
	return started.ID
}

// associateAddress gives the Elastic IP to an instance, as an administrator would.
func (a *account) associateAddress(instance string) {
	a.t.Helper()
	a.administer(nil, mayWrite, url.Values{"AllocationId": {a.allocation}, "InstanceId": {instance}})
}

// readHolder returns the instance that has the Elastic IP according to moto.
func (a *account) readHolder() string {
	a.t.Helper()
	var described struct {
		Instance string `xml:"addressesSet>item>instanceId"`
	}
	a.administer(&described, mayRead, url.Values{"AllocationId.1": {a.allocation}})
	return described.Instance
}

// administer makes a request that has to succeed, and decodes its answer unless answer is nil.
func (a *account) administer(answer any, action string, form url.Values) {
	a.t.Helper()
	status, text := a.send(a.signRequest(a.admin, action, form))
	if status != http.StatusOK {
		a.t.Fatalf("moto answers %d to %s: %s", status, action, text)
	}
	if answer != nil {
		must(a.t, xml.Unmarshal([]byte(text), answer))
	}
}

// signRequest returns a request of r for an action such as "ec2:DescribeAddresses". It shares no code with the provider but
// Amazon's signer.
func (a *account) signRequest(r role, action string, form url.Values) *http.Request {
	a.t.Helper()
	service, name, _ := strings.Cut(action, ":")
	form.Set("Action", name)
	form.Set("Version", apiVersions[service])
	body := form.Encode()
	req, err := http.NewRequest(http.MethodPost, a.url+"/", strings.NewReader(body))
	must(a.t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	hash := sha256.Sum256([]byte(body))
	must(a.t, sigv4.New().SignRequest(&sigv4.SignRequestInput{
		Request: req, PayloadHash: hash[:], Service: service, Region: region,
		Credentials: credentials.Credentials{AccessKeyID: r.AccessKeyID, SecretAccessKey: r.SecretAccessKey, SessionToken: r.SessionToken},
	}))
	return req
}

func (a *account) send(req *http.Request) (status int, text string) {
	a.t.Helper()
	resp, err := (&http.Client{Timeout: testutil.Patience}).Do(req)
	must(a.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	must(a.t, err)
	return resp.StatusCode, string(body)
}
