// Package view defines what people, scripts and alerts see of a cluster. A [Status] is the JSON of
// `buoy status --json`. A [Finding] says what is wrong, and what to do about it. The package also computes what the
// clients get, and has the texts that describe all of that.
//
// The package knows neither raft nor the network, and makes no findings about the cluster. Package diagnosis does that,
// from facts that a Status lacks. So each method of a Status works on one that has come from another process.
//
// The files are grouped by their prefix:
//
//   - status*.go define the JSON, and answer simple questions about it. diagnosis.go adds what is not sent.
//   - finding*.go define a Finding, its codes and what they mean, and which findings hide others or cause alerts.
//   - clients*.go compute what the clients get, once for all outputs.
//   - words*.go have the texts that the terminal, the page and the alerts share. Times are in the local time zone.
//   - history*.go define the past moves and faults, and merge the members' records.
//
// A Finding has a code, a subject, a key for its cause, and the parts of its text. Hiding, merging and the history
// compare the code, the subject and the key, so a sentence can be reworded freely. NewSharedFinding words a Finding for
// a list of members too.
package view
