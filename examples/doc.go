// Package examples holds configurations to start from, and embeds the one that setup installs. Its tests are in test/examples.
package examples

import _ "embed"

// Layer2 is the drop-in that gives the daemon the rights for provider layer2.
//
//go:embed buoy.service.d/layer2.conf
var Layer2 string
