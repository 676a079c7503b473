package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file applies --token-file to a machine that has a token already, or that gets a token from the cluster that it joins.

// explainUnusedToken returns why setup cannot give the daemon a token, and what to do instead. It returns "" if setup can.
func (s *Setup) explainUnusedToken(m *machineFacts) string {
	switch cloud := m.config.Provider.Cloud; {
	case m.config.Node.Role == config.RoleWitness:
		return "a witness needs no API token. Use the flag on the balancers"
	case !m.cloud.HasToken():
		return fmt.Sprintf("the provider %s uses no API token. Leave the flag out", m.config.Provider.Kind)
	case strings.Contains(cloud.TokenFile, "CREDENTIALS_DIRECTORY") || fileExists(filepath.Join(s.Machine.credentialDir, filepath.Base(cloud.TokenFile))):
		return `buoy gets its token from systemd. Replace the file that LoadCredential= names, and run "sudo systemctl restart buoy"`
	}
	return ""
}

// planNewToken tests the token of --token-file, and adds it to the plan in place of any other token. A token that cannot be used
// is an error, unless the command has another purpose too and the machine has a token without it.
func (s *Setup) planNewToken(ctx context.Context, m *machineFacts, p *plan) error {
	if s.TokenFile == "" || s.explainUnusedToken(m) != "" {
		return nil
	}
	path := m.config.Provider.Cloud.TokenFile
	isToken := func(f peernet.InviteFile) bool { return f.Path == path }
	token, isInstalled, err := s.readNewToken(ctx, m)
	if err != nil {
		hasOtherToken := fileExists(path) || slices.ContainsFunc(p.files, isToken)
		if !s.isInstallCommand() || !hasOtherToken || ctx.Err() != nil {
			return fmt.Errorf("--token-file %s was not installed: %w", s.TokenFile, err)
		}
		s.printUnapplied("--token-file", "%v. buoy uses the token in %s", err, path)
		return nil
	}
	p.files = slices.DeleteFunc(p.files, isToken)
	if isInstalled {
		s.printText("%s already contains this token.", path)
		return nil
	}
	s.printText("%s accepts the new token.", m.cloud.Title)
	p.files = append(p.files, peernet.InviteFile{Path: path, Text: token + "\n"})
	return nil
}

// readNewToken reads and tests the token of --token-file. A token that is installed already is not tested, so that the same
// command still works while the cloud's API is down.
func (s *Setup) readNewToken(ctx context.Context, m *machineFacts) (token string, isInstalled bool, err error) {
	token, err = s.readSecret(s.TokenFile)
	if err != nil {
		return "", false, err
	}
	if installed, _ := s.readSecret(m.config.Provider.Cloud.TokenFile); token != "" && token == installed {
		return token, true, nil
	}
	_, err = s.tryToken(ctx, m, token)
	return token, false, err
}

// isInstallCommand reports whether the flags describe an installation, and not just a new token. Provisioning tools repeat such a
// command long after its token file was deleted, or its token was revoked.
func (s *Setup) isInstallCommand() bool {
	describesMachine := s.Name != "" || s.Listen.IsValid() || s.addsBridge
	describesCluster := len(s.IPs) > 0 || s.Pair || s.TakeOver || s.NoToken
	joins := s.Join != "" || s.CodeFile != "" || s.Replace
	return describesMachine || describesCluster || joins
}

// rotateToken tests and installs the token of --token-file on a member. Without a terminal, the flag is permission enough.
func (s *Setup) rotateToken(ctx context.Context, m *machineFacts) error {
	p := &plan{}
	if err := s.planNewToken(ctx, m, p); err != nil || len(p.files) == 0 {
		return err
	}
	if s.Print {
		s.printText("Setup would write it to %s.", p.files[0].Path)
		return nil
	}
	if s.Terminal.IsTerminal() {
		if err := s.confirmOrStop(ctx, "Replace the token in "+p.files[0].Path+"?", true); err != nil {
			return err
		}
	}
	return s.installToken(ctx, m, p.files[0])
}

// installToken writes a token that has passed its test. The daemon reads the file again before its next request, so it needs no
// restart, which could move the address.
func (s *Setup) installToken(ctx context.Context, m *machineFacts, token peernet.InviteFile) error {
	if err := s.writeFiles(&plan{files: []peernet.InviteFile{token}}); err != nil {
		return err
	}
	if err := s.awaitTokenInUse(ctx); err != nil {
		return err
	}
	s.printText("  buoy now uses the new token in %s", token.Path)
	if m.isMember() && len(m.status.Members) > 1 {
		s.printText(`Each balancer has its own copy, so replace it on all of them. Only a move proves that a token can move the address. To test it, run "sudo buoy transfer".`)
	}
	return nil
}

// awaitTokenInUse waits until the daemon no longer reports the failure of a former token. It tests a new token at once.
func (s *Setup) awaitTokenInUse(ctx context.Context) error {
	err := s.awaitStatus(ctx, noticeTimeout, "waiting for buoy to test the new token", func(v view.Status) bool { return findWriteProblem(v) == "" })
	if err != nil && ctx.Err() == nil {
		return remedy.Add(errors.New("the new token is installed, but buoy still cannot write to the cloud"), `see why with "sudo buoy doctor"`)
	}
	return err
}
