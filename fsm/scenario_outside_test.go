package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// outsideCommand runs one of the commands about the way of clients. ip=A selects another address than the first.
//
//	watching                   all members watch the way of clients, and see nothing wrong
//	older lb3                  it does not watch
//	kernel lb1 no_route [new]  what its kernel lacks; new: the fault has just begun or ended
//	kernel lb1 ok
//	reach                      the Reach of each address
//	drain lb1                  whether an operator may drain it
func (s *scenario) outsideCommand(command string, args []string, options map[string]string) (answer string, err error) {
	a, own := s.address(options["ip"]), s.outside[args[0]]
	switch command {
	case "watching":
		for name := range s.members {
			s.outside[name] = &Outside{}
		}
	case "older":
		delete(s.outside, args[0])
	case "kernel":
		own.Faults = slices.DeleteFunc(own.Faults, func(f KernelFault) bool { return f.IP == a.IP })
		if args[1] != "ok" {
			own.Faults = append(own.Faults, KernelFault{IP: a.IP, Cause: strings.ReplaceAll(args[1], "_", " "), Lasting: args[2] != "new"})
		}
	case "reach":
		for _, a := range s.view().Addresses {
			answer += describeReach(a)
		}
	case "drain":
		if why, refused := RefuseDrain(s.view(), args[0]); refused {
			return fmt.Sprintf("drain refused (%s)\n", why), nil
		}
		return "drain allowed\n", nil
	default:
		return "", fmt.Errorf("unknown command")
	}
	return answer, nil
}

func describeReach(a Address) string {
	text := fmt.Sprintf("%s: not cut off\n", a.IP)
	if a.Reach.CutOff != "" {
		text = fmt.Sprintf("%s: cut off (%s)\n", a.IP, a.Reach.CutOff)
	}
	for _, id := range slices.Sorted(maps.Keys(a.Reach.Standings)) {
		switch standing := a.Reach.Standings[id]; {
		case standing.Unreachable != "":
			text += fmt.Sprintf("  %s is unreachable (%s)\n", id, standing.Unreachable)
		case standing.Doubtful:
			text += fmt.Sprintf("  %s is doubtful\n", id)
		}
	}
	return text
}
