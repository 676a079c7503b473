package dotest_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// description is DigitalOcean's own description of the endpoints that buoy uses (from github.com/digitalocean/openapi, with
// references inlined). It is not part of this repository.
type description struct {
	t       *testing.T
	file    string
	checker string // the program in test/openapi
}

func loadVendor(t *testing.T) description {
	t.Helper()
	doc := description{t: t, file: os.Getenv("BUOY_DO_OPENAPI"), checker: filepath.Join(t.TempDir(), "openapi")}
	if doc.file == "" {
		t.Skip("needs DigitalOcean's OpenAPI description: name its file in BUOY_DO_OPENAPI, as test/README.md says")
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "../../test/openapi", "-trimpath", "-buildvcs=false", "-o", doc.checker)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the checker: %v\n%s", err, out)
	}
	return doc
}

// check returns how value differs from a part of the description, which is named as the checker wants it.
func (d description) check(value any, part ...string) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	cmd := exec.Command(d.checker, append([]string{d.file}, part...)...)
	cmd.Stdin = bytes.NewReader(text)
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	if cmd.ProcessState.ExitCode() != 1 {
		d.t.Errorf("the checker has failed: %v\n%s", err, out)
	}
	return errors.New(string(out))
}

// conforms compares one answer with the description. It also checks the keys and headers, since the schema accepts an
// empty object, invalid droplets and missing headers.
func conforms(doc description, method, path string, a answer, keys ...string) error {
	if err := doc.check(a.body, method, path, strconv.Itoa(a.status)); err != nil {
		return err
	}
	for _, h := range []string{"ratelimit-limit", "ratelimit-remaining", "ratelimit-reset", "x-request-id"} {
		if a.header.Get(h) == "" {
			return fmt.Errorf("no header %s", h)
		}
	}
	if got := a.header.Get("content-type"); got != "application/json; charset=utf-8" {
		return fmt.Errorf("content-type %q", got)
	}
	objects := []any{a.body}
	for _, key := range keys {
		inner, names, _ := strings.Cut(key, ":")
		object := objects[0]
		if inner != "" {
			object = first(a.at(inner))
			objects = append(objects, object)
		}
		for name := range strings.SplitSeq(names, ",") {
			m, _ := object.(map[string]any)
			if _, there := m[name]; !there {
				return fmt.Errorf("%s has no key %s", key, name)
			}
		}
	}
	for _, object := range objects {
		m, _ := object.(map[string]any)
		if d := m["droplet"]; d != nil {
			if err := doc.check(d, "droplet"); err != nil {
				return fmt.Errorf("droplet: %w", err)
			}
		}
	}
	return nil
}

// first returns the first element of a list, or v itself if it is none.
func first(v any) any {
	if list, ok := v.([]any); ok && len(list) > 0 {
		return list[0]
	}
	return v
}

const (
	addressKeys = "ip,region,droplet,locked,project_id"
	actionKeys  = "id,status,type,started_at,completed_at,resource_id,resource_type,region,region_slug"
	errorKeys   = ":id,message,request_id"
)

func TestAnswersConformToVendor(t *testing.T) {
	testutil.Slow(t)
	doc := loadVendor(t)
	synctest.Test(t, func(t *testing.T) {
		s := newCloud(t, dotest.Options{Latency: dotest.Fixed(time.Second)})
		s.AddToken("reader", "ro", "reserved_ip:read")
		if err := s.Steal(ip6, 104); err != nil {
			t.Fatal(err)
		}
		api := s.API()
		check := func(token, method, path, described, body string, status int, keys ...string) answer {
			t.Helper()
			a := askAs(t, api, token, method, path, body)
			wantStatus(t, a, status)
			if err := conforms(doc, method, described, a, keys...); err != nil {
				t.Errorf("%s %s: %v\n%s", method, path, err, a.text)
			}
			return a
		}
		const (
			list     = "/v2/reserved_ips"
			item     = "/v2/reserved_ips/{reserved_ip}"
			itemActs = item + "/actions"
			thisIP   = "/v2/reserved_ips/203.0.113.10"
		)
		floating := strings.NewReplacer("reserved_ip", "floating_ip").Replace

		check("secret", "GET", list, list, "", 200, ":reserved_ips,links,meta", "reserved_ips:"+addressKeys)
		check("secret", "GET", list+"?per_page=1", list, "", 200, ":reserved_ips,links,meta")
		check("secret", "GET", thisIP, item, "", 200, "reserved_ip:"+addressKeys)
		check("secret", "GET", floating(thisIP), floating(item), "", 200, "floating_ip:"+addressKeys)
		check("secret", "GET", "/v2/reserved_ipv6/2001:db8::10", "/v2/reserved_ipv6/{reserved_ipv6}", "", 200,
			"reserved_ipv6:ip,region_slug,reserved_at,droplet")

		started := check("secret", "POST", actions, itemActs, assign102, 201, "action:"+actionKeys)
		id := fmt.Sprintf("/%.0f", started.at("action", "id"))
		check("secret", "GET", thisIP, item, "", 200, "reserved_ip:"+addressKeys) // locked
		for range 2 {                                                             // in progress, completed
			check("secret", "GET", actions, itemActs, "", 200, ":actions,links,meta", "actions:"+actionKeys)
			check("secret", "GET", actions+id, itemActs+"/{action_id}", "", 200, "action:"+actionKeys)
			check("secret", "GET", "/v2/actions"+id, "/v2/actions/{action_id}", "", 200, "action:"+actionKeys)
			time.Sleep(2 * time.Second)
		}
		check("secret", "POST", floating(actions), floating(itemActs), `{"type":"unassign"}`, 201, "action:"+actionKeys)
		time.Sleep(2 * time.Second)
		check("secret", "GET", thisIP, item, "", 200, "reserved_ip:"+addressKeys) // without a holder

		// The description has no IPv6 actions, so they are compared with those of /v2/actions.
		v6 := askAs(t, api, "secret", "POST", "/v2/reserved_ipv6/2001:db8::10/actions", `{"type":"assign","droplet_id":101}`)
		wantStatus(t, v6, 201)
		v6.status = 200
		if err := conforms(doc, "GET", "/v2/actions/{action_id}", v6, "action:"+actionKeys); err != nil {
			t.Errorf("IPv6 assign: %v\n%s", err, v6.text)
		}
		for range 2 { // in progress, completed
			check("secret", "GET", fmt.Sprintf("/v2/actions/%.0f", v6.at("action", "id")), "/v2/actions/{action_id}", "", 200, "action:"+actionKeys)
			check("secret", "GET", "/v2/reserved_ipv6/2001:db8::10", "/v2/reserved_ipv6/{reserved_ipv6}", "", 200,
				"reserved_ipv6:ip,region_slug,reserved_at,droplet")
			time.Sleep(2 * time.Second)
		}
		wantStatus(t, ask(t, api, "GET", fmt.Sprintf("/v2/reserved_ipv6/2001:db8::10/actions/%.0f", v6.at("action", "id")), ""), 404)

		check("wrong", "GET", list, list, "", 401, errorKeys)
		check("secret", "GET", "/v2/reserved_ips/192.0.2.9", item, "", 404, errorKeys)
		check("ro", "POST", actions, itemActs, assign102, 403, errorKeys)
		check("secret", "POST", actions, itemActs, `{"type":"assign","droplet_id":103}`, 422, errorKeys)
		for _, status := range []int{429, 500, 503} {
			s.Inject(dotest.Fault{Effect: dotest.Refuse, Status: status, Count: 1})
			check("secret", "POST", actions, itemActs, assign102, status, errorKeys)
		}
	})
}

// TestDropletConformsToVendor compares droplets with the description of a droplet in an address, since the subset
// does not describe the droplet endpoints.
func TestDropletConformsToVendor(t *testing.T) {
	testutil.Slow(t)
	doc := loadVendor(t)
	s := newCloud(t, dotest.Options{})
	droplets, _ := ask(t, s.API(), "GET", "/v2/droplets", "").at("droplets").([]any)
	if len(droplets) != 4 {
		t.Fatalf("%d droplets", len(droplets))
	}
	for _, d := range append(droplets, ask(t, s.API(), "GET", "/v2/droplets/101", "").at("droplet")) {
		if err := doc.check(d, "droplet"); err != nil {
			t.Error(err)
		}
	}
}

// TestVendorCheckFindsFaults checks that conforms detects each of these wrong answers.
func TestVendorCheckFindsFaults(t *testing.T) {
	testutil.Slow(t)
	doc := loadVendor(t)
	s := newCloud(t, dotest.Options{})
	const item = "/v2/reserved_ips/{reserved_ip}"
	good := ask(t, s.API(), "GET", "/v2/reserved_ips/203.0.113.10", "")
	check := func(a answer) error { return conforms(doc, "GET", item, a, "reserved_ip:"+addressKeys) }
	if err := check(good); err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(address map[string]any, a *answer){
		"empty object":       func(_ map[string]any, a *answer) { a.body = map[string]any{} },
		"locked is a word":   func(m map[string]any, _ *answer) { m["locked"] = "no" },
		"no locked":          func(m map[string]any, _ *answer) { delete(m, "locked") },
		"no droplet key":     func(m map[string]any, _ *answer) { delete(m, "droplet") },
		"droplet is garbage": func(m map[string]any, _ *answer) { m["droplet"] = map[string]any{"id": "lb1"} },
		"droplet is a list":  func(m map[string]any, _ *answer) { m["droplet"] = []any{} },
		"droplet's size":     func(m map[string]any, _ *answer) { delete(m["droplet"].(map[string]any), "size") },
		"malformed ip":       func(m map[string]any, _ *answer) { m["ip"] = "203.0.113" },
		"malformed uuid":     func(m map[string]any, _ *answer) { m["project_id"] = "1" },
		"region is a slug":   func(m map[string]any, _ *answer) { m["region"] = "nyc3" },
		"region's sizes":     func(m map[string]any, _ *answer) { delete(m["region"].(map[string]any), "sizes") },
		"no rate limit":      func(_ map[string]any, a *answer) { a.header.Del("ratelimit-reset") },
		"not JSON":           func(_ map[string]any, a *answer) { a.header.Set("content-type", "text/html") },
		"error without id":   func(_ map[string]any, a *answer) { a.status, a.body = 404, map[string]any{"message": "no"} },
	} {
		bad := good
		bad.header = good.header.Clone()
		bad.body = nil
		if err := json.Unmarshal([]byte(good.text), &bad.body); err != nil {
			t.Fatal(err)
		}
		spoil(bad.body["reserved_ip"].(map[string]any), &bad)
		if check(bad) == nil {
			t.Errorf("%s: not noticed", name)
		}
	}
}
