package fsm

import (
	"encoding/json"
	"testing"

	"github.com/hashicorp/raft"
)

// TestPinsAsReleased: a stored log must give the same pins in each release, and so must the members of a mixed cluster.
// If this test fails, what is new belongs into the entries, or into what only the leader decides.
func TestPinsAsReleased(t *testing.T) {
	f := New()
	for i, c := range []struct{ entry, pins, pinned string }{
		{`{"claim":{"ip":"::1","holder":"a"}}`, `{}`, ""},
		{`{"claim":{"ip":"::2","holder":"b"}}`, `{}`, ""},
		{`{"claim":{"ip":"::3","holder":"c"}}`, `{}`, ""},
		{`{"handover":{"from":"a","to":"b","ip":"::1","requested":true}}`, `{"::1":"b","::2":"b","::3":"c"}`, ""},
		{
			`{"ticket":{"epoch":1,"node":"a","seq":1,"order":{"ip":"::3","from":"c","to":"a"}}}`,
			`{"::1":"b","::2":"b"}`, "",
		},
		{`{"handover":{"from":"b","to":"a","ip":"::1"}}`, `{"::2":"b"}`, ""},
		{`{"handover":{"from":"b","to":"b","ip":"::2","requested":true}}`, `{"::1":"a","::2":"b","::3":"c"}`, ""},
		{`{"remove":{"member":"b"}}`, `{"::1":"a","::3":"c"}`, ""},
		{`{"handover":{"from":"a","to":"c","requested":true}}`, `{"::1":"a","::3":"c"}`, "c"},
		{
			`{"ticket":{"epoch":1,"node":"a","seq":2,"order":{"ip":"::2","from":"b","to":"a","other":true}}}`,
			`{"::1":"a","::3":"c"}`, "c",
		},
		{
			`{"ticket":{"epoch":1,"node":"a","seq":3,"order":{"ip":"::1","from":"c","to":"a"}}}`,
			`{"::1":"a","::3":"c"}`, "",
		},
		{`{"handover":{"from":"a","to":"a","chosen":"c"}}`, `{"::1":"a","::3":"c"}`, "c"},
		{`{"leads":{"member":"b"}}`, `{"::1":"a","::3":"c"}`, ""},
	} {
		f.Apply(&raft.Log{Index: uint64(i + 1), Term: 1, Data: []byte(`{"v":1,` + c.entry[1:])})
		pins, err := json.Marshal(f.State().Pins)
		if err != nil || string(pins) != c.pins || f.State().Pinned != c.pinned {
			t.Errorf("after %s: %s and %q, %v; want %s and %q", c.entry, pins, f.State().Pinned, err, c.pins, c.pinned)
		}
	}
}
