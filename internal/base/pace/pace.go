// Package pace decides how soon an action may be repeated: an attempt that has failed, or a line in
// the log.
package pace

import (
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Backoff returns the pause before a retry. The parameter "retries" counts the earlier retries in a
// row. The pause is first if there were none, and doubles with each retry until it reaches limit.
func Backoff(first, limit time.Duration, retries int) time.Duration {
	retries = max(retries, 0)
	if first > limit>>retries {
		return limit
	}
	return first << retries
}

// Jitter returns a random duration between d/2 and 3d/2, so that processes that have failed
// together do not retry together. d must be positive.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// A Throttle limits how often an action runs. The zero value allows the first action. A Throttle is
// safe for concurrent use.
type Throttle struct{ last atomic.Pointer[time.Time] }

// Allow reports whether interval has passed since Allow last returned true.
func (t *Throttle) Allow(interval time.Duration) bool {
	last := t.last.Load()
	return (last == nil || time.Since(*last) >= interval) && t.last.CompareAndSwap(last, new(time.Now()))
}

// maxCauses limits the memory of a Causes, and the lines that it allows in a minute.
const maxCauses = 64

// Causes limits log lines to one a minute for each cause, so that a frequent cause does not hide a
// rare one. The zero value is ready for use, and safe for concurrent use.
type Causes struct {
	mu    sync.Mutex
	since time.Time       // the start of the current minute
	seen  map[string]bool // the causes of that minute
}

// Allow reports whether cause should be logged now. Only the text before the first digit or
// quoted value identifies a cause, because values vary.
func (c *Causes) Allow(cause string) bool {
	cause, _, _ = strings.Cut(cause, " '")
	if before, _, isQuoted := strings.Cut(cause, `"`); isQuoted {
		cause = before + `"` // A wrong text and a wrong number in the same place are two causes.
	}
	if i := strings.IndexAny(cause, "0123456789"); i >= 0 {
		cause = cause[:i]
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.since) >= time.Minute {
		c.since, c.seen = time.Now(), map[string]bool{}
	}
	if c.seen[cause] || len(c.seen) == maxCauses {
		return false
	}
	c.seen[cause] = true
	return true
}
