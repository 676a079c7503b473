package examples

import (
	"os"
	"testing"
)

// TestMain runs the tests in the folder that they check, so that their paths read like those in its files.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../examples"); err != nil {
		panic(err)
	}
	m.Run()
}
