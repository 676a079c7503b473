// Package haproxycfg finds the HAProxy of this machine, reads its haproxy.cfg and adds the lines that buoy needs.
//
// The file belongs to the operator. So the package only adds lines; the only ones that it replaces or removes are its own
// `expect-proxy` lines. It treats the file as text: words are read as HAProxy reads them, and all other bytes stay. If it
// is not sure where a line belongs, or if a tool writes the file, [Plan.Why] says so, and the operator adds the lines.
//
// [Find] and the two proposals only read, and need root only where the file does. [Running.Apply] changes the file and
// reloads HAProxy. If HAProxy then does not serve as before, the old file comes back.
package haproxycfg
