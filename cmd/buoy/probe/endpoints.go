package probe

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
)

// The clouds that can be measured.
const (
	DigitalOcean = "digitalocean"
	Hetzner      = "hetzner"
)

// endpoints are the requests of one cloud's API for one address.
type endpoints struct {
	machineNoun   string // the cloud's word for a machine: droplet or server
	addressPath   string // "" until Hetzner's ID of the address is known
	assignPath    string // follows addressPath
	assignBody    func(machine int) any
	actionPath    func(id int) string
	manualCommand func(machine int) string         // the command with which the operator can move the address
	findAddress   func(ctx context.Context) Answer // sets addressPath; nil if that is known from the start
}

func (a *api) newDigitalOceanEndpoints(ip netip.Addr) endpoints {
	e := endpoints{
		machineNoun: "droplet", addressPath: "v2/reserved_ips/" + ip.String(), assignPath: "/actions",
		assignBody:    func(droplet int) any { return map[string]any{"type": "assign", "droplet_id": droplet} },
		manualCommand: func(droplet int) string { return fmt.Sprintf("buoy assign %s %d", ip, droplet) },
	}
	e.actionPath = func(id int) string { return fmt.Sprintf("%s/actions/%d", e.addressPath, id) }
	if ip.Is6() {
		e.addressPath = "v2/reserved_ipv6/" + ip.String()
		// IPv6 addresses have no list of actions of their own.
		e.actionPath = func(id int) string { return fmt.Sprintf("v2/actions/%d", id) }
	}
	return e
}

func (a *api) newHetznerEndpoints(ip netip.Addr) endpoints {
	return endpoints{
		machineNoun: "server", assignPath: "/actions/assign",
		assignBody:    func(server int) any { return map[string]any{"server": server} },
		actionPath:    func(id int) string { return fmt.Sprintf("actions/%d", id) },
		manualCommand: func(server int) string { return fmt.Sprintf("hcloud floating-ip assign %s %d", a.hetznerID, server) },
		findAddress:   func(ctx context.Context) Answer { return a.findFloatingIP(ctx, ip) },
	}
}

// findFloatingIP searches the floating IPs of the Hetzner project for ip, and stores its ID and path. An IPv6 floating IP is
// a network that contains ip.
func (a *api) findFloatingIP(ctx context.Context, ip netip.Addr) Answer {
	for page := 1; page > 0; {
		answer, b := a.requestJSON(ctx, http.MethodGet, fmt.Sprintf("floating_ips?per_page=50&page=%d", page), nil)
		if !answer.isSuccess() {
			return answer
		}
		for _, f := range b.FloatingIPs {
			network, err := netip.ParsePrefix(f.IP)
			if f.IP == ip.String() || (err == nil && network.Contains(ip)) {
				a.hetznerID = strconv.Itoa(f.ID)
				a.addressPath = "floating_ips/" + a.hetznerID
				return answer
			}
		}
		next := b.Meta.Pagination.NextPage
		if next <= page {
			break
		}
		page = next
	}
	return Answer{Status: http.StatusNotFound, ID: "not_found", Message: "the token's project has no such floating IP"}
}

// fetchAddressState returns the holder of the address, and whether the address is locked. Hetzner's address does not show
// whether an action runs on it, so there the list of running actions is read first.
func (a *api) fetchAddressState(ctx context.Context) addressState {
	if a.addressPath == "" {
		if answer := a.findAddress(ctx); !answer.isSuccess() {
			return addressState{Answer: answer}
		}
	}
	running := false
	if a.findAddress != nil {
		answer, b := a.requestJSON(ctx, http.MethodGet, a.addressPath+"/actions?status=running", nil)
		if !answer.isSuccess() {
			return addressState{Answer: answer}
		}
		running = len(b.Actions) > 0
	}
	return a.readAddress(ctx, running)
}

// answerBody has the fields of all answers of both clouds.
type answerBody struct {
	ID          string       `json:"id"`
	Message     string       `json:"message"`
	IP4         *reservedIP  `json:"reserved_ip"`
	IP6         *reservedIP  `json:"reserved_ipv6"`
	FloatingIP  *floatingIP  `json:"floating_ip"`
	FloatingIPs []floatingIP `json:"floating_ips"`
	Action      struct {
		ID     int    `json:"id"`
		Status string `json:"status"`
	} `json:"action"`
	Actions []struct{} `json:"actions"`
	Error   struct {
		Code    string `json:"code"`
		Message string `json:"message"`
	} `json:"error"`
	Meta struct {
		Pagination struct {
			NextPage int `json:"next_page"`
		} `json:"pagination"`
	} `json:"meta"`
}

// reservedIP is an address at DigitalOcean.
type reservedIP struct {
	Locked  bool `json:"locked"`
	Droplet struct {
		ID int `json:"id"`
	} `json:"droplet"`
}

// floatingIP is an address at Hetzner.
type floatingIP struct {
	ID     int    `json:"id"`
	IP     string `json:"ip"`
	Server int    `json:"server"`
}

// findHolder returns the machine in an answer about the address. ok is false if the answer is about something else.
func (b answerBody) findHolder() (machine int, locked, ok bool) {
	if b.FloatingIP != nil {
		return b.FloatingIP.Server, false, true
	}
	if ip := cmp.Or(b.IP4, b.IP6); ip != nil {
		return ip.Droplet.ID, ip.Locked, true
	}
	return 0, false, false
}

// hasActionEnded reports whether the status of an action is a final status at either cloud. An unknown status is not final.
func hasActionEnded(status string) bool {
	return slices.Contains([]string{"completed", "errored", "done", "success", "error"}, status)
}
