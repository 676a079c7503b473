// Package keepalived converts a keepalived.conf to a buoy.yaml.
//
// Package vrrpconf parses the file, and choose.go selects the instances to convert. groups.go finds the mistakes in
// groups. program.go reads the programs, and calls.go finds out what they call.
//
// The other files write buoy.yaml section by section, with a comment wherever the meaning differs. A keyword is read in
// one place: the function that writes the setting of buoy that it becomes. To support another keyword, read it in that
// function. The methods whose names begin with "read" mark the statements that they find, and others.go lists all
// unmarked statements, so nothing is dropped silently.
//
// Nobody reads the comments when `buoy setup` converts. So each comment is also a remark in the [Result], unless it is
// written as a note, and a program that is left out without a replacement is a [Loss].
//
// Secrets (auth_pass, tokens on command lines) are never repeated.
package keepalived
