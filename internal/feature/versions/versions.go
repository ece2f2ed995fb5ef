// Package versions lets a push replace or edit a stored message.
//
// No store can change a message. A new version is therefore an ordinary message with a name or a
// first ID in its message.Meta, and this package deletes the older ones. All versions of a message
// form a series, in which the highest ID is the current version.
//
//	hub      stores a record, an index entry and a job, and then the message
//	settle   turns the records of the older versions into tombstones, deletes these versions, and
//	         then deletes their index entries and the job
//
// The node that has received a push settles it before answering. The leader settles the jobs that a
// crash or a failure has left. Any number of nodes may settle a series at once.
//
// A deleted message looks like a loss, because the next message's Prev names it. A tombstone lets
// readers skip it. That hides no real loss: a tombstone is written only for a message that is still
// stored beside a later version, and the loss of that version leaves a hole of its own.
package versions

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// Store is the part of a store that the package uses.
type Store interface {
	store.Store
	store.Items
}

// Config configures a Service. All fields are required.
type Config struct {
	Store Store
	Nodes peers.Nodes
	// Remove deletes messages and the copies of their texts, without telling clients.
	Remove func(ctx context.Context, key string, ids ...int64) (int, error)
	// OnDelete tells clients of messages that a backend has deleted under another ID.
	OnDelete  func(key string, ids ...int64)
	MaxStored func(key string) int // the number of messages that a key may have; 0 means no limit
	Timeout   time.Duration        // for settling the pushes of one call, or one page of jobs
	Now       func() time.Time
	Log       *slog.Logger
}

// Service keeps only the current version of each message. It is safe for concurrent use.
type Service struct{ cfg Config }

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg} }

// maxParallel limits the keys, edits or series that one call works on at once.
const maxParallel = 32

// Current returns the current version of the message with the given ID, which may be that message
// itself. It returns nil if the message has expired, was deleted or was never stored.
func (s *Service) Current(ctx context.Context, key string, id int64) (*message.Message, error) {
	// A tombstone is written before its message is deleted, so it must be read after the message.
	m, err := s.read(ctx, key, id)
	if err != nil {
		return nil, err
	}
	records, err := s.getRecords(ctx, key, []int64{id})
	if err != nil || len(records) == 0 || m == nil && !records[0].isReplaced {
		return m, err
	}
	// If no listed version is stored, a push may just have replaced them, so list them again.
	for listed := []int64(nil); ; {
		x, err := s.readIndex(ctx, key, records[0].series)
		if err != nil || id <= x.fence || slices.Equal(x.ids, listed) {
			return nil, err
		}
		for _, version := range slices.Backward(x.ids) {
			if m, err := s.read(ctx, key, version); err != nil || m != nil && seriesOf(m) == x.series && m.FirstID() > x.fence {
				return m, err
			}
		}
		listed = x.ids
	}
}

// read returns the message with the given ID, or nil if it is not stored.
func (s *Service) read(ctx context.Context, key string, id int64) (*message.Message, error) {
	found, err := s.cfg.Store.Range(ctx, key, id, id, false, 1, 0)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}
