package report

import (
	"strings"
	"testing"
	"time"
)

// The README may say "no move" only if no sample had one.
func TestFailoversTellOfEachMove(t *testing.T) {
	stayed := []Trial{{Outage: new(30.0)}, {Outage: new(10.0)}, {Outage: new(20.0)}}
	movedOnce := []Trial{{Outage: new(100.0)}, {Outage: new(3100.0), Moves: 1}, {Outage: new(200.0)}}
	f := Failovers{Systems: []string{"a", "b"}, Rows: []OutageRow{{Fault: "crash", Cloud: 3 * time.Second, Systems: [][]Trial{stayed, movedOnce}}}}
	if got, want := string(f.Headline()), "| crash | 20 ms, no move | 200 ms |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("the headline lacks %q:\n%s", want, got)
	}
	for _, want := range []string{"| 20 / 30 ms (0) | 200 ms / 3.10 s (0–1) |", "of 3 samples", "The cloud takes 3 s."} {
		if got := string(f.Markdown()); !strings.Contains(got, want) {
			t.Errorf("the table lacks %q:\n%s", want, got)
		}
	}
}

func TestCaptionWithoutACloud(t *testing.T) {
	f := Failovers{Systems: []string{"a"}, Rows: []OutageRow{{Fault: "hang", Systems: [][]Trial{{{Outage: new(30.0)}}}}}}
	if got := string(f.Markdown()); strings.Contains(got, "cloud") || !strings.Contains(got, "in a sample. Measured on") {
		t.Errorf("want a caption without the sentence about the cloud:\n%s", got)
	}
}

func TestHeadlineHasTheWorseVariant(t *testing.T) {
	short, long := []Trial{{Outage: new(30.0)}}, []Trial{{Outage: new(200.0)}}
	f := Failovers{Systems: []string{"a", "b"}, Rows: []OutageRow{
		{Fault: "hang", Systems: [][]Trial{short, long}}, {Fault: "busy", Systems: [][]Trial{long, short}, IsVariant: true},
	}}
	if got, want := string(f.Headline()), "| hang | 200 ms, no move | 200 ms, no move |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("the headline lacks %q:\n%s", want, got)
	}
	if got := string(f.Markdown()); !strings.Contains(got, "| hang | 30 /") || !strings.Contains(got, "| busy | 200 /") {
		t.Errorf("the table lacks a row:\n%s", got)
	}
}
