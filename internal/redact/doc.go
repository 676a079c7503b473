// Package redact removes secrets from text that buoy has not written itself: the output of other programs, and
// quotations from files. Callers redact such text where it enters buoy, and before they shorten it, so that no part of
// a secret is left. The rules would damage buoy's own sentences, so [Sprintf] makes the messages that quote such
// text.
//
// A secret is recognised in one of four ways:
//
//   - This process has read it, or has it in its environment (known.go).
//   - It has a label, as in token=… or curl -u … (labels.go). It is then removed from the rest of the text too,
//     because a shell's trace shows a value once with the variable's name, and again as an argument.
//   - It has a telling form, such as that of a cluster secret (forms.go).
//   - It is the query of a URL (query.go).
//
// The rest of the text stays, because it says what has failed. The time grows in proportion to the length of the text.
package redact
