package view_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

func TestWithoutRemovalKeepsTheRestOfTheRemedy(t *testing.T) {
	plain := view.NewSharedFinding(view.Unanswered, "lb2", "{subject} [does|do] not answer").AddSentence("More").
		Advise("start it: %s", remedy.Command("start"))
	addTransfer := func(f view.Finding) view.Finding {
		return f.WithAdvice(f.Advice().Append(". Or: %s", remedy.Command("transfer")))
	}
	onSubject := plain.AdviseOnSubject("look at {subject}")
	for name, tc := range map[string]struct{ given, want view.Finding }{
		"at the end":    {plain.AdviseRemoval(), plain},
		"in the middle": {addTransfer(plain.AdviseRemoval()), addTransfer(plain)},
		"no removal":    {onSubject, onSubject},
	} {
		got := sendAsJSON(t, tc.given).WithoutRemoval()
		if want := sendAsJSON(t, tc.want); !reflect.DeepEqual(got, want) || got.AdvisesRemoval() {
			t.Errorf("%s:\ngot  %+v\nwant %+v", name, got, want)
		}
	}
}

func TestWithoutRemovalNeedsOnlyTheCommands(t *testing.T) {
	const advice = `wake it: \"start\". Other words: \"sudo buoy remove lb2\" and \"sudo buoy invite\"`
	const sent = `{"code": "unanswered", "member": "lb2", "text": "lb2 is silent; ` + advice + `",
		"remedy": "` + advice + `", "commands": ["start", "sudo buoy remove lb2", "sudo buoy invite"]}`
	var f view.Finding
	if err := json.Unmarshal([]byte(sent), &f); err != nil {
		t.Fatal(err)
	}
	got := f.WithoutRemoval()
	if got.Text != `lb2 is silent; wake it: "start"` || !slices.Equal(got.Commands, []string{"start"}) {
		t.Errorf("got %+v", got)
	}
	if !f.AdvisesRemoval() {
		t.Error("the original has lost its advice")
	}
}
