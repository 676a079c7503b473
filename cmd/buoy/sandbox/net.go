package sandbox

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
)

const (
	lockPort = 7399 // A listener on this port reserves the network for one Cluster.

	// The last bytes of the addresses. The nodes have 1 to 9.
	anchorHost     = 10  // A node's anchor address ends in this plus the node's number.
	floatingIPHost = 100 // the floating IP's stand-in
	strangerHost   = 199 // a machine outside the cluster, where nothing listens
	cloudHost      = 200 // the cloud and the servers
)

// subnet is a loopback /24 that no other Cluster uses, and the ports that are the same on each of its addresses. A
// process that is restarted therefore finds its ports free.
type subnet struct {
	prefix string // "127.x.y."
	lock   net.Listener

	memberPort, publicPort, webPort int
}

// newSubnet returns a free network. It prefers the usual ports, and always stays below the ephemeral ports
// (net.ipv4.ip_local_port_range), which an outgoing connection could take during a restart.
func newSubnet(ctx context.Context) (*subnet, error) {
	var failures error
	offset := 0
	for range 20 {
		n := &subnet{
			prefix:     fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250)),
			memberPort: 7400 + offset, publicPort: 7401 + offset, webPort: 8080 + offset,
		}
		err := n.reserve(ctx)
		if err == nil {
			return n, nil
		}
		failures = errors.Join(failures, err)
		offset = 12000 + rand.IntN(10000)
	}
	return nil, fmt.Errorf("reserve a loopback network: %w", failures)
}

// reserve locks the network, and returns an error if one of its ports is taken. Trying one address is enough: only a
// listener on 0.0.0.0 is likely to be in the way, and it occupies the port on all addresses.
func (n *subnet) reserve(ctx context.Context) (err error) {
	n.lock, err = listenTCP(ctx, n.formatAddress(cloudHost, lockPort))
	if err != nil {
		return err
	}
	for _, port := range []int{n.memberPort, n.publicPort, n.webPort} {
		l, err := listenTCP(ctx, n.formatAddress(cloudHost, port))
		if err != nil {
			return errors.Join(err, n.lock.Close())
		}
		l.Close()
	}
	return nil
}

func listenTCP(ctx context.Context, address string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", address)
}

func (n *subnet) formatIP(last int) string { return fmt.Sprintf("%s%d", n.prefix, last) }

func (n *subnet) formatAddress(host, port int) string {
	return fmt.Sprintf("%s%d:%d", n.prefix, host, port)
}

func (n *subnet) close() { n.lock.Close() }
