package view

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file has what findings need to pass between processes, which may run different releases.

// UnmarshalJSON decodes a Finding. The JSON has no Parts if they are only a Statement (see Parts.IsZero), so the
// Statement is then taken from the text.
func (f *Finding) UnmarshalJSON(b []byte) error {
	type plainFinding Finding // It lacks this method, so it gets the default decoding.
	err := json.Unmarshal(b, (*plainFinding)(f))
	if f.Statement == "" {
		f.Statement = strings.TrimSuffix(f.Text, "; "+f.Remedy)
	}
	return err
}

// AddFindings adds the findings about a member's own machine to c, the member's answer to a probe.
func AddFindings(c *fsm.Contact, found []Finding) {
	for _, f := range found {
		parts, _ := json.Marshal(f.Parts) // Strings always have a JSON form.
		c.Findings = append(c.Findings, fsm.Finding{
			Code: string(f.Code), Member: f.Member, Fact: f.Fact(), Remedy: f.Remedy, Commands: f.Commands,
			Repair: string(f.Repair), Details: f.Details, Address: f.Address, Parts: parts,
		})
	}
}

// FindingsIn returns the findings that a member has sent in c, its answer to a probe. It is the reverse of AddFindings.
func FindingsIn(c fsm.Contact) (found []Finding) {
	for _, sent := range c.Findings {
		f := NewFinding(cmp.Or(Code(sent.Code), Other), "").About(sent.Member).At(sent.Address)
		f = f.WithAdvice(remedy.Advice{Text: sent.Remedy, Commands: sent.Commands})
		if json.Unmarshal(sent.Parts, &f.Parts) != nil || f.Statement == "" {
			f.Parts = Parts{Statement: sent.Fact}
		}
		oneline.CleanFields(&f.Parts, oneline.Clean) // They were still encoded when the rest of c was cleaned.
		found = append(found, f.composeText().WithRepair(Repair(sent.Repair)).WithDetails(sent.Details))
	}
	return found
}
