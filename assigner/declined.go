package assigner

import (
	"context"
	"fmt"
	"net/netip"
	"time"
)

// With Request.Sparing, these answers of the cloud are used again while it keeps declining a claim.
const (
	holderLifetime    = 30 * time.Second
	diagnosisLifetime = 2 * time.Minute
)

// declinedClaim describes an address whose claim the cloud has declined, although no action ran on the address.
type declinedClaim struct {
	holder string    // the instance that has the address; "" if it is unassigned
	readAt time.Time // when the cloud named that holder
}

func (d declinedClaim) isSet() bool { return !d.readAt.IsZero() }

// recallDeclinedClaim returns the last attempt's declined claim if the next claim needs no verification before it, and
// otherwise the zero value. It reads the holder after holderLifetime, because somebody may have moved the address.
func (a *attempt) recallDeclinedClaim(ctx context.Context) declinedClaim {
	declined := a.Before.declined
	if !declined.isSet() || declined.holder == a.Instance {
		return declinedClaim{}
	}
	if time.Since(declined.readAt) >= holderLifetime {
		holding, err := a.provider.Holder(WithUrgency(WithRoutine(ctx)), a.IP)
		if err != nil || holding != (Holding{Instance: declined.holder}) {
			return declinedClaim{}
		}
		declined.readAt = time.Now()
		a.outcome.Away = true
	}
	a.outcome.From = declined.holder
	return declined
}

// explainDeclinedClaim returns the error for a declined claim of an unlocked address, with the reason if the provider
// finds it. The next attempt will know the claim, unless the cloud has failed to answer.
func (a *attempt) explainDeclinedClaim(ctx context.Context, refusal error, declined declinedClaim) error {
	var err error
	if reason := a.diagnose(ctx); reason == nil {
		err = a.classifyRefusal(refusal, time.Now())
	} else if classified := classifyError(ctx, "", reason); classified.Class == Pending {
		err = a.classifyRefusal(fmt.Errorf("%w (%w)", reason, refusal), time.Now())
	} else {
		classified.Err = fmt.Errorf("%w (%w)", reason, refusal)
		err = classified
	}
	if class := ClassOf(err); class == Pending || class == Own {
		a.after.declined, a.outcome.Declined = declined, true
	}
	return err
}

type diagnosisKey struct {
	ip       netip.Addr
	instance string
}

// diagnosis is a result of [Diagnoser].
type diagnosis struct {
	reason error
	at     time.Time
}

// diagnose returns why the cloud has declined the claim, or nil if the provider finds no reason.
func (a *attempt) diagnose(ctx context.Context) error {
	diagnoser, ok := a.provider.(Diagnoser)
	if !ok {
		return nil
	}
	key := diagnosisKey{a.IP, a.Instance}
	stored, _ := a.diagnoses.Load(key)
	last, _ := stored.(diagnosis)
	if a.Sparing && a.Before.declined.isSet() && time.Since(last.at) < diagnosisLifetime {
		return last.reason
	}
	reason := diagnoser.Diagnose(ctx, a.IP, a.Instance)
	a.diagnoses.Store(key, diagnosis{reason, time.Now()})
	return reason
}
