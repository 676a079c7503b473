package peernet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
)

// CheckAccepted connects to the member at address, and returns an error unless the member accepts id as part of its cluster.
func CheckAccepted(ctx context.Context, id *Identity, address string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := (&Port{identity: id}).connectAndGreet(ctx, protoAPI, address, "")
	if err != nil {
		return err
	}
	return c.Conn.Close()
}

// Identify returns the node name and the cluster name in the certificate of the node at address (host:port). Both are "" if
// the certificate is the operator's own. Identify needs no secret, and so cannot prove that the names are true. An error
// means that no buoy answers there.
func Identify(ctx context.Context, address string) (node, cluster string, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	errIdentified := errors.New("handshake stopped after the server's certificate was read")
	d := tls.Dialer{NetDialer: newDialer(), Config: &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protoAPI}, InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if cs.NegotiatedProtocol != protoAPI {
				return fmt.Errorf("%s does not run buoy", address)
			}
			id := commonName(cs)
			for _, name := range cs.PeerCertificates[0].DNSNames {
				if rest, ours := strings.CutPrefix(name, id+"."); ours {
					node, cluster = id[:max(strings.LastIndex(id, "-"), 0)], strings.TrimSuffix(rest, ".buoy")
				}
			}
			return errIdentified
		},
	}}
	conn, err := d.DialContext(ctx, "tcp", address)
	if err == nil { // not reached: VerifyConnection always fails
		_ = conn.Close()
	}
	if errors.Is(err, errIdentified) {
		err = nil
	}
	return node, cluster, err
}
