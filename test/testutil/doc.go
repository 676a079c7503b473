// Package testutil contains helpers for the tests of several packages: saying when a test runs, waiting for a condition, reserving
// a port, building buoy, and starting HAProxy. A test binary that imports it leaves no process behind, however it ends.
package testutil
