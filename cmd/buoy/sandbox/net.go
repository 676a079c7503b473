package sandbox

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
)

const (
	lockPort = 7399 // never served: it reserves the network for one Cluster

	// The last bytes of the addresses. Those of the nodes are 1 to 9.
	anchorHost   = 10  // plus the node's number: its anchor address
	addressHost  = 100 // the floating IP's stand-in
	strangerHost = 199 // a machine outside the cluster, where nothing listens
	cloudHost    = 200 // the cloud and the servers
)

// subnet is a loopback /24 that no other Cluster uses, and the ports that are the same on each of its addresses. A
// process that is restarted therefore finds its ports free.
type subnet struct {
	prefix string // "127.x.y."
	lock   net.Listener

	memberPort, publicPort, webPort int
}

// newSubnet returns a free network. It prefers the usual ports, and always stays below the ephemeral ones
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

// reserve locks the network and checks its ports. Only a listener on 0.0.0.0 is likely to be in the way, and that
// occupies the port on all hosts.
func (n *subnet) reserve(ctx context.Context) (err error) {
	if n.lock, err = listen(ctx, n.address(cloudHost, lockPort)); err != nil {
		return err
	}
	for _, port := range []int{n.memberPort, n.publicPort, n.webPort} {
		l, err := listen(ctx, n.address(cloudHost, port))
		if err != nil {
			return errors.Join(err, n.lock.Close())
		}
		l.Close()
	}
	return nil
}

func listen(ctx context.Context, address string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", address)
}

func (n *subnet) host(last int) string { return fmt.Sprintf("%s%d", n.prefix, last) }

func (n *subnet) address(host, port int) string { return fmt.Sprintf("%s%d:%d", n.prefix, host, port) }

func (n *subnet) close() { n.lock.Close() }
