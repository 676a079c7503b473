// Package haproxycfg finds the HAProxy of this machine, reads its haproxy.cfg and adds the lines that buoy needs.
//
// The file belongs to the operator, so the package only adds lines. It replaces or removes only its own `expect-proxy`
// lines. It treats the file as text: words are read as HAProxy reads them, and all other bytes stay. If it is not sure where
// a line belongs, or if a tool writes the file, [Plan.ManualReason] says so, and the operator adds the lines.
//
// [Find], [Running.Propose] and [Running.ProposeBridge] only read, and need root only if the file does. [Running.Apply]
// changes the file and reloads HAProxy. If HAProxy then does not serve as before, Apply restores the old file.
//
// The files may have 32 MiB. Parsing keeps only binds, stats sockets, certificates, host names and a few facts about
// each frontend. A question about rules or backends searches the text. The daemon and the bridge use a [Cache], which
// drops that text.
package haproxycfg
