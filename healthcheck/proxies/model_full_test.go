//go:build full

package proxies

import (
	"testing"
)

func TestSimModel(t *testing.T) { runWorlds(t, 500) }
