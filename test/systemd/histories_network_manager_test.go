//go:build machines

package systemd

import (
	"testing"
	"time"
)

// The script image gives NetworkManager to the tests whose names begin with TestHistoryNetworkManager.

// manageWithNetworkManager lets NetworkManager configure eth2 of lb1 as it was, with these settings for IPv6.
func (s *switchedScene) manageWithNetworkManager(ipv6 string) {
	// The machine has no udev, for which NetworkManager waits unless /sys is read-only.
	s.lb1.run(`systemctl stop buoy; mount -o remount,bind,ro /sys
		printf '[keyfile]\nunmanaged-devices=except:interface-name:eth2\n' >/etc/NetworkManager/conf.d/eth2.conf
		systemctl restart NetworkManager
		nmcli connection add con-name clients type ethernet ifname eth2 ipv4.method manual \
			ipv4.addresses 192.168.7.2/24 ipv4.gateway 192.168.7.1 ` + ipv6 + `
		nmcli connection up clients
		systemctl start buoy`)
	s.awaitGreen()
	s.lb1.run("buoy transfer lb1; buoy drain lb2")
	s.awaitServedBy("lb1")
}

// wantConfigured fails the test unless NetworkManager has given lb1 its own address and its route.
func (s *switchedScene) wantConfigured() {
	s.t.Helper()
	s.lb1.run(`nmcli device; ip address show dev eth2; ip route
		nmcli --get-values GENERAL.CONNECTION device show eth2 | grep -x clients
		ip address show dev eth2 | grep 192.168.7.2/24; ip route | grep 'default via 192.168.7.1'`)
}

// playNetworkManager takes the holder's carrier away for longer than the 6 s after which NetworkManager flushes the
// interface. After a restart of the daemon meanwhile, a new claim races NetworkManager. The test then has
// NetworkManager apply the profile again.
func playNetworkManager(t *testing.T, ipv6 string, ips ...string) {
	s := setUpSwitchedScene(t, ips...)
	s.manageWithNetworkManager(ipv6)
	wantServed := func() {
		deadline := time.Now().Add(5 * time.Second)
		for _, ip := range ips {
			s.wantServedWithin(time.Until(deadline), ip)
		}
		for _, ip := range ips {
			s.lb1.awaitOutput("it has "+ip, "ip address show dev eth2", " "+ip+"/")
		}
		s.wantConfigured()
	}
	for _, meanwhile := range []string{"true", "true", "systemctl restart buoy"} {
		s.setPort(s.lb1, "down")
		time.Sleep(10 * time.Second)
		s.lb1.awaitOutput("its own address is gone", "ip address show dev eth2 | grep -c 192.168.7.2/", "0")
		s.lb1.run(meanwhile)
		s.setPort(s.lb1, "up")
		wantServed()
	}
	for range 3 {
		s.lb1.run("nmcli connection up clients")
		wantServed()
	}
}

func TestHistoryNetworkManager(t *testing.T) {
	const ipv6 = "ipv6.method manual ipv6.addresses 2001:db8:7::2/64 ipv6.gateway 2001:db8:7::1"
	playNetworkManager(t, ipv6, switchedIPv4, switchedIPv6)
}

// TestHistoryNetworkManagerIgnoresIPv6 leaves the link-local address to the kernel.
func TestHistoryNetworkManagerIgnoresIPv6(t *testing.T) {
	playNetworkManager(t, "ipv6.method ignore", switchedIPv4)
}
