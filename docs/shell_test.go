package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// typists are the tests that type a block of language sh, or what it stands for; by the page and
// the block's first line.
var typists = map[string]string{
	"README.md: make demo":                 "test/demo_test.go",
	"command.md: #!/bin/sh":                "assigner/command/keepalived_test.go",
	"command.md: buoy assign 203.0.113.10": "cmd/buoy/testdata/full/assign.txtar",
	"containers.md: ":                      "test/systemd/containers_test.go",
	"day-two.md: ":                         "test/systemd/day_two_test.go",
	"from-keepalived.md: # on lb":          "test/systemd/migration_test.go",
	"https.md: s":                          "test/systemd/letsencrypt_test.go",
	"by-hand.md: for n in":                 "test/systemd/service_test.go",
	"by-hand.md: make deb":                 "test/systemd/service_test.go",
	"by-hand.md: sha256sum":                "test/systemd/package_test.go",
	"by-hand.md: tar -xzf buoy_":           "test/systemd/package_test.go",
	"upgrading.md: apt install":            "test/systemd/package_test.go",
	"probe.md: mkdir /srv/who":             "cmd/buoy/testdata/e2e/probe.txtar",
	"probe.md: export DO_TOKEN":            "cmd/buoy/testdata/e2e/probe.txtar",
	"probe.md: export HCLOUD_TOKEN":        "cmd/buoy/testdata/e2e/probe.txtar",
}

var shellBlock = regexp.MustCompile("(?m)^ *```sh\n *(.*)$")

// TestEveryCommandIsTyped: console blocks are typed here, and each block of language sh elsewhere.
func TestEveryCommandIsTyped(t *testing.T) {
	found := map[string]bool{}
	for _, path := range pages(t) {
		for _, block := range shellBlock.FindAllStringSubmatch(read(t, path), -1) {
			block := filepath.Base(path) + ": " + block[1]
			known := ""
			for begin := range typists {
				if strings.HasPrefix(block, begin) {
					known = begin
				}
			}
			if known == "" {
				t.Errorf("%s…: make it a block of language console, which is typed here, or have a test type it and add that to the list", block)
			}
			found[known] = true
		}
	}
	for begin, test := range typists {
		if _, err := os.Stat(filepath.Join("..", test)); err != nil {
			t.Error(err)
		}
		if !found[begin] {
			t.Errorf("no page has the block %s", begin)
		}
	}
}
