package main

import (
	"slices"
	"strings"
)

// commandSuggestions lists words that people try as commands, each group with the command that does the job.
var commandSuggestions = []struct{ words, instead string }{
	{"log logs journal tail events", `"journalctl -u buoy"`},
	{"start", `"systemctl start buoy"`},
	{"stop kill shutdown", `"systemctl stop buoy", which moves the address away first`},
	{"restart reboot", `"systemctl restart buoy", which leaves the address here`},
	{"daemon server serve agent", `"buoy run"`},
	{"member members node nodes peer peers list ls ps show info state cluster health healthz quorum top watch monitor holder where who vip ip address addresses", `"buoy status"`},
	{"failover fail-over switch switchover switch-over move promote takeover take-over handover hand-over migrate claim step-down stepdown demote release", `"buoy transfer"`},
	{"failback fail-back fallback giveback", `"buoy transfer ID", or "buoy undrain" after maintenance`},
	{"maintenance maint standby evacuate cordon offline disable", `"buoy drain"`},
	{"uncordon online enable", `"buoy undrain"`},
	{"freeze hold lock stay", `"buoy pause"`},
	{"unpause unfreeze unlock continue", `"buoy resume"`},
	{"test tests", `"buoy alert test", "buoy hook test STATE" or, for this whole node, "buoy doctor"`},
	{"alerts notify notification notifications mail", `"buoy alert test"`},
	{"hooks script scripts", `"buoy hook test STATE"`},
	{"diagnose diagnostics debug verify ping troubleshoot", `"buoy doctor"`},
	{"config configuration configtest config-test validate lint syntax", `"buoy check", which reads /etc/buoy/buoy.yaml`},
	{"apply hup refresh", `"buoy reload"`},
	{"moves transitions audit past", `"buoy history"`},
	{"master primary active", `"buoy status"; for scripts, "curl --fail http://127.0.0.1:7401/master"`},
	{"create bootstrap new form", `"buoy init"`},
	{"add connect enter", `"buoy join ADDR"`},
	{"delete rm del forget kick evict", `"buoy remove ID"`},
	{"code codes token tokens join-token", `"buoy invite"`},
	{"quit exit detach", `"buoy leave"`},
	{"import keepalived", `"buoy convert KEEPALIVED_CONF"`},
	{"secret secrets key keys genkey", `"buoy keygen"`},
	{"stats metrics prometheus", `"curl http://127.0.0.1:7401/metrics"`},
}

// suggestCommand returns the command to use in place of word, which is no command of buoy, or "" if there is no
// suggestion.
func suggestCommand(word string) string {
	for _, o := range commandSuggestions {
		if slices.Contains(strings.Fields(o.words), strings.ToLower(word)) {
			return o.instead
		}
	}
	return ""
}
