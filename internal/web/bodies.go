package web

import (
	"context"
	"net/http"
	"time"

	"gopush/internal/fair"
)

// Bodies limits the total memory of the request bodies that net/http reads, across all listeners of
// a node. A request waits until the budget has room for its body. The budget is shared fairly, so
// one address cannot keep another waiting; see fair.Room.
type Bodies struct{ room *fair.Room }

const (
	// bodyWeight is the memory charged per byte of a body. The parsed form is at most as large as
	// the body itself.
	bodyWeight   = 2
	bodyPatience = 10 * time.Second // bodyPatience is the longest wait for memory.
)

var errCrowded = &Error{
	Status: http.StatusServiceUnavailable, Code: "busy", Header: map[string]string{"Retry-After": "1"},
	Message: "the bodies of other requests hold the memory that there is for them; nothing was done: send fewer at a time, or give the node more max_memory_bytes",
}

// NewBodies returns a Bodies that allows each address at most the given number of bytes.
func NewBodies(most int64) *Bodies { return &Bodies{fair.NewRoom(most)} }

// admit waits until the memory for the body of r is available to the address from. The caller must
// call release to return the memory. A body of more than largest bytes is not charged, because no
// handler reads it.
func (b *Bodies) admit(r *http.Request, from fair.Address, largest int) (release func(), err error) {
	size := r.ContentLength
	if size == 0 || size > int64(largest) || r.Method == http.MethodGet {
		return func() {}, nil
	}
	if size < 0 {
		size = int64(largest)
	}
	weight := min(bodyWeight*size, b.room.Most())
	// The request's cancellation is ignored, because a backend may close the connection right after
	// sending.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), bodyPatience)
	defer cancel()
	if err := b.room.Take(ctx, from, weight); err != nil {
		return nil, errCrowded
	}
	return func() { b.room.Give(from, weight) }, nil
}
