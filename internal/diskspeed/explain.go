package diskspeed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

var advice = remedy.Advise("stop what keeps that disk busy, or move the data directory to a faster disk")

// Warnings returns a warning about the disk of this node, which is called member, if the disk stays slow. The text has no
// measured time, because a finding with other arguments would count as a new finding.
func (m *Meter) Warnings(member string) []view.Finding {
	if !m.staysSlow() {
		return nil
	}
	const format = "the [disk|disks] of {subject} [is|are] slow: an fsync takes more than %d ms, which delays a failover"
	return []view.Finding{view.NewSharedFinding(view.SlowDisk, member, format, slowFsync.Milliseconds()).WithAdvice(advice)}
}

// ExplainTimeout adds to a timeout which disk is slow: that of this node, which is called member, or else one that a finding about
// the other members names. It returns err unchanged if err is not a timeout, or if another member has explained it already.
func (m *Meter) ExplainTimeout(err error, member string, others []view.Finding) error {
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if _, todo := remedy.Split(err); todo != "" {
		return err
	}
	if fsync := m.LatestWriteTime() / fsyncsPerWrite; fsync > slowFsync {
		explained := fmt.Errorf("%w. The disk of %s is slow: an fsync takes %v", err, member, fsync.Round(10*time.Millisecond))
		return remedy.Add(explained, "%s", advice)
	}
	for _, f := range others {
		if f.Code == view.SlowDisk {
			return remedy.Add(fmt.Errorf("%w. The disk of %s is slow", err, f.Member), "%s", advice)
		}
	}
	return err
}
