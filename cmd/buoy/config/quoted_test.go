package config

import (
	"reflect"
	"regexp"
	"testing"
)

// TestValuesMayBeQuoted: templates put every value in quotes.
func TestValuesMayBeQuoted(t *testing.T) {
	const text = `cluster: web
node: {id: lb1, listen: 10.114.0.2}
floating_ips: [203.0.113.10]
provider: {digitalocean: {droplet_id: <1001>, verify_interval: <45s>}}
priority: <105>
preempt: <False>
spread: <true>
ports: [<80>, <443>]
checks:
  - {name: app, http: {url: "http://127.0.0.1/", status: [<204>]}, weight: <-5>, fall: <3>, reverse: <TRUE>}
`
	value := regexp.MustCompile(`<(.*?)>`)
	want, err := Parse("buoy.yaml", []byte(value.ReplaceAllString(text, "$1")))
	if err != nil {
		t.Fatal(err)
	}
	for _, quoted := range []string{`"$1"`, `'$1'`} {
		got, err := Parse("buoy.yaml", []byte(value.ReplaceAllString(text, quoted)))
		if err != nil {
			t.Fatal(err)
		}
		got.Source = want.Source
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n%+v, want\n%+v", quoted, got, want)
		}
	}
}
