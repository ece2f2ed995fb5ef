package positions

import (
	"context"
	"sync"

	"gopush/internal/base/sleep"
)

// rounds lets many callers share the runs of an operation. Each caller waits for a run that begins
// after its call. One goroutine performs the runs.
type rounds struct {
	wanted chan struct{} // capacity 1; signals that a caller is waiting

	mu   sync.Mutex
	next *round // nil if no caller waits for the next run
}

type round struct {
	done chan struct{}
	err  error // set before done is closed
}

func newRounds() *rounds { return &rounds{wanted: make(chan struct{}, 1)} }

// await requests a run, and returns its result.
func (r *rounds) await(ctx context.Context) error {
	r.mu.Lock()
	if r.next == nil {
		r.next = &round{done: make(chan struct{})}
		sleep.Signal(r.wanted)
	}
	next := r.next
	r.mu.Unlock()
	select {
	case <-next.done:
		return next.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// perform calls run, and passes its result to the callers that were waiting when it began.
func (r *rounds) perform(run func() error) error {
	r.mu.Lock()
	current := r.next
	r.next = nil
	r.mu.Unlock()
	err := run()
	if current != nil {
		current.err = err
		close(current.done)
	}
	return err
}
