package cloudhttp

import (
	"net/http"
	"strconv"
)

// quota is how many requests a token has left of its hourly limit. Other nodes may use the same token.
type quota struct{ left, limit int }

// isLow reports whether less than a fifth of the limit is left. A nil quota is unknown, and not low.
func (q *quota) isLow() bool { return q != nil && q.left < q.limit/5 }

// recordQuota stores the quota from the headers of an answer, and warns when it becomes low. It ignores a 429, whose
// headers may be about the limit per minute.
func (t *Transport) recordQuota(r *http.Response) {
	limit, err1 := strconv.Atoi(r.Header.Get("Ratelimit-Limit"))
	left, err2 := strconv.Atoi(r.Header.Get("Ratelimit-Remaining"))
	if err1 != nil || err2 != nil || limit < 1 || left < 0 || r.StatusCode == http.StatusTooManyRequests {
		return
	}
	q := &quota{left, limit}
	previous := t.quota.Swap(q)
	if q.isLow() && !previous.isLow() {
		t.options.Logger.Warn("few API requests are left for this token: does another program use it?", "remaining", left, "limit", limit)
	}
}

// Quota implements [assigner.Meter].
func (c *Cloud) Quota() (left, limit int, known bool) {
	q := c.Transport.quota.Load()
	if q == nil {
		return 0, 0, false
	}
	return q.left, q.limit, true
}
