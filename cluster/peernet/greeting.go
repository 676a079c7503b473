package peernet

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

const (
	greetingOK      = "ok"
	greetingRefused = "refused: "
	maxLine         = 256 // bytes
)

// errNoGreeting is returned if a peer has the right secret but sends something other than a greeting.
var errNoGreeting = errors.New("no greeting: not a buoy of this version")

// writeGreeting tells the peer that it is accepted or, if refusal is not nil, why it is refused.
func writeGreeting(w io.Writer, refusal error) error {
	line := greetingOK
	if refusal != nil {
		line = greetingRefused + refusal.Error()
	}
	_, err := io.WriteString(w, line[:min(len(line), maxLine)]+"\n")
	return err
}

// readGreeting reads the server's greeting. It returns the reason for a refusal, or "" if this node is accepted.
func readGreeting(r io.Reader) (refusal string, err error) {
	line, err := readLine(r)
	if err != nil || line == greetingOK {
		return "", err
	}
	refusal, ok := strings.CutPrefix(line, greetingRefused)
	if !ok {
		return "", errNoGreeting
	}
	return oneline.Clean(refusal), nil
}

// readLine reads one line, and cuts it if it is too long. It reads byte by byte, because the bytes after the line belong to
// raft or HTTP.
func readLine(r io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); len(line) <= maxLine; line = append(line, b[0]) {
		if _, err := io.ReadFull(r, b); err != nil {
			return "", err
		}
		if b[0] == '\n' {
			break
		}
	}
	return string(line), nil
}

// identifyServer returns the ServerID of the dialled server. If the ServerID is not wantID, the error is a *WrongPeerError;
// an empty wantID accepts any server. With the operator's own certificates, both ends send their IDs, the server first.
func (id *Identity) identifyServer(t *tls.Conn, address, wantID string) (peer string, err error) {
	if !id.credentials.Load().pki {
		return commonName(t.ConnectionState()), nil // checked in the handshake
	}
	peer, err = id.readName(t)
	if err != nil {
		return "", err
	}
	if wantID != "" && peer != wantID {
		return "", &WrongPeerError{Address: address, Want: wantID, Got: peer}
	}
	return peer, id.writeName(t)
}

// identifyClient returns the ServerID of a client.
func (id *Identity) identifyClient(t *tls.Conn) (peer string, err error) {
	if !id.credentials.Load().pki {
		return commonName(t.ConnectionState()), nil
	}
	if err := id.writeName(t); err != nil {
		return "", err
	}
	peer, err = id.readName(t)
	if errors.Is(err, io.EOF) {
		err = errors.New("it closed the connection: it expects another node here, or another cluster")
	}
	return peer, err
}

// writeName sends this node's cluster and ServerID.
func (id *Identity) writeName(w io.Writer) error {
	_, err := fmt.Fprintf(w, "%s %s\n", id.cluster, id.serverID)
	return err
}

// readName receives the peer's ServerID and checks its cluster.
func (id *Identity) readName(r io.Reader) (serverID string, err error) {
	line, err := readLine(r)
	if err != nil {
		return "", err
	}
	cluster, serverID, _ := strings.Cut(line, " ")
	switch {
	case !clusterPattern.MatchString(cluster) || !serverIDPattern.MatchString(serverID):
		return "", errNoGreeting
	case cluster != id.cluster:
		return "", fmt.Errorf("it belongs to cluster %q, not %q", cluster, id.cluster)
	}
	return serverID, nil
}
