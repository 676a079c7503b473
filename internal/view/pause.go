package view

import "github.com/buoy-lb/buoy/internal/remedy"

// pausedFinding returns what the pause means for the address, and how to end it.
func (s Status) pausedFinding() Finding {
	f := NewFinding(Paused, "failover has been paused "+PauseOrigin(*s.Paused))
	if len(s.Addresses) > 0 && s.Addresses[0].HeldByKeepalived {
		return f.AddSentence("keepalived moves the address, and buoy only watches").WithAdvice(adviseOnHandOver(s.Addresses[0]))
	}
	if s.OnOwnNetwork() {
		// Only a leader that has been keepalived's master knows of keepalived.
		return f.AddSentence("No other member takes the address, even if its holder dies").
			Advise("end the pause: %s. If keepalived still moves the address, follow %s instead", commandResume, handOverManual)
	}
	return f.AddSentence("The address stays where it is, even if its member dies").Advise("end the pause: %s", commandResume)
}

// handOverManual describes how to hand the address over from keepalived.
const handOverManual = "/usr/share/doc/buoy/docs/from-keepalived.md#hand-over-without-a-gap"

// adviseOnHandOver returns how to end the pause while keepalived has ip on the interface of its holder.
func adviseOnHandOver(ip Address) remedy.Advice {
	const disable remedy.Command = "sudo systemctl disable --now keepalived"
	return remedy.Advise("to hand over, run on each balancer without the address: %s. Then on %s: %s",
		disable, ip.HolderText(), commandResume+" && "+disable)
}
