package hooks

import (
	"sync"

	"gopush/internal/base/fair"
)

const (
	// maxRequests is the number of concurrent requests to one URL of a hook. Further calls wait.
	maxRequests = 256
	// maxPending limits the calls to one URL that are in progress or waiting. Further calls fail
	// at once.
	maxPending = 4096
	// maxPendingPerAddress is the part of maxPending that one client address may use.
	maxPendingPerAddress = maxPending * 3 / 4
)

// queue limits the calls to one URL of a hook.
type queue struct {
	slots *fair.Budget // one slot for each request in progress

	mu        sync.Mutex // guards the following fields
	pending   int        // number of calls in progress or waiting
	byAddress map[fair.Address]int
}

// enter counts a call from an address, and reports whether the limits allow it.
func (q *queue) enter(from fair.Address) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending >= maxPending || q.byAddress[from] >= maxPendingPerAddress {
		return false
	}
	if q.byAddress == nil {
		q.byAddress = map[fair.Address]int{}
	}
	q.pending++
	q.byAddress[from]++
	return true
}

func (q *queue) leave(from fair.Address) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending--
	q.byAddress[from]--
	if q.byAddress[from] == 0 {
		delete(q.byAddress, from)
	}
}

func (h *hook) queueOf(url string) *queue {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.queues[url] == nil {
		h.queues[url] = &queue{slots: fair.NewBudget(maxRequests)}
	}
	return h.queues[url]
}
