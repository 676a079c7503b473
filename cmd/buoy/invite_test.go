package main

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// cmdRedeem redeems a code as a new machine does: redeem lb1 CODE_FILE ROLE. The folder new gets the files of the answer,
// buoy.yaml for a node at 127.0.0.1:7400, and the list of what is missing. With ! the script wants an error, which is in
// the file refusal.
func cmdRedeem(ts *testscript.TestScript, neg bool, args []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	answer, err := peernet.Redeem(ctx, net.JoinHostPort(ts.Getenv(args[0]), "7400"), ts.ReadFile(args[1]), peernet.InviteRequest{Role: args[2], Name: "new"})
	if neg {
		if err == nil {
			ts.Fatalf("got an answer")
		}
		ts.Check(os.WriteFile(ts.MkAbs("refusal"), []byte(err.Error()+"\n"), 0o600))
		return
	}
	ts.Check(err)
	dir := ts.MkAbs("new")
	ts.Check(os.RemoveAll(dir))
	ts.Check(os.Mkdir(dir, 0o700))
	text, err := config.Compose(answer.Config, config.MachineSettings{Node: config.Node{
		ID: "new", Listen: netip.MustParseAddrPort("127.0.0.1:7400"), Role: args[2], DataDir: filepath.Join(dir, "data"),
	}})
	ts.Check(err)
	files := append(answer.Files, peernet.InviteFile{Path: "buoy.yaml", Text: text}, peernet.InviteFile{Path: "needs", Text: strings.Join(answer.Needs, "\n")})
	for _, f := range files {
		ts.Check(os.WriteFile(filepath.Join(dir, filepath.Base(f.Path)), []byte(f.Text), 0o600))
	}
}
