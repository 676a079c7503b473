//go:build full

package peernet

import (
	"strings"
	"testing"
)

// TestCodeOfAnotherMember: every member takes the code, which is still for one machine, and nobody else gets an answer.
func TestCodeOfAnotherMember(t *testing.T) {
	all, _ := members(t, 3)
	lb1, lb2 := all[0], all[1]
	secret := strings.Repeat("the secret", 10000)
	code := invite(t, lb1, secret)
	for _, p := range []*testPort{lb2, lb1, lb2} {
		if answer, err := redeemFrom(t, "127.0.0.1", p, code); err != nil || len(answer.Files) != 1 || answer.Files[0].Text != secret {
			t.Errorf("got %d files, %v", len(answer.Files), err)
		}
	}
	for _, p := range []*testPort{lb2, lb1} {
		_, err := redeemFrom(t, "127.0.0.2", p, code)
		wantReason(t, err, CodeUsed, "127.0.0.1 used this code")
		_, err = redeemFrom(t, "127.0.0.1", p, someCode)
		wantReason(t, err, CodeUnknown, "does not know this code")
	}
	awaitLog(t, lb2.log, errUnknownCode.Error())
	awaitLog(t, lb1.log, `a machine got no answer for its code: from=127.0.0.2 name=lb9 reason="127.0.0.1 used this code a minute ago"`)

	proof := proofOf(t, code) // its name is sent in clear, and opens nothing
	proof.leaf = proofOf(t, someCode).leaf
	if answer, err := proof.fetchAnswer(t.Context(), dialRaw(t, "127.0.0.1", lb2.addr), InviteRequest{}); err == nil {
		t.Errorf("the name of a code is enough for %+v", answer)
	}
}
