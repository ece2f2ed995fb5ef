package store

import (
	"context"

	"gopush/internal/message"
)

// StreamScanner is implemented by a store that can read a stream without building its messages. It
// affects only speed: the chunks of a stream are often much smaller than a Message and its Meta.
type StreamScanner interface {
	// ScanStream calls visit for each message that Range would return without limits, oldest first,
	// until visit returns false. The function visit may keep the payloads but must not change them.
	// It must neither block nor call the store. ScanStream fails like Range.
	ScanStream(ctx context.Context, key string, from, to int64, visit func(message.StreamEntry) bool) error
}
