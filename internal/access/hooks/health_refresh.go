package hooks

import (
	"errors"
	"strings"
	"sync/atomic"
	"time"
)

// refreshMemory is how long RefreshErr reports a failure. It exceeds the time after which a failed
// refresh is repeated.
const refreshMemory = 90 * time.Second

// refreshFailures has the latest failure of the refresh hooks for each of the two possible effects.
// It is safe for concurrent use.
type refreshFailures struct {
	endedAccess atomic.Pointer[timedFailure] // ErrUnauthorized, which ends the client's access
	keptAccess  atomic.Pointer[timedFailure] // any other failure
}

type timedFailure struct {
	failure *failure
	at      time.Time
}

// isRecent reports whether RefreshErr must report f, which may be nil.
func (f *timedFailure) isRecent() bool { return f != nil && time.Since(f.at) < refreshMemory }

func (r *refreshFailures) note(f *failure) {
	latest := &timedFailure{failure: f, at: time.Now()}
	if errors.Is(f, ErrUnauthorized) {
		r.endedAccess.Store(latest)
	} else {
		r.keptAccess.Store(latest)
	}
}

// RefreshErr returns the recent failures of the refresh hooks and their effects, or nil. Unlike
// Err, it also reports a hook that fails for only one user, because no client would report that
// failure.
func (c *Client) RefreshErr() error {
	var texts []string
	if f := c.refreshFailures.keptAccess.Load(); f.isRecent() {
		texts = append(texts, f.failure.Error()+", so a client keeps its access beyond its expiry")
	}
	if f := c.refreshFailures.endedAccess.Load(); f.isRecent() {
		texts = append(texts, f.failure.Error()+", so a client had to connect or subscribe again")
	}
	if len(texts) == 0 {
		return nil
	}
	return errors.New(strings.Join(texts, "; "))
}
