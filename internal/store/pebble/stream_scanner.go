package pebble

import (
	"context"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

// ScanStream implements store.StreamScanner.
func (s *messageStore) ScanStream(ctx context.Context, key string, from, to int64, visit func(message.StreamEntry) bool) error {
	return s.readMessages(ctx, key, from, to, func(iter *pebbledb.Iterator, _ int) error {
		var payloads arena
		now := s.cfg.Now().UnixMilli()
		for ok := iter.First(); ok && ctx.Err() == nil; ok = iter.Next() {
			value, err := iter.ValueAndErr()
			if err != nil {
				return err
			}
			var v messageValue
			if err := v.decode(value); err != nil {
				return err
			}
			if v.expires <= now {
				continue
			}
			entry, err := message.DecodeStreamEntry(idOf(iter.Key()), v.meta, payloads.clone(v.payload))
			if err != nil || !visit(entry) {
				return err
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		return iter.Error()
	})
}
