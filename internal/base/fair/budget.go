package fair

import (
	"context"
	"sync"
)

// Budget is a budget of bytes or slots for which callers wait. A single address may use the whole
// budget. An additional quarter is reserved for addresses that use less than a quarter, so an
// address that takes and keeps everything does not block the others.
type Budget struct {
	limit int64 // set by NewBudget, never changed

	mu        sync.Mutex
	used      int64 // amount granted to all addresses; mu guards this and the following fields
	byAddress map[Address]int64
	waiting   Queue[*request]
	canceled  int // number of canceled requests in waiting
}

// request is a waiting call of Acquire.
type request struct {
	size       int64
	granted    chan struct{} // closed when the request is granted
	isCanceled bool          // the caller has stopped waiting
}

// reserveDivisor sets the size of the reserve for addresses that use little. The reserve is the
// budget divided by reserveDivisor.
const reserveDivisor = 4

// NewBudget returns a Budget with the given limit.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit, byAddress: make(map[Address]int64)} }

// Limit returns the budget, which is the most that one address may hold.
func (r *Budget) Limit() int64 { return r.limit }

// Acquire takes the amount "size" from the budget for an address, and waits until that is possible.
// If ctx ends first, it returns the error of ctx. The amount must not exceed Limit. The caller must
// give the amount back with Release.
func (r *Budget) Acquire(ctx context.Context, from Address, size int64) error {
	r.mu.Lock()
	if !r.waiting.Has(from) && r.fits(from, size) {
		r.take(from, size)
		r.mu.Unlock()
		return nil
	}
	w := &request{size: size, granted: make(chan struct{})}
	r.waiting.Add(from, w)
	r.mu.Unlock()
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case <-w.granted:
		return nil
	default:
		r.cancel(w)
		r.grant() // requests queued after this one may fit now
		return ctx.Err()
	}
}

// cancel marks a waiting request as canceled. Removing it takes a pass over the whole queue, so
// that is done for many requests at once. The caller must hold r.mu.
func (r *Budget) cancel(w *request) {
	w.isCanceled = true
	r.canceled++
	if r.canceled > r.waiting.Len()/2 {
		r.waiting.Keep(func(w *request) bool { return !w.isCanceled })
		r.canceled = 0
	}
}

// Release gives an amount back to the budget. Acquire must have granted that amount to the address.
func (r *Budget) Release(from Address, size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used -= size
	r.byAddress[from] -= size
	if r.byAddress[from] == 0 {
		delete(r.byAddress, from)
	}
	r.grant()
}

// fits reports whether the address may take the given amount now. The caller must hold r.mu.
func (r *Budget) fits(from Address, size int64) bool {
	has, extra := r.byAddress[from], r.limit/reserveDivisor
	switch {
	case r.used+size <= r.limit:
		return true
	case has == 0:
		// The first request of an address may exceed the reserve, as long as some of the reserve is
		// free. Otherwise other addresses could keep a large request waiting for ever.
		return r.used < r.limit+extra
	}
	return has+size <= extra && r.used+size <= r.limit+extra
}

func (r *Budget) take(from Address, size int64) {
	r.used += size
	r.byAddress[from] += size
}

// grant grants all waiting requests that fit. The caller must hold r.mu.
func (r *Budget) grant() {
	// Once the reserve is used up, the search would visit every waiting address in vain.
	for r.used < r.limit+r.limit/reserveDivisor {
		var of Address
		w, ok := r.waiting.NextFunc(func(from Address, w *request) bool {
			of = from
			return w.isCanceled || r.fits(from, w.size)
		})
		if !ok {
			return
		}
		if w.isCanceled {
			r.canceled--
			continue
		}
		r.take(of, w.size)
		close(w.granted)
	}
}
