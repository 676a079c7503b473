// Package docs tests the manual in the folder docs. The tests type what the pages have you type, and
// compare what comes of it with what they show, so that none can go stale.
//
// A block of language console holds what is typed and what that prints:
//
//	```console
//	$ buoy leader
//	lb1
//	lb2$ buoy transfer
//	[…]
//	```
//
// "$ " is the prompt of lb1, "lb2$ " that of another node; a line […] stands for any number of
// lines. Each page has three nodes of its own, which are one cluster led by lb1 unless the page
// types buoy init. They are those of the quick start, played by package sandbox; names in
// site_test.go says what is called how there. What readers need not see is typed in a comment, and
// has to succeed:
//
//	<!-- console
//	$ systemctl start haproxy
//	-->
//
// Of an output everything counts but times, durations, Raft's terms and the width of columns. A
// command that only looks is repeated until it shows what the page does. After a change,
//
//	BUOY_TESTS=gate go test ./test/docs -run TestE2EConsole -update
//
// writes what is printed now into the pages: read the diff.
//
// A block of language text is copied from machines that `buoy setup` has installed, for faults that a sandbox cannot have.
//
// A block of language sh is for machines that are not at hand here. The tests in test/systemd and the
// scripts in cmd/buoy/testdata type those.
package docs
