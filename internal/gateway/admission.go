package gateway

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/fair"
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
//
// WebSocket handshakes and checks of HMAC signatures run on the loop, so they are not jobs and
// max_joining does not limit them. Each loop therefore also admits only a few connections per turn.
// Otherwise a request of an existing connection would wait behind the setup of all new ones.

// admission is the shared part that decides whether a new client is served, waits or is rejected.
// It counts the connection setup jobs in progress on all loops.
type admission struct {
	mayServe  func() bool               // Config.MayServe; may be nil
	rejection atomic.Pointer[Rejection] // nil while new subscribers are accepted

	mu         sync.Mutex           // guards the following fields
	limit      int                  // max_joining; 0 means no limit
	maxWait    time.Duration        // joining_wait
	byAddress  map[fair.Address]int // jobs in progress for each address
	inProgress int                  // total number of jobs in progress
	// capped is the total number of jobs in progress, counting at most max_joining jobs for each
	// address.
	capped   int
	finished int64

	// The field "since" is the start of the current measuring interval. The field finishedBefore is
	// the number of jobs that had ended by then.
	since          time.Time
	finishedBefore int64
	rate           float64 // jobs finished per second; 0 if unknown
}

const (
	minRateInterval = 200 * time.Millisecond // shortest interval over which the rate is measured
	// maxRateInterval is the longest interval over which the rate is measured. The rate is updated
	// only while the node is overloaded, so a longer interval includes time without overload and is
	// discarded.
	maxRateInterval   = 2 * time.Second
	maxAdmissionRetry = 30 * time.Second
)

// SetLimits sets the maximum number of jobs in progress, and the longest wait for admission.
func (a *admission) SetLimits(limit int, maxWait time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.limit, a.maxWait, a.capped = limit, maxWait, 0
	for _, n := range a.byAddress {
		a.capped += min(n, limit)
	}
}

// Begin counts a job for a client with the given address, until End is called.
func (a *admission) Begin(from fair.Address) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inProgress++
	a.byAddress = with(a.byAddress, from, a.byAddress[from]+1)
	if a.byAddress[from] <= a.limit {
		a.capped++
	}
}

// End records that a job for a client with the given address has finished.
func (a *admission) End(from fair.Address) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.finished++
	a.inProgress--
	if a.byAddress[from] <= a.limit {
		a.capped--
	}
	a.byAddress[from]--
	if a.byAddress[from] == 0 {
		a.byAddress = without(a.byAddress, from)
	}
}

// Size returns the number of jobs in progress.
func (a *admission) Size() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return int64(a.inProgress)
}

// estimateWait estimates from the recent rate how long the jobs in progress will take. It returns 0
// if the rate is not known. The caller holds a.mu.
func (a *admission) estimateWait(now time.Time) time.Duration {
	switch past := now.Sub(a.since); {
	case past > maxRateInterval:
		a.since, a.finishedBefore, a.rate = now, a.finished, 0
	case past >= minRateInterval:
		rate := float64(a.finished-a.finishedBefore) / past.Seconds()
		if a.rate > 0 {
			rate = (rate + a.rate) / 2
		}
		a.since, a.finishedBefore, a.rate = now, a.finished, max(rate, 0.1)
	}
	if a.rate == 0 {
		return 0
	}
	return time.Duration(float64(a.inProgress) / a.rate * float64(time.Second))
}

// reserve returns by how many jobs the addresses that use little may exceed the limit. The caller
// holds a.mu.
func (a *admission) reserve() int { return max(a.limit/4, 1) }

// state reports whether new clients from an address have to wait for admission. If the wait would
// be too long, it also returns a retry time.
func (a *admission) state(from fair.Address) (full bool, retry time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.limit <= 0 || a.capped < a.limit {
		return false, 0
	}
	extra := a.reserve()
	mayUseReserve := a.byAddress[from] < extra && a.capped < a.limit+extra
	if mayUseReserve {
		return false, 0
	}

	if wait := a.estimateWait(time.Now()); wait > a.maxWait {
		retry = min(wait, maxAdmissionRetry)
		retry += rand.N(retry)
	}
	return true, retry
}

// MustWait reports whether a new connection from an address has to be queued, instead of being
// served or rejected now.
func (a *admission) MustWait(from fair.Address) bool {
	full, retry := a.state(from)
	return full && retry == 0
}

// AllMustWait reports whether MustWait is true for every address.
func (a *admission) AllMustWait() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.limit > 0 && a.capped >= a.limit+a.reserve() && a.estimateWait(time.Now()) <= a.maxWait
}

// A node that is draining or busy rejects subscribers with a retry time, if their protocol can
// express one. See docs/reference/protocol.md, "Retry times".

// Rejection determines the retry time for rejected subscribers. A client may retry at Until, or
// immediately if Until has passed. A random delay of up to Spread is added so that clients do not
// all return at once.
type Rejection struct {
	Until  time.Time
	Spread time.Duration
}

func (a *Rejection) retryTime() time.Duration {
	return max(time.Until(a.Until), 0) + rand.N(max(a.Spread, 1))
}

// RejectSubscribers makes the gateway reject new subscribers. The argument a determines their retry
// time. If a is nil, the gateway accepts new subscribers again. Existing subscribers stay
// connected.
func (g *Gateway) RejectSubscribers(a *Rejection) { g.admission.rejection.Store(a) }

// Rejection returns how new subscribers are rejected, or nil if they are accepted.
func (a *admission) Rejection() *Rejection {
	if r := a.rejection.Load(); r != nil || a.mayServe == nil || a.mayServe() {
		return r
	}
	return &Rejection{Spread: fencedRetrySpread}
}

// Refuses returns the retry time and the reason if clients from an address cannot subscribe now.
// The reason is 0 if they can.
func (a *admission) Refuses(from fair.Address) (retry time.Duration, why Reason) {
	if r := a.Rejection(); r != nil {
		return r.retryTime(), Draining
	}
	if _, retry := a.state(from); retry > 0 {
		return retry, Busy
	}
	return 0, 0
}
