package hooks

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A hook counts as failing after minFailures failed calls in a row, until failureMemory has
// passed without a call.
const (
	minFailures   = 3
	failureMemory = 5 * time.Minute
)

// streak describes the consecutive failures at one URL of a hook.
type streak struct {
	count int
	last  *failure
	at    time.Time
}

// reportedFailure returns a failure if err is the answer with which a backend reports an internal
// error of its own, and otherwise nil.
func reportedFailure(kind Kind, err error) *failure {
	if r, ok := errors.AsType[*Refusal](err); ok && r.Temporary && (r.Code == 100 || r.Code/100 == 5) {
		return &failure{kind, resultRefused, fmt.Sprintf("answers with the temporary error %d", r.Code), nil}
	}
	return nil
}

// note records the outcome of a call. The failure is nil if the backend gave a valid answer.
func (h *hook) note(url string, f *failure) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f == nil {
		delete(h.streaks, url)
	} else {
		h.streaks[url] = streak{h.streaks[url].count + 1, f, time.Now()}
	}
}

// Err returns why a hook keeps failing, or nil. It omits the URL, which may contain a secret.
func (c *Client) Err() error {
	for i := range c.hooks {
		c.hooks[i].mu.Lock()
		streaks := maps.Clone(c.hooks[i].streaks)
		c.hooks[i].mu.Unlock()
		for _, url := range slices.Sorted(maps.Keys(streaks)) {
			switch s := streaks[url]; {
			case s.count < minFailures || time.Since(s.at) > failureMemory:
			case s.last.result == resultUnreachable: // Other details may quote the backend's answer.
				return fmt.Errorf("%w: %w", s.last, s.last.detail)
			default:
				return s.last
			}
		}
	}
	return nil
}

// refreshMemory is how long RefreshErr reports a failure. It exceeds the time after which a failed
// refresh is repeated.
const refreshMemory = 90 * time.Second

// noteRefresh records f if it is the failure of a refresh hook. The argument may be nil.
func (c *Client) noteRefresh(f *failure) {
	switch {
	case f == nil || f.kind != Refresh && f.kind != SubRefresh:
	case errors.Is(f, ErrUnauthorized):
		c.refusedRefresh.Store(&streak{1, f, time.Now()})
	default:
		c.failedRefresh.Store(&streak{1, f, time.Now()})
	}
}

// RefreshErr returns the recent failures of the refresh hooks and their effects, or nil. Unlike
// Err, it also reports a hook that fails for only one user, because no client would report that
// failure.
func (c *Client) RefreshErr() error {
	var texts []string
	if s := c.failedRefresh.Load(); s != nil && time.Since(s.at) < refreshMemory {
		texts = append(texts, s.last.Error()+", so a client keeps its access beyond its expiry")
	}
	if s := c.refusedRefresh.Load(); s != nil && time.Since(s.at) < refreshMemory {
		texts = append(texts, s.last.Error()+", so a client had to connect or subscribe again")
	}
	if len(texts) == 0 {
		return nil
	}
	return errors.New(strings.Join(texts, "; "))
}
