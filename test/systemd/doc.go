// Package systemd tests whether buoy works as operators install and run it: from the package, with `buoy setup` or by hand, as a
// service. Each machine is a Debian 13 that a real systemd boots in separate namespaces. The test process provides the network,
// the cloud's API and metadata service, and the backend. The machines end with that process, even if it is killed.
//
//	make -C test machines ONLY=TestBridge  # as root; ONLY is a regular expression
//	make -C test machines SET=histories
//
// The beginning of a test's name says which set it is in:
//
//	histories   TestHistory…, TestLosses…, TestDrill…
//	migration   TestMigration…
//	recipes     TestRecipes…, TestLetsEncrypt…
//	containers  TestContainers…
//	systemd     all others
//	gate        TestGate…, which are in systemd too
//
// TestFigures… are in no set: test/measure runs them. To add a test, copy TestSetupOnDigitalOcean. machine_test.go has the helpers
// that run commands.
package systemd
