package hooks

import (
	"cmp"
	"fmt"
	"net/url"
	"sync"
	"time"
)

const (
	// minFailures is how many calls in a row must fail before a hook counts as failing.
	minFailures = 3
	// failureMemory is how long a hook counts as failing after its last call.
	failureMemory = 5 * time.Minute
)

// health tracks the hooks whose last call has failed. It keeps the URLs of a hook apart, so that a
// backend that works does not hide one that fails.
type health struct {
	mu      sync.Mutex
	streaks map[endpoint]streak
}

type endpoint struct {
	kind Kind
	url  string
}

// streak describes the consecutive failures of an endpoint.
type streak struct {
	count int
	last  *failure
	at    time.Time
}

// note records the outcome of a call. The failure is nil if the backend gave a valid answer.
func (h *health) note(e endpoint, f *failure) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f == nil {
		delete(h.streaks, e)
	} else {
		h.streaks[e] = streak{h.streaks[e].count + 1, f, time.Now()}
	}
}

// Err returns why a hook keeps failing, or nil if none does. The error names the backend's host,
// but not the rest of the URL, which may contain a secret.
func (c *Client) Err() error {
	c.health.mu.Lock()
	defer c.health.mu.Unlock()
	var first endpoint // The order is fixed, so that the text does not alternate between hooks.
	for e, s := range c.health.streaks {
		isFirst := first.url == "" || cmp.Or(cmp.Compare(e.kind, first.kind), cmp.Compare(e.url, first.url)) < 0
		if isFirst && s.count >= minFailures && time.Since(s.at) < failureMemory {
			first = e
		}
	}
	u, err := url.Parse(first.url)
	if first.url == "" || err != nil {
		return nil
	}
	f := c.health.streaks[first].last
	if f.result == resultUnreachable { // Other details may quote the backend's answer.
		return fmt.Errorf("%s: %w: %w", u.Host, f, f.detail)
	}
	return fmt.Errorf("%s: %w", u.Host, f)
}
