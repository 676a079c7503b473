//go:build aws

package aws

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
)

// privateNetwork is a VPC in moto. All such VPCs have the same range of addresses.
type privateNetwork struct {
	*account
	id string
}

func (a *account) createVPC() privateNetwork {
	a.t.Helper()
	var created struct {
		ID string `xml:"vpc>vpcId"`
	}
	a.administer(&created, "ec2:CreateVpc", url.Values{"CidrBlock": {"172.31.0.0/16"}})
	return privateNetwork{a, created.ID}
}

// createSubnet creates a subnet in the zone with this number, from 0 to 2.
func (n privateNetwork) createSubnet(zone int) string {
	n.t.Helper()
	var created struct {
		ID string `xml:"subnet>subnetId"`
	}
	n.administer(&created, "ec2:CreateSubnet", url.Values{
		"VpcId": {n.id}, "CidrBlock": {fmt.Sprintf("172.31.%d.0/24", zone)}, "AvailabilityZone": {fmt.Sprintf("%s%c", region, 'a'+zone)},
	})
	return created.ID
}

// createInterface creates an interface. Its address is given, because moto's random choice could be the floating IP.
func (a *account) createInterface(subnet, address string) string {
	a.t.Helper()
	var created struct {
		ID string `xml:"networkInterface>networkInterfaceId"`
	}
	a.administer(&created, "ec2:CreateNetworkInterface", url.Values{"SubnetId": {subnet}, "PrivateIpAddress": {address}})
	return created.ID
}

func (a *account) setSourceCheck(eni string, on bool) {
	a.t.Helper()
	a.administer(nil, "ec2:ModifyNetworkInterfaceAttribute", url.Values{"NetworkInterfaceId": {eni}, "SourceDestCheck.Value": {strconv.FormatBool(on)}})
}

func (a *account) assignSecondaryIP(eni string) {
	a.t.Helper()
	a.administer(nil, "ec2:AssignPrivateIpAddresses", url.Values{"NetworkInterfaceId": {eni}, "PrivateIpAddress.1": {secondaryIP}})
}

// expectSecondaryIP checks that exactly these interfaces of the account have the address. It relies on no filter.
func (a *account) expectSecondaryIP(want ...string) {
	a.t.Helper()
	var described struct {
		Interfaces []struct {
			ID        string   `xml:"networkInterfaceId"`
			Addresses []string `xml:"privateIpAddressesSet>item>privateIpAddress"`
		} `xml:"networkInterfaceSet>item"`
	}
	a.administer(&described, "ec2:DescribeNetworkInterfaces", url.Values{})
	var got []string
	for _, i := range described.Interfaces {
		if slices.Contains(i.Addresses, secondaryIP) {
			got = append(got, i.ID)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		a.t.Fatalf("moto has %s on %v, want %v", secondaryIP, got, want)
	}
}

// createTable creates a route table that sends these destinations to an interface.
func (n privateNetwork) createTable(eni string, destinations ...string) string {
	n.t.Helper()
	var created struct {
		ID string `xml:"routeTable>routeTableId"`
	}
	n.administer(&created, "ec2:CreateRouteTable", url.Values{"VpcId": {n.id}})
	for _, destination := range destinations {
		n.writeRoute("ec2:CreateRoute", created.ID, destination, eni)
	}
	return created.ID
}

func (a *account) writeRoute(action, table, destination, eni string) {
	a.t.Helper()
	a.administer(nil, action, url.Values{"RouteTableId": {table}, "DestinationCidrBlock": {destination}, "NetworkInterfaceId": {eni}})
}

// compareRoutes returns an error unless all tables send the destination to the interface want. "" stands for no route.
func (a *account) compareRoutes(destination, want string, tables ...string) error {
	a.t.Helper()
	for _, table := range tables {
		var described struct {
			Routes []struct {
				Destination string `xml:"destinationCidrBlock"`
				Interface   string `xml:"networkInterfaceId"`
			} `xml:"routeTableSet>item>routeSet>item"`
		}
		a.administer(&described, "ec2:DescribeRouteTables", url.Values{"RouteTableId.1": {table}})
		got := ""
		for _, route := range described.Routes {
			if route.Destination == destination {
				got = route.Interface
			}
		}
		if got != want {
			return fmt.Errorf("%s sends %s to %q, want %q", table, destination, got, want)
		}
	}
	return nil
}
