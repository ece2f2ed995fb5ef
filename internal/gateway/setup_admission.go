package gateway

import (
	"math/rand/v2"
	"sync"
	"time"

	"gopush/internal/fair"
)

// When very many clients connect at once, as after a restart, connection setup is limited to the
// rate that the node can serve without hurting existing subscribers. All connections are accepted.
// While max_joining setup jobs are in progress, new connections wait, and their addresses take
// turns. If the wait would be long because the store is slow, clients are rejected with a retry
// time instead.
//
//	accept ─> first bytes ─> queue, by address ─> handshake, token check, catch-up ─> live
//	                                              (at most max_joining at once)
//
// A single address may use all of max_joining. So that such an address does not delay the others,
// the limit may be exceeded by a quarter, but only by addresses that use less than a quarter of it.
// A client that connects and sends nothing does not count.

// joining counts the connection setup jobs in progress on all loops.
type joining struct {
	mu       sync.Mutex
	most     int                  // max_joining; 0 means no limit. mu guards all fields.
	of       map[fair.Address]int // jobs in progress for each address
	underWay int                  // total number of jobs in progress
	taken    int                  // like bytesInTransit, but at most max_joining for each address
	ended    int64

	// The field "since" is the start of the current measuring interval. The field "before" is the
	// number of jobs that had ended by then.
	since  time.Time
	before int64
	rate   float64 // jobs finished per second; 0 if unknown
}

const (
	joinsEvery = 200 * time.Millisecond // shortest interval over which the rate is measured
	// joinsForget is the longest measuring interval that is used. A longer interval is discarded,
	// because the node was not overloaded during it.
	joinsForget = 2 * time.Second
	maxJoinHint = 30 * time.Second
)

// limit sets the maximum number of jobs in progress.
func (j *joining) limit(most int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.most, j.taken = most, 0
	for _, n := range j.of {
		j.taken += min(n, most)
	}
}

func (j *joining) begin(from fair.Address) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.of == nil {
		j.of = make(map[fair.Address]int)
	}
	j.underWay++
	if j.of[from]++; j.of[from] <= j.most {
		j.taken++
	}
}

func (j *joining) end(from fair.Address) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ended++
	j.underWay--
	if j.of[from] <= j.most {
		j.taken--
	}
	if j.of[from]--; j.of[from] > 0 {
		return
	}
	if delete(j.of, from); len(j.of) == 0 {
		j.of = nil // maps do not shrink
	}
}

// size returns the number of jobs in progress.
func (j *joining) size() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return int64(j.underWay)
}

// isFull reports whether new jobs for an address have to wait.
func (j *joining) isFull(from fair.Address) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	extra := max(j.most/4, 1)
	return j.most > 0 && j.taken >= j.most && (j.of[from] >= extra || j.taken >= j.most+extra)
}

// wait estimates from the recent rate how long the jobs in progress will take. It returns 0 if the
// rate is not known.
func (j *joining) wait(now time.Time) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch past := now.Sub(j.since); {
	case past > joinsForget:
		j.since, j.before, j.rate = now, j.ended, 0
	case past >= joinsEvery:
		rate := float64(j.ended-j.before) / past.Seconds()
		if j.rate > 0 {
			rate = (rate + j.rate) / 2
		}
		j.since, j.before, j.rate = now, j.ended, max(rate, 0.1)
	}
	if j.rate == 0 {
		return 0
	}
	return time.Duration(float64(j.underWay) / j.rate * float64(time.Second))
}

// crowd reports whether new clients from an address have to wait for admission. If the wait would
// be too long, it also returns a retry time.
func (g *Gateway) crowd(from fair.Address) (full bool, hint time.Duration) {
	if !g.joining.isFull(from) {
		return false, 0
	}
	if wait := g.joining.wait(time.Now()); wait > g.limits.Load().JoiningWait {
		hint = min(wait, maxJoinHint)
		hint += rand.N(hint)
	}
	return true, hint
}

// mustWait reports whether a new connection from an address has to be queued, instead of being
// served or rejected now.
func (g *Gateway) mustWait(from fair.Address) bool {
	full, hint := g.crowd(from)
	return full && hint == 0
}

const (
	// how often a loop checks whether queued connections can be admitted
	joinLook     = 5 * time.Millisecond
	joinsAtATurn = 16 // maximum number of queued connections admitted in one turn
)

// AdmitOrQueue admits or queues c, whose first bytes have arrived.
func (st *setup) AdmitOrQueue(l *loop, c *conn) {
	from := l.peers.Address(l, c)
	if !st.waiting.Has(from) && !l.g.mustWait(from) {
		c.state = st.stateAfterAdmission(l, c)
		return
	}
	l.g.Stats.JoinsWaited.Add(1)
	c.state = queued
	l.setReading(c, false)
	st.waiting.Add(from, c.id)
	if st.waiting.Len() > 2*int(l.load.Load()) {
		st.waiting.Keep(func(id id) bool { return l.find(id) != nil })
	}
	l.wakeAt(time.Now().Add(joinLook))
}

// stateAfterAdmission returns the state in which c continues after admission. A TLS connection passes
// admission twice: before its handshake and before its first request.
func (st *setup) stateAfterAdmission(l *loop, c *conn) state {
	if c.flags&secured != 0 {
		return sniffing
	}
	return l.g.all()[c.from].speaks()
}

// AdmitWaiting admits some of the queued connections.
func (st *setup) AdmitWaiting(l *loop) {
	if st.waiting.Len() == 0 {
		return
	}
	next := time.Now()
	for range joinsAtATurn {
		id, ok := st.waiting.NextThat(func(from fair.Address, id id) bool { return l.find(id) == nil || !l.g.mustWait(from) })
		if !ok {
			next = next.Add(joinLook)
			break
		}
		if c := l.find(id); c != nil {
			c.state = st.stateAfterAdmission(l, c)
			l.wheel.set(&l.conns, c, l.deadlineIn(l.g.limits.Load().FirstPacketTimeout))
			if c.state == handshaking {
				l.setReading(c, true)
			}
			l.input(c, nil)
			// Resume reading only now. Processing the input may have handed the connection over to
			// net/http, and no read may be in progress during a handover.
			if c.inProgress() == nil {
				l.setReading(c, true)
			}
		}
	}
	if st.waiting.Len() > 0 {
		l.wakeAt(next)
	}
}
