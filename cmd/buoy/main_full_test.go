//go:build full

package main

import (
	"testing"
)

// TestSlowScripts does the same for commands that wait for seconds, or need other programs.
func TestSlowScripts(t *testing.T) { runScripts(t, "testdata/full") }

// TestE2EScripts does the same for commands that need several daemons and more time.
func TestE2EScripts(t *testing.T) { runScripts(t, "testdata/e2e") }
