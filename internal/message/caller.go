package message

import "context"

// Caller represents the sender of pushes that may have to wait, because the node that owns their
// key cannot be reached. Its methods may be called from any goroutine, and must not block.
type Caller interface {
	// HasLeft reports whether the sender no longer waits for the results. Its waiting pushes then
	// fail with ErrUnreachable.
	HasLeft() bool
	// NoteWait is called when some of the pushes have begun to wait.
	NoteWait()
}

// callerKey is the key of a context value: the context that ends when the sender leaves.
type callerKey struct{}

// WithoutCancel is like context.WithoutCancel, but CallerOf still learns when ctx ends. So the work
// for a request continues after its sender has left, but its pushes then stop waiting for the node
// that owns their key.
func WithoutCancel(ctx context.Context) context.Context {
	return context.WithValue(context.WithoutCancel(ctx), callerKey{}, ctx)
}

// WithoutWaiting returns a context whose pushes fail instead of waiting for an owner. It is for a
// sender that keeps its pushes and repeats them itself.
func WithoutWaiting(ctx context.Context) context.Context {
	// Only CallerOf sees this ended context, so it reports a sender that has already left.
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return context.WithValue(ctx, callerKey{}, ended)
}

// CallerOf returns the Caller that has left when ctx ends. See also WithoutCancel and
// WithoutWaiting.
func CallerOf(ctx context.Context) Caller { return contextCaller{ctx} }

type contextCaller struct{ ctx context.Context }

func (contextCaller) NoteWait() {}

func (c contextCaller) HasLeft() bool {
	if c.ctx.Err() != nil {
		return true
	}
	sender, isDetached := c.ctx.Value(callerKey{}).(context.Context)
	return isDetached && sender.Err() != nil
}
