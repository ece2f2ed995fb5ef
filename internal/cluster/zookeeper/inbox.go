package zookeeper

import (
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	// A session is replaced if the servers have refused it maxRefusals times in a row, over a
	// period of at least minRefusalTimeouts session timeouts. Servers refuse a session forever if
	// they have lost data that this process has seen. The minimum period is needed because servers
	// also refuse a session temporarily, while they start or have no quorum.
	maxRefusals        = 5
	minRefusalTimeouts = 5
)

// inbox collects the events of the ZooKeeper client until the registry's goroutine acts on them. It
// is safe for concurrent use.
type inbox struct {
	mu sync.Mutex

	// These events have occurred since the last call of applyTo.
	firedWatches []string // the paths whose watches have fired
	reconnected  bool     // the client has reconnected
	expired      bool     // the session has expired, and all watches with it

	refusals     int       // consecutive connections that did not establish a session
	firstRefusal time.Time // when the first of them was made
}

// add records an event.
func (in *inbox) add(e zk.Event) {
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case e.Type != zk.EventSession:
		in.firedWatches = append(in.firedWatches, e.Path)
	case e.State == zk.StateExpired:
		in.expired = true
	case e.State == zk.StateHasSession:
		in.reconnected = true
		in.refusals = 0
	case e.State == zk.StateConnected:
		// A connection counts as refused until StateHasSession follows.
		in.refusals++
		if in.refusals == 1 {
			in.firstRefusal = time.Now()
		}
	}
}

// applyTo marks the cached directories that the recorded events affect, so that they are read
// again. It then forgets these events.
func (in *inbox) applyTo(dirs map[string]*dir) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, path := range in.firedWatches {
		if d := dirs[path]; d != nil {
			d.watched = false
		}
	}
	for _, d := range dirs {
		if in.reconnected {
			d.stale = true
		}
		if in.expired {
			d.watched = false
		}
	}

	in.firedWatches = nil
	in.reconnected, in.expired = false, false
}

// isRefusedPermanently reports whether the servers seem to refuse the session permanently.
func (in *inbox) isRefusedPermanently(sessionTimeout time.Duration) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.refusals >= maxRefusals && time.Since(in.firstRefusal) >= minRefusalTimeouts*sessionTimeout
}
