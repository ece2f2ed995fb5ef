package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"gopush/internal/message"
)

// UserSeparator stands between the name of a user's own consumer group and the user's ID. A group
// whose name lacks it is shared.
const UserSeparator = "\x1f"

// IsSharedGroup reports whether the consumer group with the given name belongs to no user.
func IsSharedGroup(name string) bool { return !strings.Contains(name, UserSeparator) }

// Sparing lets a key exceed the store's limit on messages while workers are behind. An append then
// removes the messages above that limit only up to the first one that a shared consumer group has
// not acknowledged, unless the key exceeds a second, higher limit. [Entry.MaxStored], [Entry.Trim]
// and expiry spare nothing.
//
// The zero value is off. A Sparing is safe for concurrent use.
type Sparing struct {
	limit   atomic.Int64
	backlog atomic.Pointer[longBacklog]
}

// longBacklog describes a key that an append has found close to the higher limit.
type longBacklog struct {
	key    string
	length int
	// isQuiet means that Recheck has seen this report before, so no append has renewed it since.
	isQuiet bool
}

// SetLimit sets the higher limit, with effect from each key's next append. 0 turns sparing off.
func (s *Sparing) SetLimit(n int) { s.limit.Store(int64(n)) }

// Limit returns the higher limit, or 0 if sparing is off.
func (s *Sparing) Limit() int { return int(s.limit.Load()) }

// LimitOf returns the higher limit for the append of e, or 0 if that append spares nothing.
func (s *Sparing) LimitOf(e *Entry) int {
	if e.MaxStored != 0 || e.Meta.StreamKind() != message.NoStream {
		return 0
	}
	return s.Limit()
}

// ReadsGroups reports whether an append should read the groups of its key, given their number and
// Info.Added. If not, it may spare all messages. So an append reads only about 16 groups on
// average, even if a room has a group for each of its members.
func ReadsGroups(groups, added int64) bool { return added%(groups/16+1) == 0 }

// Note records the result of an append to key: the key's length if messages were spared, and
// otherwise 0. A store calls it for each key that it has appended to.
func (s *Sparing) Note(key string, length int) {
	if length > 0 && length > s.Limit()/4 {
		s.backlog.Store(&longBacklog{key: key, length: length})
	} else if b := s.backlog.Load(); b != nil && b.key == key {
		s.backlog.CompareAndSwap(b, nil)
	}
}

// Err returns an error that names a key whose backlog has reached a quarter of the higher limit, or
// nil if the appends have found none, or Recheck has found that it is gone.
func (s *Sparing) Err() error {
	b, limit := s.backlog.Load(), s.Limit()
	if b == nil || limit == 0 {
		return nil
	}
	return fmt.Errorf("the key %q had %d messages after its last push, and loses the oldest above %d", b.key, b.length, limit)
}

// Recheck ends the report of Err if the workers have caught up, or their group is gone. The caller
// calls it periodically. It reads b only if the key has had no append since the previous call,
// because each append corrects the report itself.
func (s *Sparing) Recheck(ctx context.Context, b Backend) error {
	report := s.backlog.Load()
	if report == nil {
		return nil
	}
	if !report.isQuiet {
		s.backlog.CompareAndSwap(report, &longBacklog{key: report.key, length: report.length, isQuiet: true})
		return nil
	}

	isLong, err := hasBacklogAbove(ctx, b, report.key, s.Limit()/4)
	if err != nil && !errors.Is(err, message.ErrNoKey) {
		return err
	}
	if !isLong {
		s.backlog.CompareAndSwap(report, nil)
	}
	return nil
}

// hasBacklogAbove reports whether the shared groups of key hold back more than n messages. A store
// cannot cheaply count the messages after a pending one in the middle of the key, so those are
// overlooked. That is harmless, because only an append removes messages, and it counts exactly.
func hasBacklogAbove(ctx context.Context, b Backend, key string, n int) (bool, error) {
	info, err := b.UnexpiredInfo(ctx, key)
	if err != nil || info.Length <= n {
		return false, err
	}
	groups, err := PeekGroups(ctx, b, key)
	if err != nil {
		return false, err
	}

	for _, g := range groups {
		if !IsSharedGroup(g.Name) {
			continue
		}
		if info.estimateLag(&g)+g.Pending > n {
			return true, nil
		}
		if g.Pending == 0 {
			continue
		}
		oldest, err := b.PendingRange(ctx, key, g.Name, message.PendingFilter{From: info.First, To: info.First, Count: 1})
		if err != nil || len(oldest) > 0 {
			return true, err
		}
	}
	return false, nil
}
