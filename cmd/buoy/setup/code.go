package setup

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// findCode finds out whether this machine joins a cluster. One question asks for the code, and for what the first
// machine needs instead: an API token, or on an own network the address to share, for which planLayer2 asks.
func (s *Setup) findCode(ctx context.Context, m *facts) (err error) {
	if s.CodeFile != "" {
		s.code, err = s.readSecret(s.CodeFile)
		return err
	}
	if s.Join != "" || s.Yes || s.TakeOver || len(s.IPs) > 0 || s.TokenFile != "" || !s.Terminal.IsTerminal() {
		return nil
	}
	if m.haproxy != nil && m.cloud.Name == "" && !s.keepalivedRuns(ctx) {
		return nil
	}
	if m.haproxy == nil || m.cloud.Name == "" || exists(s.secretFile(m.cloud.TokenFile)) {
		prompt := "Code from another balancer (Enter: this is the first): "
		if m.haproxy == nil {
			prompt = "Code from a balancer: "
		}
		s.code, err = s.Terminal.Secret(ctx, prompt, "--code-file")
		return err
	}
	s.say("Paste the code that another balancer has printed. On the first one, paste an API\ntoken of %s, %s.", m.cloud.Title, m.cloud.Rights)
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

// looksLikeCode reports whether an answer is a code, perhaps a mistyped one. No token and no address has "-", "@" or a space.
func looksLikeCode(answer string) bool {
	return strings.ContainsAny(answer, "-@ ") || peernet.IsCode(answer)
}

// redeem returns the answer to the code. It asks until a member takes one.
func (s *Setup) redeem(ctx context.Context, m *facts) (answer peernet.InviteAnswer, err error) {
	prompt := "Code (for a new one, run there: sudo buoy invite): "
	for {
		if s.code == "" && s.CodeFile == "" {
			if s.code, err = s.Terminal.Secret(ctx, prompt, "--code-file"); err != nil {
				return answer, err
			}
		}
		member := cmp.Or(s.Join, peernet.AddressIn(s.code))
		answer, err = s.ask(ctx, m, member)
		if err == nil {
			s.Join = member
			return answer, nil
		}
		refusal, ok := errors.AsType[*peernet.InviteError](err)
		if !ok || s.CodeFile != "" || s.Join != "" && !refusal.NeedsCode() {
			return answer, err
		}
		fact, advice := remedy.Split(err)
		s.say("%s", sentence(fact))
		if advice != "" {
			s.say("%s", sentence(advice))
		}
		s.code, prompt = "", "Code: "
	}
}

// ask sends the code to a member.
func (s *Setup) ask(ctx context.Context, m *facts, member string) (peernet.InviteAnswer, error) {
	defer s.notice("waiting for %s to answer", member)()
	return peernet.Redeem(ctx, member, s.code, peernet.InviteRequest{Role: m.role(), Name: m.name})
}
