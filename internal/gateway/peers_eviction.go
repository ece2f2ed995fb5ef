package gateway

import (
	"sync"
	"sync/atomic"

	"gopush/internal/fair"
)

// replaceable is a set of connections, from all loops, that are waiting for their peers and may be
// closed in favor of new ones. To make room, the set picks the client address with the most
// connections and closes its oldest connection.
type replaceable struct {
	most   int          // size at which adding a connection closes another, or 0; set by New
	gaveUp atomic.Int64 // number of connections closed in favor of others

	mu sync.Mutex
	in fair.Crowd[func()] // each function closes its connection without blocking
}

// seat is the entry of a connection in a replaceable.
type seat = fair.Place[func()]

// enter adds a connection from the given address. The function argument must close that connection.
// The caller must later pass the returned entry to r.leave.
func (r *replaceable) enter(from fair.Address, closes func()) *seat {
	if r.most > 0 {
		r.makeRoom(r.most - 1)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.in.Add(from, closes)
}

// leave removes a connection from r. It does nothing if s is nil.
func (r *replaceable) leave(s *seat) {
	if s == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.in.Remove(s)
}

// makeRoom closes one connection if the number of connections in r exceeds the argument "few". It
// reports whether it closed one.
func (r *replaceable) makeRoom(few int) bool {
	r.mu.Lock()
	if r.in.Len() <= few {
		r.mu.Unlock()
		return false
	}
	closes, _ := r.in.GiveUp()
	r.mu.Unlock()
	r.gaveUp.Add(1)
	closes()
	return true
}

// size returns the number of connections in r.
func (r *replaceable) size() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(r.in.Len())
}
