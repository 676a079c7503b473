// Package sandbox runs a small buoy cluster on this machine, to watch it and to break it: the fake cloud of package
// dotest, and for each load balancer a server, a real HAProxy and a real `buoy run` process. It needs neither root nor
// an account, and no packet leaves the loopback interface.
//
// Each node has its own loopback address, 127.x.y.N, for the daemon's member port and HTTP port and for HAProxy's
// frontend. The floating IP exists only in the fake cloud. At Cluster.URL a proxy takes its place: it forwards each
// request to the HAProxy of the node that holds the address according to the cloud.
//
// Close ends everything that a Cluster started. So does the end of the process that made it, even if it is killed:
// children die with their parent (PR_SET_PDEATHSIG).
//
// `buoy demo` and the end-to-end tests share this package.
package sandbox
