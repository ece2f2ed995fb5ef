package transfer

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

const (
	maxAttempts       = 4               // of one step
	maxOutage         = 2 * time.Minute // how long a store may refuse connections
	reconnectInterval = 200 * time.Millisecond
)

// A finalError is the error of a step that was attempted as often as allowed. A larger step that
// contains it is not repeated.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// repeatIfBroken runs a step, and runs it again if the connection to s has broken.
func repeatIfBroken(ctx context.Context, s store.Source, step func() error) error {
	for attempt := 1; ; attempt++ {
		err := step()
		if _, isFinal := errors.AsType[finalError](err); isFinal || !isBroken(err) {
			return err
		}
		if attempt == maxAttempts || !awaitStore(ctx, s) {
			return finalError{err}
		}
	}
}

// isBroken reports whether err says that a connection has ended, or could not be opened.
func isBroken(err error) bool {
	var reported interface{ SQLState() string }
	if errors.As(err, &reported) {
		const adminShutdown, cannotConnectNow = "57P01", "57P03"
		if code := reported.SQLState(); code == adminShutdown || code == cannotConnectNow {
			return true
		}
	}
	// A paused server accepts a new connection, but does not complete the login in time.
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	_, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork || errors.Is(err, store.ErrUnknown) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// awaitStore reports whether s answers within maxOutage.
func awaitStore(ctx context.Context, s store.Source) bool {
	ctx, cancel := context.WithTimeout(ctx, maxOutage)
	defer cancel()
	for sleep.For(ctx, reconnectInterval) == nil {
		if _, err := s.Status(ctx); err == nil {
			return true
		}
	}
	return false
}

// importBatch stores b in the target.
func (c *copier) importBatch(ctx context.Context, b *store.Batch) error {
	attempt := *b
	return repeatIfBroken(ctx, c.to, func() error {
		err := c.to.Import(ctx, &attempt)
		attempt.IsRepeated = true
		return err
	})
}
