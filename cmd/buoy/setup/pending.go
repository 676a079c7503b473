package setup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// pendingFile is beside buoy.yaml from before that file is written until the node is a member. Without it, the next run
// could not tell a machine that was joining from the first one of a cluster.
const pendingFile = "joining"

// pendingJoin is what a join needs beside the configuration and the secrets.
type pendingJoin struct {
	Member  string `json:"member"` // host:port
	Replace bool   `json:"replace"`
}

// resumeJoin adds what an interrupted join has stored to the options, and reports whether there is such a join. Flags count
// more: --join names another member, and --take-over begins a cluster after all.
func (s *Setup) resumeJoin(m *facts) (interrupted bool, err error) {
	path := s.secretFile(pendingFile)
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
	s.say("This machine has begun to join a cluster, and goes on with that.")
	s.Replace = s.Replace || pending.Replace
	if m.config != nil { // Otherwise a code is still needed, and that names its member.
		s.Join = cmp.Or(s.Join, pending.Member)
	}
	return true, nil
}

// storeJoin stores the join of the plan for the next run. A plan without a join ends one that is stored.
func (s *Setup) storeJoin(p *plan) error {
	if p.do != join {
		return s.forgetJoin()
	}
	text, err := json.Marshal(pendingJoin{Member: s.Join, Replace: p.replace})
	if err != nil {
		return err
	}
	return replaceFile(s.secretFile(pendingFile), string(text)+"\n", 0o644, thisUser)
}

// forgetJoin removes the stored join, if there is one.
func (s *Setup) forgetJoin() error {
	if path := s.secretFile(pendingFile); !s.Print && exists(path) {
		return os.Remove(path)
	}
	return nil
}
