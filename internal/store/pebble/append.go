package pebble

import (
	"context"
	"fmt"
	"slices"

	"gopush/internal/message"
	"gopush/internal/promise"
	"gopush/internal/store"
)

// maxDropped is the maximum number of old messages that one append removes. The limit matters only
// after MaxStoredPerKey was lowered, or if the Trim of an entry asks for more.
const maxDropped = 1024

// Append implements store.Store.
func (s *Store) Append(ctx context.Context, entries []store.Entry) []error {
	if len(entries) == 0 {
		return []error{}
	}
	results := s.appendSome(ctx, entries)
	for len(results) < len(entries) {
		results = append(results, s.appendSome(ctx, entries[len(results):])...)
	}
	return results
}

// appendSome appends as many leading entries as fit into one batch, but at least one. It returns
// one result for each entry that it has handled.
func (s *Store) appendSome(ctx context.Context, entries []store.Entry) []error {
	n, size := 0, 0
	for n < min(len(entries), batchEntries) && (n == 0 || size < batchBytes) {
		size += len(entries[n].Key) + len(entries[n].Payload) + maxMessageHeader
		if len(entries[n].IdemKey) > 0 {
			size += len(entries[n].Key) + maxKnown
		}
		n++
	}
	results := make([]error, n)
	err := s.doHere(ctx, &op{entries: n, bytes: size, grows: true, apply: func(c *commit) (err error) {
		refused := map[string]error{}
		for i := range results {
			e := &entries[i]
			if results[i], err = s.append(c, e, refused[e.Key]); err != nil {
				return err
			}
			if results[i] != nil && refused[e.Key] == nil {
				refused[e.Key] = fmt.Errorf("append %d to %q, after one that was not stored: %w", e.Mid, e.Key, store.ErrOrder)
			}
		}
		return nil
	}})
	if err != nil {
		return slices.Repeat([]error{err}, n)
	}
	return results
}

// append adds e to the commit. The first return value is the entry's result. It is non-nil if e is
// not stored, which has three causes: its idempotency key was stored before, an earlier entry of
// the key was not stored (the argument refused is then non-nil), or e does not follow the key's
// last message. The second return value is an error that fails the whole operation.
func (s *Store) append(c *commit, e *store.Entry, refused error) (result, err error) {
	if len(e.IdemKey) == 0 || !promise.Idempotency.IsKept() {
		return s.put(c, e, refused)
	}
	id := e.IdemName()
	first, err := c.firstOf(e.Key, id)
	if err != nil {
		return nil, err
	}
	if first != 0 {
		return &store.DuplicateError{Mid: first}, nil
	}
	if result, err = s.put(c, e, refused); result != nil || err != nil {
		return result, err
	}
	return nil, c.know(e, id, s.window.Load())
}

// put adds e to the commit without checking its idempotency key. It returns the same two errors as
// Store.append.
func (s *Store) put(c *commit, e *store.Entry, refused error) (result, err error) {
	if refused != nil {
		return refused, nil
	}
	r, err := c.record(e.Key)
	if err != nil {
		return nil, err
	}
	if e.Prev != r.last || e.Mid <= r.last {
		return fmt.Errorf("append %d after %d to %q, whose last is %d: %w", e.Mid, e.Prev, e.Key, r.last, store.ErrOrder), nil
	}
	if err := c.makeRoom(r, room(s.maxStored.Load(), int64(e.Trim.Keep))); err != nil {
		return nil, err
	}
	if r.count == 0 {
		r.first = e.Mid
	}
	r.last = e.Mid
	r.count++
	r.added++
	r.exists = 1
	// A record is kept for 30 days after the time of its last ID. A caller may choose an old ID, so
	// in that case the time of the append is recorded too.
	if e.Mid < message.MidAt(c.now.Add(-usedStep)) {
		r.used = c.now.UnixMilli()
	}
	r.earliest = min(r.earliest, e.Expires.UnixMilli())
	s.short.add(e.Expires.UnixMilli())
	c.change(r)
	if err := c.putMessage(e.Key, &e.Message); err != nil {
		return nil, err
	}
	return nil, c.dropBelow(r, e)
}

// room returns how many messages a key may hold: the lower of the store's limit, maxStored, and the
// entry's Trim.Keep. In the arguments and the result, 0 means no limit.
func room(maxStored, keep int64) int64 {
	if maxStored <= 0 || keep > 0 && keep < maxStored {
		return max(keep, 0)
	}
	return maxStored
}

// dropBelow removes up to maxDropped messages that e.Trim excludes, possibly including e itself. A
// positive e.Trim.Keep has already been applied by makeRoom.
func (c *commit) dropBelow(r *record, e *store.Entry) error {
	below := e.Trim.MinMid
	if e.Trim.Keep < 0 {
		below = never
	}
	for dropped := 0; r.count > 0 && r.first < below && dropped < maxDropped; dropped++ {
		if _, err := c.drop(r); err != nil {
			return err
		}
	}
	return nil
}

// putMessage encodes m directly into the buffer of the batch.
func (c *commit) putMessage(key string, m *message.Message) error {
	var buf [maxMessageHeader]byte
	header := appendHeader(buf[:0], m)
	o := c.batch.SetDeferred(keyedLen(key)+midLen, len(header)+len(m.Payload))
	appendMessageKey(o.Key[:0], key, m.Mid)
	copy(o.Value[copy(o.Value, header):], m.Payload)
	return o.Finish()
}

// makeRoom removes messages of r's key until there is room for one more: expired ones first, then
// the oldest.
func (c *commit) makeRoom(r *record, maxStored int64) error {
	for dropped := 0; maxStored > 0 && r.count >= maxStored && dropped < maxDropped; dropped++ {
		oldest, err := c.oldest(r)
		if err != nil {
			return err
		}
		now := c.now.UnixMilli()
		if oldest.expires > now && r.earliest <= now {
			err = c.purge(r)
		} else {
			_, err = c.drop(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
