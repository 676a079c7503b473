// Package diagnosis turns what a node knows into findings. Its input is [Facts], which only the process that has
// gathered them has. Its output is the [view.Status] within those Facts, which any process can show.
//
// Package cluster fills in the Facts and calls [Facts.Complete], in each step of its loop. Package survey adds what the
// other members and the cloud say, and calls [Facts.Diagnose] again. The package itself does no I/O, and reads no
// clock.
//
// The files are grouped by their prefix:
//
//   - facts*.go define the facts, and add those of each source.
//   - diagnose.go calls each maker of findings, and sorts the result.
//   - findings_*.go make the findings, with one file for each topic.
//   - advice*.go have the remedies that several topics share, and those that are long. advice_outage*.go say
//     why an address has not moved, and what ends the outage.
package diagnosis
