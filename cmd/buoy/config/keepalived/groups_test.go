package keepalived

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// formatThreeInstances returns the instances A, B and C. B has the given settings.
func formatThreeInstances(settings string) (text string) {
	for i, name := range []string{"A", "B", "C"} {
		own := map[string]string{"B": settings}[name]
		const format = "vrrp_instance %s {\ninterface eth0\n%s\nvirtual_ipaddress { 10.0.0.%d }\n}\n"
		text += fmt.Sprintf(format, name, own, i+1)
	}
	return text
}

const tracksOtherInterface = "track_interface { eth2 }"

// A mistake is the refusal if the instances differ. Otherwise they become one cluster, and the mistake is reported.
func TestMistakesInGroups(t *testing.T) {
	const start, site = "vrrp_sync_group site {\n", "vrrp_sync_group site "
	for _, c := range []struct{ text, want string }{
		{start + "A\nB\n}", ":1: " + site + "has no members: found A (keepalived.conf:2), and no group { }"},
		{start + "}", ":1: " + site + "has no members; write"},
		{start + "group {\n}\n}", ":1: " + site + "has no members: group (keepalived.conf:2) has no name"},
		{start + "group A B\n}", ":1: " + site + "has no members: group (keepalived.conf:2) has no name"},
		{start + "groups { A B }\n}", ":1: " + site + "has no members: found groups (keepalived.conf:2)"},
		{start + "}\ngroup { A B }", ":1: " + site + "has no members"},
		{start + "group { A }\nB\n}", ":3: " + site + "has B outside of group { }"},
		{start + "group B { A }\n}", ":2: " + site + "has B outside of group { }"},
		{start + "group {\nA\nb\n}\n}", ":4: " + site + "lists b, but there is no vrrp_instance"},
		{start + "group { A, B }\n}", ":2: " + site + "lists A,, but there is no vrrp_instance"},
		{start + "group {\nA\nauth_pass hunter2\n}\n}", ":4: " + site + "lists auth_pass, but"},
		{start + "group {\nA\nA\n}\n}", ":4: " + site + "lists A twice"},
		{start + "group { A }\ngroup { C }\n}", ":3: " + site + "has a second group { }"},
		{start + "group { A }\ngruop { B }\n}", ":3: " + site + "has gruop, which is not a setting of a group"},
		{start + "group { A }\nvrrp_instance D {\n}\n}", ":3: " + site + "contains vrrp_instance D"},
		{start + "group { A }\n}\n" + start + "group { B }\n}", ":4: " + site + "is defined twice"},
		{
			"vrrp_sync_group first {\ngroup { A C }\n}\n" + start + "group { A B }\n}",
			":5: " + site + "lists A, which is in the group first already",
		},
		{"vrrp_sync_groups site {\ngroup { A B }\n}", ":1: vrrp_sync_groups is unknown, but has a group { }"},
		{"global_defs {\n" + start + "group { A B }\n}\n}", ":2: " + site + "is inside of global_defs"},
	} {
		want := "keepalived.conf" + c.want
		_, err := Convert(writeConf(t, c.text+"\n"+formatThreeInstances(tracksOtherInterface)), Options{Host: "lb1"})
		_, hasLine := errors.AsType[*vrrpconf.Error](err)
		if !hasLine || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "--instance") {
			t.Errorf("%q: %v; want %s", c.text, err, want)
		}
		r, sameErr := Convert(writeConf(t, c.text+"\n"+formatThreeInstances("")), Options{Host: "lb1"})
		if sameErr != nil {
			t.Errorf("%q with equal instances: %v", c.text, sameErr)
			continue
		}
		valid(t, r.YAML)
		for _, shown := range []string{r.YAML, fmt.Sprint(r.Missing), fmt.Sprint(r.Remarks), fmt.Sprint(err)} {
			if !strings.Contains(shown, want) || strings.Contains(shown, "hunter2") {
				t.Errorf("%q: want %s in:\n%s", c.text, want, shown)
			}
		}
	}
}

func TestRefusedGroups(t *testing.T) {
	const start = "vrrp_sync_group site {\n"
	for _, c := range []struct{ text, instance, want string }{
		{start + "group { A B }\n", "", ":1: vrrp_sync_group: found { without its }"},
		{start + "group { A B\n", "", ":2: group: found { without its }"},
		{start + "group\nA\nB\n}", "", ":2: group: found no {"},
		{
			start + "A\nB\n}\n}", "",
			":5: found } without its {, after the end of the vrrp_sync_group that begins in line 1",
		},
		{"vrrp_sync_group {\ngroup { A C }\n}", "", ":1: vrrp_sync_group: found no name"},
		{start + "A\nB\n}", "site", ":1: vrrp_sync_group site has no members"},
		{start + "group { A }\n}", "", "vrrp_sync_group site (keepalived.conf:1) has only one member"},
	} {
		path := writeConf(t, c.text+"\n"+formatThreeInstances(tracksOtherInterface))
		_, err := Convert(path, Options{Host: "lb1", Instance: c.instance})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v; want %s", c.text, err, c.want)
		}
	}
}

func TestGroupWithoutMistakes(t *testing.T) {
	r, err := Convert(writeConf(t, `track_group T {
		group { A }
	}
	vrrp_sync_group site {
		group { A
			B C
		}
		global_tracking
		sync_group_tracking_weight
		notify_priority_changes
		track_interface { eth3 }
	}
	`+formatThreeInstances(tracksOtherInterface)), Options{Host: "lb1"})
	if err != nil || len(r.Missing) != 1 || !strings.Contains(r.Missing[0], "track_group T has no counterpart") {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestGroupThatContainsAllInstances(t *testing.T) {
	text := "vrrp_sync_group site {\ngroup { A B }\n" + formatThreeInstances("") + "}\n"
	_, err := Convert(writeConf(t, text), Options{Host: "lb1"})
	const want = "keepalived.conf:3: vrrp_sync_group site contains vrrp_instance A"
	if !errors.Is(err, ErrNoInstance) || !strings.Contains(err.Error(), want) {
		t.Errorf("%v; want %s", err, want)
	}
}

func TestGroupOfAScriptIsNoSyncGroup(t *testing.T) {
	text := "vrrp_script c {\nscript /bin/true\ngroup nogroup\n}\n" + formatThreeInstances("")
	r, err := Convert(writeConf(t, text), Options{Host: "lb1"})
	if err != nil || strings.Contains(r.YAML, "vrrp_sync_group") {
		t.Errorf("%+v, %v", r, err)
	}
}
