package occupancy

import (
	"slices"
	"sync"
	"time"
)

// A memberWatch notices when the nodes of the cluster change. It is safe for concurrent use.
type memberWatch struct {
	cfg *Config

	mu      sync.Mutex
	members []string // the names of the nodes, as observe last saw them
	change  hold     // the hold that began when that list last changed
}

// observe returns the cluster's nodes, and the hold that began when they last changed.
func (w *memberWatch) observe() ([]string, hold) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if members := w.cfg.Nodes.Members(); !slices.Equal(members, w.members) {
		now := time.Now()
		w.members = members
		w.change = hold{Begins: now.UnixMilli(), Ends: now.Add(w.cfg.Grace()).UnixMilli()}
	}
	return w.members, w.change
}
