package oneline

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"testing"
	"time"
)

func TestClean(t *testing.T) {
	for text, want := range map[string]string{
		"grün  …":          "grün  …",
		"a\x1b[2Jb":        "a [2Jb",
		"a\u009b2J\u0085b": "a 2J b",
		"a\x9b2J":          "a\ufffd2J",
		"a\u202eb\u2066c":  "a b c",
		"a\u200bb\ufeffc":  "a b c",
		"a\u3164b\ufe0fc":  "a b c",
		"a\r\nb\u2028c":    "a  b c",
	} {
		if got := Clean(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
		if got := Of(text); got != Clean(got) {
			t.Errorf("Of(%q) = %q", text, got)
		}
	}
	if got := CleanLines("a\r\n\tb\x1b"); got != "a \n\tb " {
		t.Errorf("CleanLines: %q", got)
	}
}

func TestCleanError(t *testing.T) {
	if err := CleanError(fmt.Errorf("a\x1b: %w", io.EOF)); err.Error() != "a : EOF" || !errors.Is(err, io.EOF) {
		t.Errorf("%q", err)
	}
}

func TestCleanFields(t *testing.T) {
	type inner struct{ Text string }
	type message struct {
		inner
		Next, None *inner
		List       []inner
		ByName     map[string]inner
		At         time.Time
	}
	at := time.Now()
	fill := func(s string) message {
		return message{inner{s}, &inner{s}, nil, []inner{{s}}, map[string]inner{s: {s}}, at}
	}
	got := fill("a\x1bb")
	CleanFields(&got, Clean)
	if !reflect.DeepEqual(got, fill("a b")) {
		t.Errorf("%+v", got)
	}
}

// TestCleanFieldsAllocatesNothing: it runs for each poll and each entry of the log.
func TestCleanFieldsAllocatesNothing(t *testing.T) {
	message := &struct {
		Name   string
		Checks []struct{ Name, Output string }
	}{Name: "lb1", Checks: make([]struct{ Name, Output string }, 8)}
	if count := testing.AllocsPerRun(10, func() { CleanFields(message, Clean) }); count > 0 {
		t.Errorf("%v allocations", count)
	}
}
