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

// belongsToOtherCluster reports whether the files here belong to another cluster than the member to join, as when setup has
// created a cluster on two machines at once. The caller may replace the files, so it reports true only if setup has written
// them and the daemon runs.
func (s *Setup) belongsToOtherCluster(ctx context.Context, m *machineFacts) bool {
	text, _ := textfile.Read(s.Config, textfile.MaxConfig)
	if s.Join == "" || m.status == nil || !strings.HasPrefix(string(text), config.SetupHeader) {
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
	defer s.printIfSlow("waiting for %s to answer", s.Join)()
	_, _, identifyErr := peernet.Identify(ctx, s.Join)
	return identifyErr == nil && peernet.CheckAccepted(ctx, id, s.Join) != nil
}

// planJoin returns the plan for a machine that joins a cluster with a code.
func (s *Setup) planJoin(ctx context.Context, m *machineFacts) (*plan, error) {
	answer, err := s.redeemCode(ctx, m)
	if err != nil {
		return nil, err
	}
	if answer.NoLeader {
		return nil, remedy.Add(fmt.Errorf("cluster %s has no leader, so no machine can join; nothing was changed", answer.Cluster),
			"%s on %s says what to do first", remedy.Status, answer.From)
	}
	s.printText("Joining cluster %s through %s.", answer.Cluster, answer.From)
	p := &plan{action: actionJoin, discardOld: m.config != nil, replace: s.Replace}
	if err := s.chooseUniqueName(ctx, m, p, answer.Members); err != nil {
		return nil, err
	}
	obstacle := findObstacleToJoinPair(m.name, answer.Members)
	if s.Pair && obstacle != "" {
		return nil, refusePair(obstacle)
	}
	p.rulesOutPair = obstacle != ""
	const copyThem = "copy them from another member, then try again with the same code"
	if err := checkNeededFiles(answer.Needs, "the cluster's configuration", copyThem); err != nil {
		return nil, err
	}
	for _, f := range answer.Files {
		f.Path = m.placeSecretFile(f.Path)
		if err := s.planClusterFile(p, f); err != nil {
			return nil, err
		}
	}
	m.inherited = answer.Inherited
	if m.haproxy != nil && !m.migrates() && len(m.inherited) > 0 {
		s.planKeepalivedList(p, m.inherited) // Later runs of setup need it too.
	}
	if m.haproxy != nil && m.migrates() {
		err = s.composeJoinBesideKeepalived(ctx, m, p, answer.Config)
	} else {
		err = p.composeFiles(ctx, s, m, answer.Config)
	}
	if err != nil {
		return nil, err
	}
	if !answer.NoToken {
		return p, s.planNewToken(ctx, m, p)
	}
	a, err := s.openAccount(ctx, m)
	if err == nil {
		s.planTokenFile(p, m, a)
	}
	return p, err
}

func (m *machineFacts) configRole() string {
	if m.haproxy == nil {
		return config.RoleWitness
	}
	return config.RoleBalancer
}

// chooseUniqueName makes sure that no member has this machine's name, unless this machine replaces that member. It prompts
// for another name if needed.
func (s *Setup) chooseUniqueName(ctx context.Context, m *machineFacts, p *plan, members []peernet.InviteMember) error {
	find := func(name string) int {
		return slices.IndexFunc(members, func(o peernet.InviteMember) bool { return o.Name == name })
	}
	i := find(m.name)
	if s.Replace {
		if i < 0 {
			s.printUnapplied("--replace", `no member is named %s, so this machine is added. Remove the old member with "sudo buoy remove NAME"`, m.name)
		}
		return nil
	}
	if i < 0 {
		return s.offerNameOfLostMember(ctx, m, p, members)
	}
	if !members[i].Answers {
		replaces, err := s.Terminal.Confirm(ctx, fmt.Sprintf("Member %s does not answer. Is this machine its replacement?", m.name), false, "--replace")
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

// offerNameOfLostMember asks whether this machine, which has a new name, replaces a member that does not answer. It then takes that
// member's name. It asks only an operator who has left the name open.
func (s *Setup) offerNameOfLostMember(ctx context.Context, m *machineFacts, p *plan, members []peernet.InviteMember) error {
	if s.Yes || s.Name != "" || !s.Terminal.IsTerminal() {
		return nil
	}
	for _, lost := range members {
		if lost.Answers {
			continue
		}
		question := fmt.Sprintf("Member %s does not answer. Is this machine its replacement?", lost.Name)
		replaces, err := s.Terminal.Confirm(ctx, question, false, "--replace")
		if err != nil {
			return err
		}
		if replaces {
			s.printText("This machine joins under the name %s.", lost.Name)
			m.name, p.replace = lost.Name, true
			break
		}
	}
	return nil
}

// checkNeededFiles returns an error that names the missing files among needs: the programs and certificates that
// source refers to. advice is the error's remedy.
func checkNeededFiles(needs []string, source, advice string) error {
	missing := slices.DeleteFunc(slices.Clone(needs), fileExists)
	if len(missing) == 0 {
		return nil
	}
	return remedy.Add(fmt.Errorf("%s names files that are not on this machine: %s; nothing was changed",
		source, strings.Join(missing, ", ")), "%s", advice)
}

// planClusterFile adds a file of the cluster to the plan. An existing file must have the same content, unless the plan
// discards the old cluster.
func (s *Setup) planClusterFile(p *plan, f peernet.InviteFile) error {
	own, err := textfile.Read(f.Path, textfile.MaxSecret)
	switch {
	case errors.Is(err, os.ErrNotExist) || p.discardOld:
		p.files = append(p.files, f)
		return nil
	case err == nil && strings.TrimSpace(string(own)) != strings.TrimSpace(f.Text):
		return remedy.Add(fmt.Errorf("%s differs from the cluster's; nothing was changed", f.Path), "move it away, then try again with the same code")
	}
	return err
}

// formatSentence returns text with a capital letter and a full stop. text must not be empty.
func formatSentence(text string) string {
	text = strings.ToUpper(text[:1]) + text[1:]
	if strings.HasSuffix(text, "?") || strings.HasSuffix(text, ".") || strings.HasSuffix(text, "…") {
		return text
	}
	return text + "."
}
