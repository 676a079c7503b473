// Command buoy keeps a floating IP on a healthy load balancer.
//
// There is one file for each command, and exit.go has the exit codes. Most commands send a request to the daemon's unix
// socket. A command that does the work itself has a package of the same name, except that `buoy run` is in daemon and
// `buoy convert` in config/keepalived. Package config reads buoy.yaml, wiring creates the parts that buoy.yaml names, and
// output has the wording, colours and tables.
package main
