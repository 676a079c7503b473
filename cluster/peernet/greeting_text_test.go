package peernet

import (
	"strings"
	"testing"
)

func TestRefusalStaysText(t *testing.T) {
	if got, err := readGreeting(strings.NewReader(greetingRefused + "no\x1b[2J\r\n")); got != "no [2J " || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
