package awstest

import (
	"net/netip"
	"regexp"
	"strconv"
	"time"
)

// Write is one AssociateAddress that has arrived, whether it was accepted or not.
type Write struct {
	Accepted time.Time // zero if it was not accepted, as a dry run never is
	DryRun   bool
	From     string     // the instance whose access key it has; "" if the key is unknown
	IP       netip.Addr // invalid if the allocation ID is unknown
	Instance string     // the instance that was to get the address
	Node     string     // from a User-Agent like "buoy/1.0 (node=lb1; epoch=12)"
	Epoch    uint64     // likewise
	Code     string     // the error code of the refusal; "" if it was accepted, or answered by a fault
}

// Writes returns the requests for a change in order of arrival, without the dry runs.
func (s *Server) Writes() []Write { return s.listWrites(false) }

// DryRuns returns the dry runs in order of arrival.
func (s *Server) DryRuns() []Write { return s.listWrites(true) }

// Requests returns how many requests have arrived for Describe, Associate or MetadataService.
func (s *Server) Requests(action string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[action]
}

func (s *Server) listWrites(dryRun bool) []Write {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []Write
	for _, w := range s.writes {
		if w.DryRun == dryRun {
			out = append(out, *w)
		}
	}
	return out
}

var nodeAndEpoch = regexp.MustCompile(`\(node=([^;)\s]+); epoch=(\d+)\)`)

func (s *Server) recordWriteLocked(c *call) {
	c.write = &Write{DryRun: c.form.Get("DryRun") == "true", Instance: c.form.Get("InstanceId")}
	if c.sender != nil {
		c.write.From = c.sender.ID
	}
	if a := s.findAllocationLocked(c.form.Get("AllocationId")); a != nil {
		c.write.IP = a.ip
	}
	if m := nodeAndEpoch.FindStringSubmatch(c.UserAgent()); m != nil {
		c.write.Node = m[1]
		c.write.Epoch, _ = strconv.ParseUint(m[2], 10, 64) // The pattern lets only digits through.
	}
	s.writes = append(s.writes, c.write)
}
