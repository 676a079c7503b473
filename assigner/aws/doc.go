// Package aws moves Elastic IPs between the EC2 instances of one region.
//
// It needs no token. The credentials are those of the instance's role, from version 2 of the metadata service. Requests are
// forms that Amazon's signer signs, because the SDK for EC2 would double the size of the binary.
//
//	DescribeAddresses              who holds an address
//	AssociateAddress               the claim; there is no action to wait for, but reads may lag behind it
//	AssociateAddress with DryRun   the self-test: it proves the right to write, and changes nothing
//
// Three things differ from the other clouds:
//
//   - A move changes the public addresses of both machines. The target's own address is released, and the former holder may have
//     none for a while. Connections to the API then die in silence, so the provider closes them after each claim, and whenever
//     the metadata shows another public address. That change also stands for the answer to a claim that has cut off its own.
//   - A claim displaces any other Elastic IP of the target. So the self-test fails on an instance that has one.
//   - A signature is valid only within 15 minutes of Amazon's time. The provider signs with the time of the last answer, so that
//     a wrong clock on this machine does not matter.
package aws
