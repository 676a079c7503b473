package setup

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// readCodeOrToken prompts for the invitation code, which decides whether this machine joins a cluster. The same prompt accepts an
// API token, which the first machine needs instead if its cloud has tokens. Without a cloud, planLayer2 prompts for the code
// or an address.
func (s *Setup) readCodeOrToken(ctx context.Context, m *machineFacts) (err error) {
	if s.Join != "" || s.Yes || s.TakeOver || len(s.IPs) > 0 || s.TokenFile != "" || !s.Terminal.IsTerminal() {
		return nil
	}
	if m.haproxy != nil && m.cloud.Name == "" && !m.migrates() {
		return nil
	}
	if m.haproxy == nil || !m.cloud.HasToken() || fileExists(s.pathBesideConfig(m.placeSecretFile(m.cloud.TokenFile))) {
		prompt := "Code from another balancer (or Enter to create a cluster): "
		if m.haproxy == nil {
			prompt = "Code from a balancer: "
		}
		s.code, err = s.Terminal.Secret(ctx, prompt, "--code-file")
		return err
	}
	s.printText("To join a cluster, paste the code from one of its balancers. To create one,\npaste a %s API token %s.", m.cloud.Title, m.cloud.Rights)
	var answer string
	for err == nil && answer == "" {
		answer, err = s.Terminal.Secret(ctx, "Code or API token: ", "--code-file")
	}
	if looksLikeCode(answer) {
		s.code = answer
	} else {
		s.token = answer
	}
	return err
}

// looksLikeCode reports whether an answer is a code, even a mistyped code. Tokens and addresses contain no "-", "@" or
// space.
func looksLikeCode(answer string) bool {
	return strings.ContainsAny(answer, "-@ ") || peernet.IsCode(answer)
}

// redeemCode exchanges the code for the cluster's configuration and secrets. If the member refuses the code, it prompts for
// another code.
func (s *Setup) redeemCode(ctx context.Context, m *machineFacts) (answer peernet.InviteAnswer, err error) {
	prompt := "Code (from 'sudo buoy invite' on a balancer): "
	for {
		if s.code == "" && s.CodeFile == "" {
			s.code, err = s.Terminal.Secret(ctx, prompt, "--code-file")
			if err != nil {
				return answer, err
			}
		}
		member := cmp.Or(s.Join, peernet.AddressIn(s.code))
		answer, err = s.sendCode(ctx, m, member)
		if err == nil {
			s.Join = member
			return answer, nil
		}
		refusal, ok := errors.AsType[*peernet.InviteError](err)
		if !ok || s.CodeFile != "" || (s.Join != "" && !refusal.NeedsCode()) {
			return answer, err
		}
		fact, advice := remedy.Split(err)
		s.printText("%s", formatSentence(fact))
		if advice != "" {
			s.printText("%s", formatSentence(advice))
		}
		s.code = ""
		prompt = "Code: "
	}
}

// sendCode sends the code to a member, and returns the member's answer.
func (s *Setup) sendCode(ctx context.Context, m *machineFacts, member string) (peernet.InviteAnswer, error) {
	defer s.printIfSlow("waiting for %s to answer", member)()
	return peernet.Redeem(ctx, member, s.code, peernet.InviteRequest{Role: m.configRole(), Name: m.name})
}
