package fsm

// HTTPSPort is the Name of the Backend for port 443, which is the only port whose certificates buoy checks.
const HTTPSPort = portPrefix + "443"

// CertificateState says whether a balancer has a valid certificate for its clients. It is empty if buoy sees no certificate
// there, as with plain HTTP or TLS passthrough, and in the reports of releases that do not send it.
type CertificateState string

// The states of a balancer's certificates, from best to worst.
const (
	// CertificateValid means that at least one certificate on HTTPSPort has not expired.
	CertificateValid CertificateState = "valid"
	// CertificateUnchecked means that HAProxy has just started or reloaded, or that the scan of its certificates is
	// unfinished and has seen no valid one.
	CertificateUnchecked CertificateState = "unchecked"
	// CertificateDoubtful means that buoy sees only expired certificates, and may have missed others. It is also the state for
	// BrokenAfter after the last certificate has expired, and after it has been replaced.
	CertificateDoubtful CertificateState = "doubtful"
	// CertificateExpired means that all certificates on HTTPSPort have expired.
	CertificateExpired CertificateState = "expired"
)

// Certificate returns the state of the certificates of the node's HAProxy, or "" if r says nothing about them.
func (r *Report) Certificate() CertificateState {
	if r == nil || r.Service == nil {
		return ""
	}
	return r.Service.Certificate
}
