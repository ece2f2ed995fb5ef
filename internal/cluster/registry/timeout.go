package registry

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// Timeout is the session timeout of a process: how long it stays registered after its last contact
// with the registry. Servers have their own bounds (by default, ZooKeeper grants 4 s to 40 s, and
// etcd at least 2 s), so the effective value is known only after a session has begun. Timeout is
// safe for concurrent use.
type Timeout struct {
	log       *slog.Logger
	requested time.Duration
	granted   atomic.Int64 // the granted timeout in nanoseconds; 0 until a server grants one
}

// NewTimeout returns a Timeout for the session timeout that this node asks the registry to grant.
func NewTimeout(requested time.Duration, log *slog.Logger) *Timeout {
	return &Timeout{log: log, requested: requested}
}

// Get returns the granted timeout, or the requested one if none was granted yet.
func (t *Timeout) Get() time.Duration {
	if d := time.Duration(t.granted.Load()); d > 0 {
		return d
	}
	return t.requested
}

// SetGranted records the timeout that a server has granted, and logs it if it has changed.
func (t *Timeout) SetGranted(d time.Duration) {
	if d <= 0 {
		return
	}
	before := time.Duration(t.granted.Swap(int64(d)))
	if before == d {
		return
	}

	if d == t.requested {
		t.log.Info("session timeout granted: the keys of a failed node move to other nodes after this time", "timeout", d)
	} else {
		t.log.Warn("the registry grants another session timeout than cluster.session_timeout: the keys of a failed node move to other nodes after this time",
			"timeout", d, "asked", t.requested)
	}
}
