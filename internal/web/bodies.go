package web

import (
	"context"
	"net/http"
	"time"

	"gopush/internal/base/fair"
)

// BodyBudget limits the total memory of the request bodies that net/http reads, across all
// listeners of a node. A request waits until the budget has enough memory for its body. The budget
// is shared fairly, so the requests of one client address cannot block those of other addresses;
// see fair.Budget.
type BodyBudget struct{ budget *fair.Budget }

const (
	// memoryPerBodyByte is the number of bytes charged to the budget for each byte of a request
	// body: one for the body itself, and one for its parsed form, which is never larger.
	memoryPerBodyByte = 2
	bodyBudgetTimeout = 10 * time.Second // bodyBudgetTimeout is the longest wait for memory.
)

var errNoMemoryForBody = &Error{
	Status: http.StatusServiceUnavailable, Code: "busy", Header: map[string]string{"Retry-After": "1"},
	Message: "the bodies of other requests hold the memory that there is for them; nothing was done: send fewer at a time, or give the node more max_memory_bytes",
}

// NewBodyBudget returns a BodyBudget that allows each client address at most maxBytes bytes.
func NewBodyBudget(maxBytes int64) *BodyBudget { return &BodyBudget{fair.NewBudget(maxBytes)} }

// reserve waits until the budget has enough memory for the body of r, and charges that memory to
// the given client address. The caller must call the returned function to release the memory. The
// parameter "largest" is the maximum body size in bytes. A body that exceeds it is not charged,
// because handlers refuse such a body without reading it.
func (b *BodyBudget) reserve(r *http.Request, from fair.Address, largest int) (release func(), err error) {
	size := r.ContentLength
	if size == 0 || size > int64(largest) || r.Method == http.MethodGet {
		return func() {}, nil
	}
	if r.GetBody != nil {
		return func() {}, nil // An event loop, which must not wait, has already read this small body.
	}
	if size < 0 {
		size = int64(largest)
	}
	charged := min(memoryPerBodyByte*size, b.budget.Limit())
	// The request's cancellation is ignored, because a backend may close the connection right after
	// sending a request that must still be applied.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), bodyBudgetTimeout)
	defer cancel()
	if err := b.budget.Acquire(ctx, from, charged); err != nil {
		return nil, errNoMemoryForBody
	}
	return func() { b.budget.Release(from, charged) }, nil
}
