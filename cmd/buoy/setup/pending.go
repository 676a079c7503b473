package setup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/atomicfile"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// pendingFile is the name of a file beside buoy.yaml that marks a join in progress. It is written before buoy.yaml, and
// removed when the node is a member. Without it, the next run could not tell a joining machine from the first machine of a
// cluster.
const pendingFile = "joining"

// pendingJoin is what a join needs beside the configuration and the secrets.
type pendingJoin struct {
	Member  string `json:"member"` // host:port
	Replace bool   `json:"replace"`
}

// resumeJoin copies the stored settings of an interrupted join into the options, and reports whether there are any. Flags
// take precedence: --join names another member, and --take-over creates a cluster instead.
func (s *Setup) resumeJoin(m *machineFacts) (interrupted bool, err error) {
	path := s.pathBesideConfig(pendingFile)
	text, err := textfile.Read(path, textfile.MaxSecret)
	if errors.Is(err, fs.ErrNotExist) || s.TakeOver {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var pending pendingJoin
	if json.Unmarshal(text, &pending) != nil || !config.IsHostPort(pending.Member) {
		return false, remedy.Add(fmt.Errorf("%s does not say which cluster this machine was joining", path),
			`delete it, and run "sudo buoy setup --join ADDR" with the address of a member`)
	}
	s.printText("Resuming the interrupted join.")
	s.Replace = s.Replace || pending.Replace
	if m.config != nil {
		// Without a configuration, a code is still needed, and the code names the member.
		s.Join = cmp.Or(s.Join, pending.Member)
	}
	return true, nil
}

// storeJoin stores the plan's join for the next run. A plan without a join removes the stored join.
func (s *Setup) storeJoin(p *plan) error {
	if p.action != actionJoin {
		return s.forgetJoin()
	}
	text, err := json.Marshal(pendingJoin{Member: s.Join, Replace: p.replace})
	if err != nil {
		return err
	}
	return atomicfile.Replace(s.pathBesideConfig(pendingFile), append(text, '\n'))
}

// forgetJoin removes the stored join, if there is one.
func (s *Setup) forgetJoin() error {
	if path := s.pathBesideConfig(pendingFile); !s.Print && fileExists(path) {
		return os.Remove(path)
	}
	return nil
}
