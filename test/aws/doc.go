// Package aws tests whether buoy's requests, signatures and IAM actions are accepted by AWS emulators that others wrote: moto for
// EC2, and Amazon's ec2-metadata-mock. It runs three daemons with HAProxy, in a network namespace that has only a loopback
// interface. A proxy in front of moto records the requests, so no count relies on buoy's own reports.
//
//	make -C test aws ARGS=-test.run=TestDoctorNamesAWrongSecret  # installs both emulators
//
// To add a test, copy one from aws_test.go. The recipe in examples/aws-private is tested here too, with the real AWS CLI;
// corrected_moto.py fixes moto's handling of private addresses and routes.
//
// The emulators have no latency, and a move does not change an instance's own public address: use assigner/awstest for such
// faults. moto cannot restrict an EC2 permission to named resources, so the roles apply to all resources.
package aws
