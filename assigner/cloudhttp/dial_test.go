package cloudhttp

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/assigner/clouds"
)

// zones is an API whose name has several addresses, and its nameserver.
type zones struct {
	mu             sync.Mutex
	addresses      []string
	dead, hanging  map[string]bool // A dead address drops all packets. A hanging one still accepts connections.
	nameserverDead bool
	dialed, posts  []string // at which addresses
}

func (z *zones) change(edit func()) {
	z.mu.Lock()
	defer z.mu.Unlock()
	edit()
}

func (z *zones) lookup(ctx context.Context, _, _ string) (ips []netip.Addr, err error) {
	isDead := false
	z.change(func() {
		isDead = z.nameserverDead
		for _, address := range z.addresses {
			ips = append(ips, netip.MustParseAddr(address))
		}
	})
	if isDead {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return ips, nil
}

func (z *zones) dial(ctx context.Context, _, hostPort string) (net.Conn, error) {
	address, _, _ := net.SplitHostPort(hostPort)
	isDead := false
	z.change(func() { isDead, z.dialed = z.dead[address], append(z.dialed, address) })
	if isDead {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	ours, theirs := net.Pipe()
	go z.serve(theirs, address)
	return ours, nil
}

// serve answers the requests of one connection, which have no body.
func (z *zones) serve(conn net.Conn, address string) {
	for request := make([]byte, 4096); ; {
		if _, err := conn.Read(request); err != nil {
			return
		}
		answers := false
		z.change(func() {
			answers = !z.dead[address] && !z.hanging[address]
			if strings.HasPrefix(string(request), "POST") {
				z.posts = append(z.posts, address)
			}
		})
		if answers {
			io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	}
}

// inZones runs a test on fake time, with an API at these addresses.
func inZones(t *testing.T, addresses []string, test func(*testing.T, *zones, *Cloud)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		z := &zones{addresses: addresses, dead: map[string]bool{}, hanging: map[string]bool{}}
		c, err := New(Options{Dial: z.dial, Lookup: z.lookup}, clouds.Cloud{APIURL: "http://api.example/", MetadataURL: "http://metadata/", ReadsPerSecond: 1})
		if err != nil {
			t.Fatal(err)
		}
		c.Transport.Proxy = nil
		defer time.Sleep(dialTimeout) // A dial outlives its request.
		defer c.Close()
		test(t, z, c)
	})
}

func send(ctx context.Context, c *Cloud, method string) error {
	req, err := http.NewRequestWithContext(ctx, method, c.API.String(), nil)
	if err != nil {
		return err
	}
	resp, err := c.Client.Do(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// claim does what the Claimer does for a move, and returns how long that took.
func claim(t *testing.T, c *Cloud, afterLoss bool) time.Duration {
	t.Helper()
	began := time.Now()
	c.CheckConnections(t.Context(), afterLoss)
	_, err := c.WriteClaim(t.Context(), netip.Addr{}, "1", func() error { return nil }, func(ctx context.Context) (string, error) {
		return "", send(ctx, c, http.MethodPost)
	})
	if err != nil {
		t.Fatal(err)
	}
	return time.Since(began)
}

func TestDeadAddressCostsAClaimLittle(t *testing.T) {
	const a, b, c = "10.0.1.7", "10.0.2.7", "10.0.3.7"
	for name, tc := range map[string]struct {
		addresses, dead []string
		afterLoss       bool
		change          func(*zones)
		wantAt          string
		wantTook        time.Duration
	}{
		"all live":                     {addresses: []string{a, b}, wantAt: a},
		"the other is dead":            {addresses: []string{a, b}, dead: []string{b}, afterLoss: true, wantAt: a},
		"the kept one is dead":         {addresses: []string{a, b}, dead: []string{a}, wantAt: b, wantTook: raceDelay},
		"it is lost with a member":     {addresses: []string{a, b}, dead: []string{a}, afterLoss: true, wantAt: b, wantTook: raceDelay},
		"two of three are dead":        {addresses: []string{a, b, c}, dead: []string{a, b}, afterLoss: true, wantAt: c, wantTook: 2 * raceDelay},
		"the name has another address": {addresses: []string{a}, dead: []string{a}, change: func(z *zones) { z.addresses = []string{b} }, wantAt: b, wantTook: raceDelay},
		"the nameserver is lost too": {
			addresses: []string{a, b}, dead: []string{a}, afterLoss: true, change: func(z *zones) { z.nameserverDead = true }, wantAt: b, wantTook: 2 * raceDelay,
		},
		"IPv6 is dead": {
			addresses: []string{"2001:db8::1", "2001:db8::2", a}, dead: []string{"2001:db8::1", "2001:db8::2"}, afterLoss: true, wantAt: a, wantTook: raceDelay,
		},
	} {
		t.Run(name, func(t *testing.T) {
			inZones(t, tc.addresses, func(t *testing.T, z *zones, cloud *Cloud) {
				if err := send(t.Context(), cloud, http.MethodGet); err != nil {
					t.Fatal(err)
				}
				z.change(func() {
					for _, address := range tc.dead {
						z.dead[address] = true
					}
					if tc.change != nil {
						tc.change(z)
					}
				})
				if took := claim(t, cloud, tc.afterLoss); took != tc.wantTook || !slices.Equal(z.posts, []string{tc.wantAt}) {
					t.Errorf("the claim took %v, and was written to %v; want %v, and one write to %s", took, z.posts, tc.wantTook, tc.wantAt)
				}
			})
		})
	}
}

func TestAddressThatHasFailedIsTriedLast(t *testing.T) {
	const a, b = "10.0.1.7", "10.0.2.7"
	inZones(t, []string{a, b}, func(t *testing.T, z *zones, cloud *Cloud) {
		z.dead[a] = true
		claim(t, cloud, true)
		if took := claim(t, cloud, true); took != 0 || !slices.Equal(z.dialed, []string{a, b, b}) {
			t.Errorf("the second claim took %v; connections to %v", took, z.dialed)
		}
		z.change(func() { z.dead[a], z.dead[b] = false, true })
		if took := claim(t, cloud, true); took != raceDelay {
			t.Errorf("with the first address back, the claim took %v", took)
		}
	})
	inZones(t, []string{a, b}, func(t *testing.T, z *zones, cloud *Cloud) {
		z.hanging[a] = true
		if err := send(t.Context(), cloud, http.MethodGet); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an address that hangs: %v", err)
		}
		if err := send(t.Context(), cloud, http.MethodGet); err != nil {
			t.Errorf("the next read: %v", err)
		}
	})
}

func TestAllAddressesDead(t *testing.T) {
	inZones(t, []string{"10.0.1.7", "10.0.2.7"}, func(t *testing.T, z *zones, cloud *Cloud) {
		z.dead["10.0.1.7"], z.dead["10.0.2.7"] = true, true
		began := time.Now()
		if _, isConnectError := errors.AsType[*ConnectError](send(t.Context(), cloud, http.MethodGet)); !isConnectError {
			t.Error("the error does not say that there is no connection")
		}
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("the read has waited %v for a connection", took)
		}
	})
}

// TestAddressThatHasFailedWithoutANameserver: the only known address is tried again after some time.
func TestAddressThatHasFailedWithoutANameserver(t *testing.T) {
	const a = "10.0.1.7"
	inZones(t, []string{a}, func(t *testing.T, z *zones, cloud *Cloud) {
		claim(t, cloud, false)
		z.change(func() { z.dead[a], z.nameserverDead = true, true })
		cloud.CheckConnections(t.Context(), false)
		z.change(func() { z.dead[a] = false })
		time.Sleep(failureMemory)
		if err := send(t.Context(), cloud, http.MethodGet); err != nil {
			t.Error(err)
		}
	})
}

// TestSlowDialsKeepToTheTicket: however slowly three addresses connect, a claim is written once at most, and never after
// its ticket has ended.
func TestSlowDialsKeepToTheTicket(t *testing.T) {
	const lifetime = 750 * time.Millisecond
	addresses := []string{"10.0.1.7", "10.0.2.7", "10.0.3.7"}
	delays := []time.Duration{0, 200, 349, 400, 551, 749, 751, 5000}
	for n := range len(delays) * len(delays) * len(delays) {
		inZones(t, addresses, func(t *testing.T, z *zones, cloud *Cloud) {
			delayOf, first := map[string]time.Duration{}, time.Hour
			for i, address := range addresses {
				delayOf[address+":80"] = delays[n>>(3*i)%len(delays)] * time.Millisecond
				first = min(first, time.Duration(i)*raceDelay+delayOf[address+":80"])
			}
			cloud.Transport.dialer.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				select {
				case <-time.After(delayOf[address]):
					return z.dial(ctx, network, address)
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
			began := time.Now()
			check := func() error {
				if time.Since(began) >= lifetime {
					return errors.New("the ticket has ended")
				}
				return nil
			}
			_, err := cloud.WriteClaim(t.Context(), netip.Addr{}, "1", check, func(ctx context.Context) (string, error) {
				return "", send(ctx, cloud, http.MethodPost)
			})
			time.Sleep(dialTimeout)
			z.change(func() {
				if inTime := first < lifetime; len(z.posts) > 1 || (len(z.posts) == 1) != inTime || (err == nil) != inTime {
					t.Errorf("%v: written to %v: %v", delayOf, z.posts, err)
				}
			})
		})
	}
}
