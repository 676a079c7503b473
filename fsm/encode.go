package fsm

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// MaxCommand is the maximum size of an encoded Command, in bytes. A typical command has a few hundred bytes. A health report
// needs 256 more for each check, and up to 200 for each of its backends.
const MaxCommand = 64 << 10

// commandVersion is the version of the envelope. It rises only when an older version
// must not apply even the fields that it knows; a new kind of command does not raise it.
const commandVersion = 1

// ErrNewer means that a newer release has written a command or a snapshot that this release cannot read.
var ErrNewer = errors.New("install the release that wrote it, or a newer one")

// envelope is an encoded Command: {"v":1,"report":{...}}.
type envelope struct {
	V int `json:"v"`
	Command
}

// Encode returns c as it is stored in the log: a JSON object with the version and the one
// field that is set, at most MaxCommand bytes.
func (c Command) Encode() ([]byte, error) {
	if n := c.countSetFields(); n != 1 {
		return nil, fmt.Errorf("encode command: %d fields are set, exactly one is allowed", n)
	}
	b, err := json.Marshal(envelope{commandVersion, c})
	if err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	if len(b) > MaxCommand {
		return nil, fmt.Errorf("encode command: %d bytes, at most %d are allowed", len(b), MaxCommand)
	}
	return b, nil
}

// DecodeCommand is the reverse of Encode. For a command of a newer version the error wraps ErrNewer, and the caller
// skips it; unknown fields inside a known command are ignored.
func DecodeCommand(b []byte) (Command, error) {
	var e envelope
	if err := decodeVersioned(b, MaxCommand, commandVersion, &e); err != nil {
		return Command{}, fmt.Errorf("decode command: %w", err)
	}
	switch n := e.countSetFields(); {
	case n == 0:
		return Command{}, fmt.Errorf("decode command: no known field is set: %w", ErrNewer)
	case n > 1:
		return Command{}, fmt.Errorf("decode command: %d fields are set, exactly one is allowed", n)
	}
	return e.Command, nil
}

// decodeVersioned reads a JSON object of at most limit bytes into out. It fails if the version in the field "v" is above
// maxVersion. The version is read first, because the other fields of a newer version may have other types.
func decodeVersioned(b []byte, limit, maxVersion int, out any) error {
	if len(b) > limit {
		return fmt.Errorf("more than %d bytes", limit)
	}
	var head struct {
		V int `json:"v"`
	}
	if err := json.Unmarshal(b, &head); err != nil {
		return err
	}
	switch {
	case head.V < 1:
		return fmt.Errorf("version %d, at least 1 is allowed", head.V)
	case head.V > maxVersion:
		return fmt.Errorf("version %d, this release reads %d: %w", head.V, maxVersion, ErrNewer)
	}
	return json.Unmarshal(b, out)
}

// countSetFields returns how many fields of c are not nil. A valid command has exactly one.
func (c Command) countSetFields() int {
	n := 0
	for _, field := range reflect.ValueOf(c).Fields() {
		n += boolToInt(!field.IsNil())
	}
	return n
}
