// Package vrrpconf reads a keepalived.conf, for `buoy convert`, `buoy setup` and the daemon.
//
// source.go, variables.go and include.go return the lines that keepalived's own parser sees: without comments, with the
// @host lines of one host, and with variables, ~SEQ and includes expanded. statement.go makes a tree of statements and
// blocks. addresses.go finds the addresses that keepalived moves, and command.go reads the command lines of its programs.
//
// No error repeats a secret, such as auth_pass.
package vrrpconf
