// Package command moves addresses with the operator's own program. It works with any cloud, and with assign-ip
// scripts written for keepalived.
//
// {ip} and {instance} in the arguments of the claim program are replaced. Exit status 0 means that the cloud has
// accepted the claim. 75 (EX_TEMPFAIL in sysexits.h) means that no other node would succeed now either, for example
// because of an API outage or a rate limit. Any other status means that this node cannot claim, and another may. The
// output is logged after a failure. The optional holder program prints the instance that holds the address, or
// nothing if there is none. Without that program the address is "unverified": buoy never learns where it is.
//
// A program runs in its own process group. The group gets SIGTERM after the timeout, or when the right to claim has
// ended, and SIGKILL two seconds later. When the program exits, the rest of its group is killed.
//
// When buoy runs as root it refuses a program that another user could replace ([ProgramError]).
//
// The right to write is checked only before the program starts. A request that the program has sent cannot be
// stopped.
package command
