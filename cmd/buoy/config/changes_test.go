package config

import (
	"net/netip"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// providersOf has one configuration for each kind of provider.
var providersOf = map[string]string{
	"digitalocean": `provider: {digitalocean: {}}`,
	"hetzner":      `provider: {hetzner: {}}`,
	"command":      `provider: {command: {claim: [/bin/claim, "{ip}"], holder: [/bin/holder]}}`,
	"layer2":       `provider: {layer2: {interface: eth1}}`,
}

func withProvider(t *testing.T, kind string) *Config {
	t.Helper()
	return mustParse(t, strings.Replace(minimal, providersOf["digitalocean"], providersOf[kind], 1))
}

// fields calls visit with every field of v that is not a struct.
func fields(v reflect.Value, name string, visit func(name string, v reflect.Value)) {
	switch _, addr := v.Interface().(interface{ IsValid() bool }); {
	case v.Kind() == reflect.Pointer:
		if !v.IsNil() {
			fields(v.Elem(), name, visit)
		}
	case v.Kind() == reflect.Struct && !addr:
		for i := range v.NumField() {
			fields(v.Field(i), name+"."+v.Type().Field(i).Name, visit)
		}
	default:
		visit(name, v)
	}
}

// alter changes the value of v.
func alter(t *testing.T, name string, v reflect.Value) {
	t.Helper()
	switch v.Kind() {
	case reflect.String:
		v.SetString(v.String() + "x")
	case reflect.Int, reflect.Int64:
		v.SetInt(v.Int() + 1)
	case reflect.Bool:
		v.SetBool(!v.Bool())
	case reflect.Slice:
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
	case reflect.Map:
		v.Set(reflect.ValueOf(map[netip.Addr]string{netip.MustParseAddr("192.0.2.1"): "eth2"}))
	case reflect.Struct:
		v.Set(reflect.ValueOf(netip.MustParseAddrPort("192.0.2.1:1")))
	default:
		t.Fatalf("%s: this test does not know how to change a %s", name, v.Type())
	}
}

// TestEveryFieldIsLiveOrRefused: a reload would silently ignore a field that Changes does not have.
func TestEveryFieldIsLiveOrRefused(t *testing.T) {
	testutil.SlowWithRace(t)
	texts := []string{minimal + "tls: {cert_file: /cert, key_file: /key, ca_file: /ca}"}
	for _, provider := range providersOf {
		texts = append(texts, strings.Replace(minimal, providersOf["digitalocean"], provider, 1))
	}
	for _, text := range texts {
		var names []string
		fields(reflect.ValueOf(mustParse(t, text)), "Config", func(name string, _ reflect.Value) { names = append(names, name) })
		for _, wanted := range names {
			if wanted == "Config.Warnings" || wanted == "Config.Source" {
				continue // about the file, not a setting
			}
			next := mustParse(t, text)
			fields(reflect.ValueOf(next), "Config", func(name string, v reflect.Value) {
				if name == wanted {
					alter(t, name, v)
				}
			})
			if got := mustParse(t, text).Changes(next); len(got) != 1 {
				t.Errorf("%s is different, and the changes are %v: enter it in settings, and in docs/configuration.md", wanted, got)
			}
		}
	}
}

func TestChangesAreNamed(t *testing.T) {
	old := mustParse(t, minimal)
	next := mustParse(t, strings.NewReplacer("10.114.0.2", "10.114.0.3", "digitalocean", "hetzner").Replace(minimal)+`
priority: 150
checks: [{name: web, tcp: {address: "127.0.0.1:80"}}]
hooks: {on_master: [/bin/true, --password=secret]}
`)
	var got []string
	for _, c := range old.Changes(next) {
		word := "needs a restart"
		if c.Live {
			word = "live"
		}
		got = append(got, c.String()+" ("+word+")")
	}
	want := []string{
		"node.listen: 10.114.0.2:7400 -> 10.114.0.3:7400 (needs a restart)",
		"node.advertise: 10.114.0.2:7400 -> 10.114.0.3:7400 (needs a restart)",
		"priority: 100 -> 150 (live)",
		"checks (live)",
		"hooks.on_master (live)",
		"provider: digitalocean -> hetzner (needs a restart)",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if same := old.Changes(mustParse(t, minimal)); len(same) != 0 {
		t.Errorf("the same file twice: %v", same)
	}
}

// row matches a line of the table in docs/configuration.md: | `key`, `key` | live or restart | remark |.
var row = regexp.MustCompile("(?m)^\\| (`[^|]+`) \\| (live|restart) \\|")

func TestDocumentedTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]string{}
	for _, m := range row.FindAllStringSubmatch(string(page), -1) {
		for key := range strings.SplitSeq(m[1], ", ") {
			documented[strings.Trim(key, "`")] = m[2]
		}
	}
	known := mustParse(t, minimal).listSettings()
	for kind := range providersOf {
		known = append(known, withProvider(t, kind).Provider.listSettings()...)
	}
	// providersOf lacks aws, because no file can set its TokenFile, which TestEveryFieldIsLiveOrRefused would change.
	known = append(known, mustParse(t, strings.Replace(minimal, "digitalocean", "aws", 1)).Provider.listSettings()...)
	for _, s := range known {
		want := "restart"
		if s.live {
			want = "live"
		}
		if documented[s.key] != want {
			t.Errorf("docs/configuration.md has %s as %q, the code says %s", s.key, documented[s.key], want)
		}
		delete(documented, s.key)
	}
	for key := range documented {
		t.Errorf("docs/configuration.md has %s, which the code does not know", key)
	}
}
