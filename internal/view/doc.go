// Package view defines what people, scripts and alerts see of a cluster. A Status is the JSON of `buoy status --json`. A
// Finding says what is wrong, and what to do about it. The package also has the texts that describe both.
//
// The package knows neither raft nor the network. Package cluster fills in the Status, and the part of buoy that notices
// a fault creates the Finding.
//
// A Finding has a code, a subject, a key for its cause, and the parts of its text. Hiding, merging and the history compare the code,
// the subject and the key, so a sentence can be reworded freely. NewSharedFinding words a Finding for a list of members too.
package view
