package aws

import (
	"net/http"
	"sync"
	"time"
)

// cloudClock tells Amazon's time. It counts from the last answer by the monotonic clock, so it does not matter if this machine's
// clock is wrong or is set. It is safe for concurrent use.
type cloudClock struct {
	mu         sync.Mutex
	told       time.Time // the time in the last answer; zero before the first
	receivedAt time.Time
	fromAPI    bool // the API has told the time, which counts more than the metadata service's
}

// now returns Amazon's time, or this machine's before any answer.
func (c *cloudClock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.told.IsZero() {
		return time.Now().UTC()
	}
	return c.told.Add(time.Since(c.receivedAt)).UTC()
}

// learnFromAPI takes the time from the headers of an answer of the API.
func (c *cloudClock) learnFromAPI(h http.Header) { c.learnTime(h, true) }

// learnFromMetadata takes the time from the headers of an answer of the metadata service, unless the API has told it. So even the
// first signature has the right time.
func (c *cloudClock) learnFromMetadata(h http.Header) { c.learnTime(h, false) }

func (c *cloudClock) learnTime(h http.Header, fromAPI bool) {
	told, err := http.ParseTime(h.Get("Date"))
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && (fromAPI || !c.fromAPI) {
		c.told, c.receivedAt, c.fromAPI = told, time.Now(), fromAPI
	}
}
