package setup

import (
	"fmt"

	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
)

// printServedPorts prints the ports at which HAProxy serves clients.
func (s *Setup) printServedPorts(ports, omitted []uint16) {
	more := ""
	if len(omitted) > 0 {
		more = fmt.Sprintf(", and on %d more", len(omitted))
	}
	s.printText("HAProxy serves clients on %s%s.", haproxycfg.DescribePorts(ports, " and "), more)
}

// printOmittedPorts prints the ports of clients for which buoy.yaml has no room, if there are any.
func (s *Setup) printOmittedPorts(p haproxycfg.Plan) {
	if omitted := haproxycfg.DescribeOmittedPorts(p.OmittedPorts); omitted != "" {
		s.printText("%s. It does not test the ports that are left out, and the bridge does not relay them. "+
			"To choose others, change `ports` in %s afterwards.", omitted, s.Config)
	}
}

// printEffects prints which services the plan makes answer at further addresses, and which ports it leaves out.
func (s *Setup) printEffects(p haproxycfg.Plan) {
	if effects := p.DescribeEffects(); effects != "" {
		s.printText("%s\n", effects)
	}
}
