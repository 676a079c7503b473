// Package packaging builds the packages, with the scripts in this folder. The program needs one of their files too.
package packaging

import _ "embed" // the template

// Template is the buoy.yaml that the packages install. `buoy setup` compares a machine's file with it, to find what the
// operator has added.
//
//go:embed buoy.yaml
var Template string
