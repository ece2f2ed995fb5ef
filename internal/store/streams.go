package store

import (
	"fmt"

	"gopush/internal/message"
)

// CheckStream returns the result of Append for an entry that does not fit the kind of its key, or
// nil. The arguments are Info.Length and Info.IsStream of the key. A stream may begin in an
// ordinary key that has no messages, and keeps the groups of that key.
func (e *Entry) CheckStream(length int, isStream bool) error {
	switch kind := e.Meta.StreamKind(); {
	case kind == message.NoStream && isStream,
		kind == message.StreamBegin && (isStream || length > 0),
		kind > message.StreamBegin && !isStream:
		return e.StreamError()
	}
	return nil
}

// StreamError returns the error of CheckStream, for a store whose server has made the check.
func (e *Entry) StreamError() error {
	if e.Meta.StreamKind() == message.NoStream {
		return message.ErrStream
	}
	return fmt.Errorf("append %d to %q: %w", e.ID, e.Key, message.ErrStreamChanged)
}
