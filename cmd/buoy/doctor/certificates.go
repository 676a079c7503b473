package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

const certificateCheck = "certificate"

// examineCertificates examines the certificates that clients get from this machine.
func (d *doctor) examineCertificates(ctx context.Context) []Finding {
	inspected := hostcheck.InspectCertificates(ctx, d.Config, d.AsRoot.Sites)
	if inspected.Fault == nil {
		inspected.Fault = hostcheck.CheckDefaultCertificate(ctx, d.Config)
	}
	return d.describeCertificates(inspected)
}

// describeCertificates returns the findings about the doctor's own scan.
func (d *doctor) describeCertificates(inspected hostcheck.Certificates) (found []Finding) {
	if len(inspected.Retired) > 0 && inspected.State == fsm.CertificateValid {
		const format = "clients still get long expired certificates, whose sites count as retired: %s. The address " +
			"does not fail back to a balancer that has more of them than the holder"
		found = append(found, newOK(certificateCheck, format, strings.Join(inspected.Retired, ", ")))
	}
	hasExpired := errors.Is(inspected.Fault, hostcheck.ErrExpired)
	if err := inspected.Fault; err != nil {
		found = append(found, newProblemFromError(certificateCheck, err, "").withCode(view.Certificate, hasExpired))
	}
	if inspected.IsUnfinished && !hasExpired {
		found = append(found, d.quoteDaemonsCertificate(inspected.Fault != nil)...)
	}
	// While HAProxy is down, other findings say why the scan does not get far.
	if inspected.Checked < inspected.Names && (inspected.Checked > 0 || d.passesAnyCheck()) {
		found = append(found, d.describeUnfinishedScan(inspected))
	}
	return found
}

// quoteDaemonsCertificate returns what the daemon of this machine has found, whose scan has time for all names.
// hasOwnFault says that the doctor has a finding too, to which only an expired certificate adds something.
func (d *doctor) quoteDaemonsCertificate(hasOwnFault bool) []Finding {
	status, _ := d.status() // Another finding has the error.
	for _, p := range status.Problems {
		hasExpired := p.Cause == view.CauseExpired
		if p.Code == view.Certificate && p.Member == status.Self && (hasExpired || !hasOwnFault) {
			return []Finding{d.convertFinding(certificateCheck, p).withCode(view.Certificate, hasExpired)}
		}
	}
	return nil
}

// describeUnfinishedScan says how far the scan has come, and how to make it quick if the number of names is the cause.
func (d *doctor) describeUnfinishedScan(inspected hostcheck.Certificates) Finding {
	fact := fmt.Sprintf("only %d of %d names were checked in time; the daemon goes on until it has checked all",
		inspected.Checked, inspected.Names)
	i := slices.IndexFunc(d.Config.Checks, func(c config.Check) bool { return c.HAProxy != nil })
	if i < 0 || inspected.IsListed || inspected.Checked == 0 {
		return newSkipped(certificateCheck, fact)
	}
	const todo = "to make the check quick, let HAProxy list its certificates: write `level operator` instead of " +
		"`level user` in the line `stats socket %s` of haproxy.cfg, then: \"sudo systemctl reload haproxy\""
	return newWarning(certificateCheck, fmt.Sprintf(todo, d.Config.Checks[i].HAProxy.Socket), "%s", fact)
}
