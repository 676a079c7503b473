// Package cloudhttp has the common code of the providers that reach their cloud by HTTP.
//
// [Cloud] holds the configuration and the client. [Transport] sends a read within a rate limit and a
// timeout, and a write only while the caller has the right to write (permit.go). It races the addresses of the API
// (dial.go), and keeps its connections, which each self-test renews (connections.go).
// [TokenFile] supplies oauth2 with the API token, and reads it again when its file changes. [Metadata]
// queries the cloud about this machine. The package knows the API of no particular cloud.
package cloudhttp
