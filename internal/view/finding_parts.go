package view

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// Parts are what the Text of a Finding is composed of, apart from the remedy. Programs compare the Cause and the Args, never the
// sentences.
type Parts struct {
	// Cause may be empty if the Code has only one cause. Args are the values that the Statement names, apart from the subject.
	Cause Cause    `json:"cause,omitempty"`
	Args  []string `json:"args,omitempty"`
	// Statement is the sentence that says what is wrong. Output follows it after a colon, and is what a check or an error says.
	Statement string `json:"statement"`
	Output    string `json:"output,omitempty"`
	// Outlook has further sentences, such as what happens to the address.
	Outlook []string `json:"outlook,omitempty"`
	// ListStatement is the Statement for several subjects. Only findings that have it are merged. ListRemedy is the same for a remedy
	// that names the subject.
	ListStatement ListWording `json:"list_statement,omitempty"`
	ListRemedy    ListWording `json:"list_remedy,omitempty"`
	// IsUnexplained says that buoy knows no remedy for the Cause, so that another finding may name what is behind it.
	IsUnexplained bool `json:"unexplained,omitempty"`
}

// ListWording is a text about a list of subjects. The list belongs between each two elements.
type ListWording []string

// Subject stands for the subject in the format of NewSharedFinding.
const Subject = "{subject}"

// numberForms matches the singular and the plural of a word in a format, such as [is|are].
var numberForms = regexp.MustCompile(`\[(.*?)\|(.*?)\]`)

// The replacements for numberForms.
const singular, plural = "$1", "$2"

// formatWording formats the text around each Subject in format, in the singular or the plural.
func formatWording(format, number string, args []any) ListWording {
	const gap = "\x00" // The args may contain the word Subject, but no control character.
	format = strings.ReplaceAll(numberForms.ReplaceAllString(format, number), Subject, gap)
	return strings.Split(fmt.Sprintf(format, args...), gap)
}

// NewSharedFinding returns a Finding about member that people see only once if other members have it too, with the same args. The
// format is that of fmt.Sprintf, and has Subject and words such as [is|are] in addition.
func NewSharedFinding(code Code, member, format string, args ...any) Finding {
	f := NewFinding(code, strings.Join(formatWording(format, singular, args), member)).About(member)
	f.ListStatement = formatWording(format, plural, args)
	return f.Because("", args...)
}

// AdviseOnSubject is Advise for a remedy that names the Subject.
func (f Finding) AdviseOnSubject(format string, args ...any) Finding {
	advice := remedy.Advise(format, args...)
	wording := formatWording(format, plural, args)
	advice.Text = strings.Join(wording, f.Member)
	f = f.WithAdvice(advice)
	f.ListRemedy = wording
	return f
}

// Because returns f with a Cause, and with further Args.
func (f Finding) Because(cause Cause, args ...any) Finding {
	f.Cause, f.Args = cause, slices.Clone(f.Args)
	for _, arg := range args {
		f.Args = append(f.Args, fmt.Sprint(arg))
	}
	return f
}

// WithOutput returns f with the output of a check, or the text of an error.
func (f Finding) WithOutput(output string) Finding {
	f.Output = output
	return f.composeText()
}

// ContinueStatement returns f with more at the end of its Statement.
func (f Finding) ContinueStatement(more string) Finding {
	f.Statement += more
	f.ListStatement = slices.Clone(f.ListStatement)
	if len(f.ListStatement) > 0 {
		f.ListStatement[len(f.ListStatement)-1] += more
	}
	return f.composeText()
}

// AddSentence returns f with one more sentence in its Outlook.
func (f Finding) AddSentence(format string, args ...any) Finding {
	f.Outlook = append(slices.Clone(f.Outlook), fmt.Sprintf(format, args...))
	return f.composeText()
}

// composeText returns f with the Text that its parts and its remedy make.
func (f Finding) composeText() Finding {
	f.Text = f.Fact()
	if f.Remedy != "" {
		f.Text += "; " + f.Remedy
	}
	return f
}

// Fact returns the text without the remedy.
func (p Parts) Fact() string {
	return strings.Join(slices.Concat([]string{p.describeCause()}, p.Outlook), ". ")
}

// describeCause returns the Statement with the Output.
func (p Parts) describeCause() string {
	if p.Output == "" {
		return p.Statement
	}
	return p.Statement + ": " + p.Output
}

// IsZero reports whether p is nothing but a Statement. The JSON then leaves it out.
func (p Parts) IsZero() bool {
	return p.Cause == "" && p.Output == "" && len(p.Args)+len(p.Outlook)+len(p.ListStatement)+len(p.ListRemedy) == 0 && !p.IsUnexplained
}

// listKeys returns what identifies the fault that p describes. Only the Statement can do that if there are no other parts.
func (p Parts) listKeys() []string {
	if p.IsZero() {
		return []string{p.Statement}
	}
	return append([]string{string(p.Cause), p.Output}, p.Args...)
}

// HasSameCause reports whether p and other describe the same fault, whoever has it.
func (p Parts) HasSameCause(other Parts) bool { return slices.Equal(p.listKeys(), other.listKeys()) }

// IsSame reports whether f and other are about the same fault of the same subject.
func (f Finding) IsSame(other Finding) bool {
	return f.Code == other.Code && f.Member == other.Member && f.Address == other.Address && f.HasSameCause(other.Parts)
}

// Key returns a text that is equal for all findings for which IsSame is true. It is also equal for all failures of one target of alerts,
// whose errors differ in such things as a port or the ID of a mail.
func (f Finding) Key() string {
	if f.Code == CannotAlert {
		f.Output = ""
	}
	return fmt.Sprintf("%s %q %s %q", f.Code, f.Member, f.Address, f.listKeys())
}

// subject returns the name of the member that f is about, or else its address.
func (f Finding) subject() string { return cmp.Or(f.Member, f.Address.String()) }
