package channel

import (
	"errors"
	"sync/atomic"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Stats contains the counters of a hub. Any goroutine may read them.
type Stats struct {
	Subscribed, Unsubscribed atomic.Int64 // subscriptions that began and ended
	// Created counts how often a key got its first subscriber on this node, and Deleted how often a
	// key lost its last subscriber.
	Created, Deleted atomic.Int64

	Pushed     atomic.Int64 // successful pushes, not counting duplicates
	Stored     atomic.Int64 // accepted pushes that were stored
	Duplicates atomic.Int64 // pushes that repeated the idempotency key of a stored message
	Refused    atomic.Int64 // invalid pushes, for example with a bad key or size
	Failed     atomic.Int64 // pushes that failed with ErrUnavailable
	Unknown    atomic.Int64 // pushes whose message may or may not be stored
	// Skipped counts the pushes that were not tried, because an earlier push to the same key had
	// failed in the same call of Publish.
	Skipped   atomic.Int64
	Conflicts atomic.Int64 // appends that were retried because another node had written to the key
	// ClaimsRefused counts how often the store refused to register this node as the owner of a key,
	// because another node was registered.
	ClaimsRefused atomic.Int64
	// Late counts the messages that were not sent to subscribers, because a message of the same key
	// with an equal or higher ID had already been emitted.
	Late    atomic.Int64
	Resumes atomic.Int64 // subscriptions that read missed messages from the store
	// Gaps counts how often a resuming client was notified that some of the messages that it had
	// missed no longer exist.
	Gaps atomic.Int64
	// keys whose missed messages are being read from the store right now
	CatchingUp     atomic.Int64
	GapDisconnects atomic.Int64 // times a key's subscribers were disconnected for a missed message
	// PrevUnknown counts the messages that were sent without Prev, the ID of the key's previous
	// stored message, because the store could not be read. This happens only for pushes that do not
	// ask for their message to be stored.
	PrevUnknown atomic.Int64

	lastFailure atomic.Pointer[error]
}

// LastFailure returns the error of the last push that was counted in Failed or Unknown, or nil.
func (s *Stats) LastFailure() error {
	if err := s.lastFailure.Load(); err != nil {
		return *err
	}
	return nil
}

// count increments the counters for the outcome of one push, which r describes.
func (s *Stats) count(r *message.Receipt) {
	switch {
	case r.Duplicate:
		s.Duplicates.Add(1)
	case r.Answer != "" && !r.Stored: // a request that has not changed its stream
	case r.Err == nil:
		s.Pushed.Add(1)
		if r.Stored {
			s.Stored.Add(1)
		}
	case errors.Is(r.Err, message.ErrSkipped):
		s.Skipped.Add(1)
	case errors.Is(r.Err, store.ErrUnavailable):
		s.lastFailure.Store(new(r.Err))
		s.Failed.Add(1)
	case errors.Is(r.Err, store.ErrUnknown):
		s.lastFailure.Store(new(r.Err))
		s.Unknown.Add(1)
	default:
		s.Refused.Add(1)
	}
}
