package examples

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"
)

func readTerraform(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("terraform/main.tf")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestTerraformRefersToWhatExists: every variable, resource and file that is named is there.
func TestTerraformRefersToWhatExists(t *testing.T) {
	text := regexp.MustCompile(`#.*`).ReplaceAllString(readTerraform(t), "")
	references := regexp.MustCompile(`\b(var|digitalocean_\w+)\.(\w+)`).FindAllStringSubmatch(text, -1)
	for _, reference := range references {
		kind, name := reference[1], reference[2]
		declaration := `resource "` + kind + `" "` + name + `"`
		if kind == "var" {
			declaration = `variable "` + name + `"`
		}
		if !strings.Contains(text, "\n"+declaration) {
			t.Errorf("there is no %s", reference[0])
		}
	}
	if len(references) < 10 {
		t.Errorf("%d references, want all", len(references))
	}
	// The user data for which main.tf puts in its own address.
	if userData, err := os.ReadFile("cloud-init.yaml"); err != nil || !bytes.Contains(userData, []byte("floating_ips: [203.0.113.10]")) {
		t.Errorf("cloud-init.yaml has no address to replace: %v", err)
	}
}
