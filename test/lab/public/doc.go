// Package public has the plays and the tables of `make outside`: faults on the client path, and controls that must move nothing.
//
// Each play has a site of its own, which is a light world of the lab with a public side. So several can run at a time.
package public
