// Package config reads buoy.yaml. It returns typed values, or all errors of the file at once. Each error has the file,
// the line and the key, the text that was found and what is allowed.
//
// It validates only the YAML, and opens no other file and no connection. So configuration management can run `buoy check`
// before the secret, the token or HAProxy exist. `buoy run` and `buoy doctor` check the files and hosts themselves.
//
// It reads the document key by key from the syntax tree instead of decoding it into structs: only the tree has the
// position of a wrong value, and shows whether a key was given. document.go reads the file, section.go a mapping,
// values.go a value or a list, and command.go a command. keys.go finds unknown and missing keys, after all keys are read.
// config.go defines the result. file.go reads the top-level keys, and check.go, provider.go, hooks.go, request.go and
// restart.go read their sections.
//
// share.go selects what a new machine gets from a member, and compose.go makes that machine's file. For this, tree.go
// writes YAML. When you add a key, decide in share.go whether it is for one machine only, whether a witness gets it, and
// whether it names a file. edit.go and source.go change single values of an existing file and keep its layout.
//
// A key without a value (`id:`) counts as absent. Anchors, aliases, merge keys and tags are not allowed.
//
// # Limits and defaults
//
// With a heartbeat timeout below 150 ms, a busy machine loses leaders without a reason. A lease below 0.4 of that timeout
// expires after two late heartbeats. A lease above 0.5 of it may still be valid when the other members elect a successor.
//
// The haproxy check has the shortest interval that causes no false alarms under full load. The process check learns of an
// exit at once, so its interval only matters for the process's return, and one failure is enough. The http and tcp checks
// need two results in a row, which take a second. A command costs a fork, and has keepalived's rise and fall.
package config
