// Package view defines what people, scripts and alerts see of a cluster. A Status is the JSON of `buoy status --json`. A
// Finding says what is wrong, and what to do about it. The package also has the texts that describe both.
//
// The package knows neither raft nor the network. Package cluster fills in the Status, and the part of buoy that notices
// a fault creates the Finding.
package view
