// Package walk tries all rules together. It has only tests.
//
// A site is some machines on which the real cluster.Node runs with raft, the Claimer and the Watcher. HAProxy, the bridge, the
// networks and the cloud are simulated, and time is that of a synctest bubble. The site knows the truth, so a test can ask what
// clients get, whatever buoy believes.
//
//	TestHistories, TestSimHistories what has once gone wrong, and the nearest cases that have not
//	TestGallery                     what people read in the most common situations: testdata/gallery, which -update rewrites
//	TestSimAllRules                 random faults and commands that are left to stand: are clients served?
//	TestSimRecoveries               `buoy recover`, and the return of the lost members: does only one side write?
//	TestSimFalseEvidence            evidence that follows the address while clients are served: does the address stay?
//	TestSimBesideThePreviousRelease the histories and the walk with members of the previous release
//
// BUOY_SEED is the first seed of a walk, and BUOY_SIM the number of seeds. raft draws its own timers, so it may take several
// runs of a seed to repeat a failure. BUOY_TEST_LOG=debug shows the daemons' logs.
package walk
