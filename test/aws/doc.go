// Package aws runs three daemons and HAProxies against emulators of AWS that others wrote: moto for the EC2 API, and Amazon's
// ec2-metadata-mock for the metadata service. `make aws` installs both, and runs the tests in a network namespace that has
// only the loopback interface.
//
// moto checks each request's signature, and whether the role may use the action. A proxy in front of moto records what the
// daemons request, so no count depends on what buoy says about itself.
//
// The emulators prove the form of the requests, the signatures and the names of the rights. They have no delay, and a move
// changes no machine's own public address: the fake in assigner/awstest has such faults. moto cannot limit a right in EC2 to
// named resources, so the roles here have their rights for all resources.
//
// The recipe in examples/aws-private runs here too, with the real AWS CLI. corrected_moto.py corrects what moto gets wrong
// about private addresses and routes.
package aws
