package client

import (
	"errors"
	"log/slog"
	"time"

	"gopush/internal/base/pace"
)

// These functions stand in for the hooks that an app has left nil, so that nothing fails in silence.

// logGap logs a gap, unless the app has only asked for the messages that the server still has.
func (s *subscription) logGap(gap Gap) {
	// A device without a position, and a client that was connected before, may have missed the
	// key's first messages.
	wantsAllStored := s.cfg.After != "" && s.lastID == 0 && s.disconnectedAt.IsZero()
	if wantsAllStored {
		return
	}
	slog.Warn("gopush: missed messages are no longer stored; set Config.OnGap to handle that",
		"key", s.cfg.Key, "after", gap.After, "from", gap.From)
}

// All subscriptions share these limits, because a process may have thousands that fail together.
var disconnectCauses, ackCauses pace.Causes

// newDisconnectLog returns the default of Config.OnDisconnect.
func newDisconnectLog(key string) func(error, time.Duration) {
	return func(err error, _ time.Duration) {
		isRenewal := errors.Is(err, ErrToken) // Subscribe returns if the new token is refused too.
		if !isRenewal && disconnectCauses.Allow(rootCause(err)) {
			slog.Warn("gopush: the subscription is interrupted, and will try again", "key", key, "err", err)
		}
	}
}

// newAckErrorLog returns the default of Config.OnAckError.
func newAckErrorLog(key string) func(error) {
	return func(err error) {
		if ackCauses.Allow(rootCause(err)) {
			slog.Warn("gopush: an acknowledgement has failed, so the device may get messages again", "key", key, "err", err)
		}
	}
}

// rootCause returns the text of the innermost error. The outer ones add addresses and IDs, which do
// not tell two causes apart.
func rootCause(err error) string {
	if inner := errors.Unwrap(err); inner != nil {
		return rootCause(inner)
	}
	return err.Error()
}
