package memory

import (
	"fmt"

	"gopush/internal/store"
)

// Approximate memory overheads, excluding payloads and key names.
const (
	messageBytes = 160
	metaBytes    = 96
	recordBytes  = 320
	idemBytes    = 128
	itemBytes    = 112
	itemSetBytes = 128
)

const defaultMaxBytes = 1 << 30

// sizeOf returns the approximate memory use of m in bytes.
func sizeOf(m *storedMessage) int {
	if m.Meta != nil {
		return messageBytes + metaBytes + m.Meta.Size() + len(m.Payload)
	}
	return messageBytes + len(m.Payload)
}

// size returns the approximate memory use of all messages, records, idempotency keys and items.
func (s *Store) size() int64 {
	return s.bytes + s.table.bytes + int64(s.idemKeys.len())*idemBytes + s.items.bytes
}

// checkSpace returns an error if the store has reached MaxBytes.
func (s *Store) checkSpace() error {
	if s.size() < s.cfg.MaxBytes {
		return nil
	}
	return fmt.Errorf("%w: the messages in memory take %d MiB, which is the limit: delete some, let them expire earlier, or store them on disk",
		store.ErrUnavailable, s.cfg.MaxBytes>>20)
}

// Healthy implements store.Health.
func (s *Store) Healthy() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errClosed
	}
	s.sweep(s.cfg.Now(), 0)
	return s.checkSpace()
}

// Space returns how many bytes the store can still take, and its limit. If the store is more than
// half full, it first removes some expired messages, because without pushes nothing else would.
func (s *Store) Space() (free, capacity int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed && s.size() > s.cfg.MaxBytes/2 {
		s.sweepRecords(s.cfg.Now(), sweepIfFull)
		s.items.sweep(s.cfg.Now(), sweepIfFull)
	}
	return max(s.cfg.MaxBytes-s.size(), 0), s.cfg.MaxBytes
}
