// Package test contains the end-to-end tests. They ask whether the built program moves the address when real daemons and
// HAProxies fail. Package sandbox starts those processes and a fake cloud; TestE2ELayer2 uses network namespaces instead of a
// cloud.
//
// The tests do not rely on buoy's own status. They read the holder from the fake cloud, and match every write with a ticket in
// the daemons' logs.
//
//	go test ./test -run TestEndToEnd                   # part of make test
//	BUOY_TESTS=gate go test ./test -run TestE2EFaults  # make -C test e2e runs all TestE2E…
//
// To add a test, copy TestE2EKilledDaemon. story_test.go defines the steps.
package test
