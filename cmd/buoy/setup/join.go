package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// isElsewhere reports whether the files here are of another cluster than the member to join, as when setup has begun on two
// machines at once. They are replaced only if setup has written them, and the daemon says that it is in no cluster.
func (s *Setup) isElsewhere(ctx context.Context, m *facts) bool {
	text, _ := textfile.Read(s.Config, textfile.MaxConfig)
	if s.Join == "" || m.status == nil || !strings.HasPrefix(string(text), written) {
		return false
	}
	data, err := textfile.Read(m.config.SecretFile, textfile.MaxSecret)
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	secrets, err := peernet.ParseSecrets(data)
	if err != nil {
		return true
	}
	id, err := peernet.NewIdentity(secrets, m.config.Cluster, m.name)
	if err != nil {
		return true
	}
	defer s.notice("waiting for %s to answer", s.Join)()
	_, _, silent := peernet.Identify(ctx, s.Join)
	return silent == nil && peernet.Accepts(ctx, id, s.Join) != nil
}

// planJoin returns the plan for a machine that joins a cluster with a code.
func (s *Setup) planJoin(ctx context.Context, m *facts) (*plan, error) {
	answer, err := s.redeem(ctx, m)
	if err != nil {
		return nil, err
	}
	s.say("It joins %s in cluster %s.", answer.From, answer.Cluster)
	p := &plan{do: join, anew: m.config != nil, replace: s.Replace}
	if err := s.nameAmong(ctx, m, p, answer.Members); err != nil {
		return nil, err
	}
	if err := lacks(answer.Needs); err != nil {
		return nil, err
	}
	for _, f := range answer.Files {
		if err := s.adopt(p, f); err != nil {
			return nil, err
		}
	}
	if answer.NoToken {
		a, err := s.openAccount(ctx, m)
		if err != nil {
			return nil, err
		}
		s.addFile(p, m.cloud.TokenFile, a.token)
	}
	shared := answer.Config
	if m.haproxy != nil && s.keepalivedRuns(ctx) {
		c, err := fromKeepalived(m)
		if err != nil {
			return nil, err
		}
		shared = withPriority(shared, c)
	}
	return p, p.compose(ctx, s, m, shared)
}

func (m *facts) role() string {
	if m.haproxy == nil {
		return config.RoleWitness
	}
	return config.RoleBalancer
}

// nameAmong finds a name that no member has, unless this machine takes the place of that member.
func (s *Setup) nameAmong(ctx context.Context, m *facts, p *plan, members []peernet.InviteMember) error {
	find := func(name string) int {
		return slices.IndexFunc(members, func(o peernet.InviteMember) bool { return o.Name == name })
	}
	i := find(m.name)
	if i < 0 || s.Replace {
		return nil
	}
	if !members[i].Answers {
		replaces, err := s.Terminal.Confirm(ctx, fmt.Sprintf("%s is a member that does not answer. Is this machine its replacement?", m.name), false, "--replace")
		if err != nil || replaces {
			p.replace = replaces
			return err
		}
	}
	free := m.name
	for n := 2; find(free) >= 0; n++ {
		free = fmt.Sprintf("%s-%d", m.name, n)
	}
	for {
		name, err := s.Terminal.Line(ctx, fmt.Sprintf("There is already a member %s (%s).\nName of this machine [%s]: ", m.name, members[i].Address, free), "--name")
		if err != nil {
			return err
		}
		name = cmp.Or(name, free)
		if config.NodeID.MatchString(name) && find(name) < 0 {
			m.name = name
			return nil
		}
	}
}

// lacks returns an error that names the programs and certificates that this machine has to have first.
func lacks(needs []string) error {
	missing := slices.DeleteFunc(slices.Clone(needs), exists)
	if len(missing) == 0 {
		return nil
	}
	return remedy.Add(fmt.Errorf("the cluster's configuration names files that are not on this machine: %s; nothing was changed", strings.Join(missing, ", ")),
		"copy them from another member, then try again with the same code")
}

// adopt plans a file of the cluster. One that is there must be the same, unless p replaces all.
func (s *Setup) adopt(p *plan, f peernet.InviteFile) error {
	own, err := textfile.Read(f.Path, textfile.MaxSecret)
	switch {
	case errors.Is(err, os.ErrNotExist) || p.anew:
		p.files = append(p.files, f)
		return nil
	case err == nil && strings.TrimSpace(string(own)) != strings.TrimSpace(f.Text):
		return remedy.Add(fmt.Errorf("%s differs from the cluster's; nothing was changed", f.Path), "move it away, then try again with the same code")
	}
	return err
}

// sentence returns text, which is not empty, with a capital letter and a full stop.
func sentence(text string) string {
	text = strings.ToUpper(text[:1]) + text[1:]
	if strings.HasSuffix(text, "?") || strings.HasSuffix(text, ".") || strings.HasSuffix(text, "…") {
		return text
	}
	return text + "."
}
