package awstest

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var elastic = netip.MustParseAddr("203.0.113.10")

// client is an instance that calls the handlers directly, so that a test can run on fake time.
type client struct {
	t     *testing.T
	cloud *Server
	id    string
	port  string // tells its connections apart
	keys  struct{ AccessKeyID, SecretAccessKey, Token string }
}

func launch(t *testing.T, cloud *Server, spec Instance) *client {
	t.Helper()
	spec.Private = netip.MustParseAddr("10.0.0.2")
	cloud.AddInstance(spec)
	c := &client{t: t, cloud: cloud, id: spec.ID, port: "1"}
	c.fetchKeys()
	return c
}

func (c *client) fetchKeys() {
	if err := json.Unmarshal([]byte(c.readMetadata("iam/security-credentials/"+RoleName)), &c.keys); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) askMetadata(method, path, header, value string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(c.t.Context(), method, "/latest/"+path, nil)
	r.Header.Set(header, value)
	c.cloud.Metadata(c.id).ServeHTTP(w, r)
	return w
}

func (c *client) openSession() string {
	return c.askMetadata(http.MethodPut, "api/token", "X-aws-ec2-metadata-token-ttl-seconds", "60").Body.String()
}

// readMetadata returns "" unless the status is 200.
func (c *client) readMetadata(path string) string {
	if w := c.askMetadata(http.MethodGet, "meta-data/"+path, "X-aws-ec2-metadata-token", c.openSession()); w.Code == http.StatusOK {
		return w.Body.String()
	}
	return ""
}

// post signs a form, lets spoil change the request, and returns the answer's text, its error code, or "silence".
func (c *client) post(form string, spoil ...func(*call)) string {
	body := form + "&Version=" + apiVersion
	r := httptest.NewRequestWithContext(c.t.Context(), http.MethodPost, "https://"+Host+"/", nil)
	r.RemoteAddr = c.id + ":" + c.port
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("X-Amz-Date", time.Now().UTC().Format(timeFormat))
	r.Header.Set("X-Amz-Security-Token", c.keys.Token)
	sig := signature{
		accessKey: c.keys.AccessKeyID, scope: time.Now().UTC().Format("20060102") + "/" + Region + "/ec2/aws4_request",
		headers: []string{"host", "x-amz-date", "x-amz-security-token"},
	}
	sig.digest = sig.computeDigest(r, []byte(body), c.keys.SecretAccessKey)
	request := newCall(r, []byte(body))
	request.signed = sig
	for _, change := range spoil {
		change(request)
	}
	answer, fault := c.cloud.answerCall(request)
	if fault.Effect == Hang {
		return "silence"
	}
	var refusal apiError
	_ = xml.Unmarshal([]byte(answer.text), &refusal) // Another answer has no code.
	return cmp.Or(refusal.Code, answer.text)
}

const describe = "Action=DescribeAddresses"

func claim(allocation, id string) string {
	return "Action=AssociateAddress&AllowReassociation=true&AllocationId=" + allocation + "&InstanceId=" + id
}

func want(t *testing.T, what, got, part string) {
	t.Helper()
	if !strings.Contains(got, part) {
		t.Errorf("%s: %q, want %q in it", what, got, part)
	}
}

func TestRequestsAreAuthenticated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloud := New()
		c := launch(t, cloud, Instance{ID: "i-1", Role: ReadOnly})
		for name, spoil := range map[string]func(*call){
			"another body":       func(r *call) { r.body = append(r.body, '&') },
			"another host":       func(r *call) { r.Host = "example.com" },
			"an unknown key":     func(r *call) { r.signed.accessKey = "ASIA" },
			"an unsigned header": func(r *call) { r.Header.Set("X-Amz-Target", "x") },
			"another session token": func(r *call) {
				r.Header.Set("X-Amz-Security-Token", "x")
				r.signed.digest = r.signed.computeDigest(r.Request, r.body, c.keys.SecretAccessKey)
			},
			"another region": func(r *call) {
				r.signed.scope = strings.Replace(r.signed.scope, Region, "us-east-1", 1)
				r.signed.digest = r.signed.computeDigest(r.Request, r.body, c.keys.SecretAccessKey)
			},
		} {
			want(t, name, c.post(describe, spoil), "AuthFailure")
		}
		for offset, answer := range map[time.Duration]string{14: "addressesSet", -14: "addressesSet", 16: "RequestExpired", -16: "RequestExpired"} {
			cloud.SetClockOffset(offset * time.Minute)
			want(t, "a clock that is off", c.post(describe), answer)
		}
		cloud.SetClockOffset(0)
		time.Sleep(6 * time.Hour)
		want(t, "expired credentials", c.post(describe), "RequestExpired")
		c.fetchKeys()
		want(t, "new credentials", c.post(describe), "addressesSet")
	})
}

func TestMetadataDemandsAFreshToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := launch(t, New(), Instance{ID: "i-1", Role: ReadOnly})
		read := func(token string) int {
			return c.askMetadata(http.MethodGet, "meta-data/instance-id", "X-aws-ec2-metadata-token", token).Code
		}
		token := c.openSession()
		none, fresh := read(""), read(token)
		time.Sleep(time.Minute)
		if old := read(token); none != 401 || fresh != 200 || old != 401 {
			t.Errorf("without a token %d, with a fresh one %d, with an old one %d", none, fresh, old)
		}
	})
}

func TestDryRunShowsTheRightAndChangesNothing(t *testing.T) {
	cloud := New()
	c, allocation := launch(t, cloud, Instance{ID: "i-1", Role: ReadOnly}), cloud.AddAddress(elastic, "")
	want(t, "a role that reads", c.post(claim(allocation, "i-1")+"&DryRun=true"), "UnauthorizedOperation")
	cloud.SetRole("i-1", ReadWrite)
	want(t, "a role that writes", c.post(claim(allocation, "i-1")+"&DryRun=true"), "DryRunOperation")
	if cloud.Holder(elastic) != "" || len(cloud.Writes()) != 0 || len(cloud.DryRuns()) != 2 {
		t.Errorf("holder %q, writes %+v, dry runs %+v", cloud.Holder(elastic), cloud.Writes(), cloud.DryRuns())
	}
}

func TestMoveCutsOffBothInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloud := New()
		cloud.SetAddressDelay(time.Minute)
		former, target := launch(t, cloud, Instance{ID: "i-1", Role: ReadWrite}), launch(t, cloud, Instance{ID: "i-2", Role: ReadWrite})
		own, allocation := cloud.PublicAddress("i-1"), cloud.AddAddress(elastic, "i-1")
		want(t, "before the move", former.post(describe), "<instanceId>i-1<")

		want(t, "the claim", target.post(claim(allocation, "i-2")), "silence")
		want(t, "the target's kept connection", target.post(describe), "silence")
		target.port, former.port = "2", "2"
		want(t, "the target's new connection", target.post(describe), "<instanceId>i-2<")
		want(t, "the target's metadata", target.readMetadata("public-ipv4"), elastic.String())
		want(t, "without a public address", former.post(describe), "silence")
		if public := former.readMetadata("public-ipv4"); public != "" {
			t.Errorf("the former holder has %s at once", public)
		}

		time.Sleep(time.Minute)
		if public := former.readMetadata("public-ipv4"); public == "" || public == own.String() || public == elastic.String() {
			t.Errorf("the former holder has %q, want a new address", public)
		}
		former.port = "3"
		want(t, "with a new address", former.post(describe), "<instanceId>i-2<")

		cloud.SetVPCEndpoint(true)
		want(t, "a claim through an endpoint", target.post(claim(allocation, "i-1")), "<return>true<")
	})
}

func TestMoveDisplacesAnotherAddress(t *testing.T) {
	cloud, other := New(), netip.MustParseAddr("203.0.113.22")
	cloud.SetVPCEndpoint(true)
	c := launch(t, cloud, Instance{ID: "i-1", Role: ReadWrite})
	cloud.AddAddress(other, "i-1")
	c.post(claim(cloud.AddAddress(elastic, ""), "i-1"))
	if cloud.Holder(elastic) != "i-1" || cloud.Holder(other) != "" {
		t.Errorf("the holders are %q and %q", cloud.Holder(elastic), cloud.Holder(other))
	}
}

func TestReadsLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloud := New()
		cloud.SetReadLag(time.Minute)
		c := launch(t, cloud, Instance{ID: "i-1", Role: ReadOnly})
		launch(t, cloud, Instance{ID: "i-2", Role: ReadOnly})
		launch(t, cloud, Instance{ID: "i-3", Role: ReadOnly})
		cloud.AddAddress(elastic, "i-2")
		cloud.Steal(elastic, "i-3")
		want(t, "at once", c.post(describe), "<instanceId>i-2<")
		time.Sleep(time.Minute)
		want(t, "after the lag", c.post(describe), "<instanceId>i-3<")
	})
}
