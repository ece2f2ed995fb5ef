package memory

import (
	"fmt"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// What the store needs in memory beside payloads and the names of keys, about.
const (
	messageBytes = 160
	recordBytes  = 320
	idemBytes    = 128
)

const defaultMaxBytes = 1 << 30

// sizeOf returns how many bytes m needs, about.
func sizeOf(m *message.Message) int { return messageBytes + len(m.Key) + len(m.Payload) }

// size returns how many bytes all messages, records and idempotency keys need, about.
func (s *Store) size() int64 {
	return s.bytes + int64(len(s.table.byKey))*recordBytes + int64(s.known.len())*idemBytes
}

// fullError returns why nothing can be stored now, nil if something can.
func (s *Store) fullError() error {
	if s.size() < s.cfg.MaxBytes {
		return nil
	}
	return fmt.Errorf("%w: the messages in memory take %d MiB, which is the limit: delete some, let them expire earlier, or store them on disk",
		channel.ErrUnavailable, s.cfg.MaxBytes>>20)
}

// Healthy implements channel.Health.
func (s *Store) Healthy() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errClosed
	}
	s.sweep(s.cfg.Now(), 0)
	return s.fullError()
}

// Space returns how many bytes the store can still take, and its limit. If the store is more than
// half full, it first removes some expired messages, because without pushes nothing else would.
func (s *Store) Space() (free, capacity int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed && s.size() > s.cfg.MaxBytes/2 {
		s.sweepRecords(s.cfg.Now(), sweepIfFull)
	}
	return max(s.cfg.MaxBytes-s.size(), 0), s.cfg.MaxBytes
}
