package pebble

import (
	"bytes"
	"context"
	"errors"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

const (
	// oldestCacheSize is how many of a key's oldest messages commit.loadOldest reads at once.
	oldestCacheSize     = 128
	maxRemovedPerOp     = 1024 // maximum number of messages that one op removes
	maxDeletedKeysPerOp = 256  // maximum number of keys that one op deletes
)

// Delete implements store.Store.
func (s *messageStore) Delete(ctx context.Context, key string, ids ...int64) (int, error) {
	if len(ids) == 0 {
		return s.removeInSteps(ctx, func(c *commit) (n int, more bool, err error) {
			n, more, err = c.trim(key, 0, 0)
			if err == nil && !more {
				err = c.markKeyDeleted(key)
			}
			return n, more, err
		})
	}
	n := 0
	err := s.commits.doRefusable(ctx, &op{entries: len(ids), apply: func(c *commit) error {
		r, err := c.ordinaryRecord(key)
		if err != nil {
			return err
		}
		n, err = c.remove(r, ids)
		return err
	}})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// DeleteKeys deletes the keys completely, like Delete without IDs, but handles many keys in each
// commit. It returns how many of the keys existed.
func (s *messageStore) DeleteKeys(ctx context.Context, keys []string) (int, error) {
	total := 0
	for len(keys) > 0 {
		// After an error, the committer may still write these variables, so they must not be read
		// then. See doGroupWithResult.
		done, existed := 0, 0
		err := s.commits.doRefusable(ctx, &op{entries: maxRemovedPerOp, isOpenEnded: true, apply: func(c *commit) (err error) {
			done, existed, err = c.deleteKeys(keys)
			return err
		}})
		if err != nil {
			return total, err
		}
		total += existed
		keys = keys[done:]
	}
	return total, nil
}

// deleteKeys deletes keys from the start of the slice, as many as fit in one op. It returns how
// many keys it has finished, and how many of those existed.
func (c *commit) deleteKeys(keys []string) (done, existed int, err error) {
	for removed := int64(0); done < min(len(keys), maxDeletedKeysPerOp) && removed < maxRemovedPerOp; done++ {
		r, err := c.record(keys[done])
		if err != nil {
			return 0, 0, err
		}
		if r.exists == 0 {
			continue
		}
		removed += r.count
		if _, more, err := c.trim(r.key, 0, 0); more || err != nil {
			return done, existed, err
		}
		if err := c.markKeyDeleted(r.key); err != nil {
			return 0, 0, err
		}
		existed++
	}
	return done, existed, nil
}

// Trim implements store.Store. Removing many messages takes several commits, and appends may
// happen between them.
func (s *messageStore) Trim(ctx context.Context, key string, keep int, minID int64) (int, error) {
	return s.removeInSteps(ctx, func(c *commit) (int, bool, error) { return c.trimOrdinary(key, keep, minID) })
}

// trimOrdinary is like trim, but refuses a stream.
func (c *commit) trimOrdinary(key string, keep int, minID int64) (unexpired int, more bool, err error) {
	if _, err := c.ordinaryRecord(key); err != nil {
		return 0, false, err
	}
	return c.trim(key, keep, minID)
}

// ordinaryRecord returns the record of key, or message.ErrStream if the key is a stream.
func (c *commit) ordinaryRecord(key string) (*record, error) {
	r, err := c.record(key)
	if err == nil && r.isStream {
		return nil, message.ErrStream
	}
	return r, err
}

// removeInSteps calls the given function in successive commits, until the function reports that
// nothing more is to be removed. It returns the total number of removed messages.
func (s *messageStore) removeInSteps(ctx context.Context, remove func(*commit) (n int, more bool, err error)) (int, error) {
	for total := 0; ; {
		n, more := 0, false
		err := s.commits.doRefusable(ctx, &op{entries: maxRemovedPerOp, isOpenEnded: true, apply: func(c *commit) (err error) {
			n, more, err = remove(c)
			return err
		}})
		if err != nil {
			return total, err
		}
		total += n
		if !more {
			return total, nil
		}
	}
}

// markKeyDeleted marks key as nonexistent and removes its groups and its lineage.
func (c *commit) markKeyDeleted(key string) error {
	r, err := c.record(key)
	if err != nil || r.exists == 0 {
		return err
	}
	r.exists, r.isStream = 0, false
	c.markChanged(r)
	return errors.Join(c.sweepLineage(r), c.destroyGroups(r))
}

// trim removes the oldest messages of key until no ID is below minID and the number of messages
// does not exceed the parameter "keep". If keep is negative, any number is allowed. trim returns
// the number of unexpired messages that it removed, and whether it must be called again.
func (c *commit) trim(key string, keep int, minID int64) (unexpired int, more bool, err error) {
	r, err := c.record(key)
	if err != nil {
		return 0, false, err
	}
	now := c.now.UnixMilli()
	if r.earliest <= now && keep > 0 {
		if err := c.removeExpiredNow(r); err != nil {
			return 0, false, err
		}
		if r.earliest <= now {
			return 0, true, nil // more messages have expired than one op may remove
		}
	}
	for range maxRemovedPerOp {
		if r.count == 0 || (keep < 0 || r.count <= int64(keep)) && r.first >= minID {
			return unexpired, false, nil
		}
		dropped, err := c.dropOldest(r)
		if err != nil {
			return 0, false, err
		}
		if dropped.expires > now {
			unexpired++
		}
	}
	return unexpired, true, nil
}

// oldest returns the oldest message of r's key, which must have a message.
func (c *commit) oldest(r *record) (messageMeta, error) {
	if len(r.oldest) == 0 {
		if err := c.loadOldest(r); err != nil {
			return messageMeta{}, err
		}
	}
	return r.oldest[0], nil
}

// dropOldest removes the oldest message of r's key, which must have a message.
func (c *commit) dropOldest(r *record) (messageMeta, error) {
	s, err := c.oldest(r)
	if err != nil {
		return s, err
	}
	r.oldest = r.oldest[1:]
	r.count--
	r.first = s.id + 1
	c.markChanged(r)
	if err := c.deleteMessage(r.key, s.id); err != nil {
		return s, err
	}
	c.in.countRemoved(s.size)
	return s, c.updateFirst(r)
}

// deleteMessage deletes an existing message. The caller must update the record.
func (c *commit) deleteMessage(key string, id int64) error {
	o := c.batch.DeleteDeferred(keyedLen(key) + idLen)
	appendMessageKey(o.Key[:0], key, id)
	return o.Finish()
}

// remove removes the messages with the given IDs from r's key, and returns how many of them were
// not expired.
func (c *commit) remove(r *record, ids []int64) (unexpired int, err error) {
	for _, id := range ids {
		expires, size, found, err := c.expiry(messageKey(r.key, id))
		if err != nil {
			return 0, err
		}
		if !found {
			continue
		}
		if err := c.deleteMessage(r.key, id); err != nil {
			return 0, err
		}
		c.in.countRemoved(size)
		if expires > c.now.UnixMilli() {
			unexpired++
		}
		r.count--
		r.oldest = nil
		c.markChanged(r)
	}
	return unexpired, c.updateFirst(r)
}

// removeExpiredNow removes up to maxRemovedPerOp expired messages of r's key.
func (c *commit) removeExpiredNow(r *record) error {
	from, err := c.reader()
	if err != nil {
		return err
	}
	iter, err := newMessageIter(from, r.key, r.first, never)
	if err != nil {
		return err
	}
	found, err := findExpired(iter, iter.First(), nil, c.now.UnixMilli(), maxRemovedPerOp)
	if err := errors.Join(err, iter.Close()); err != nil {
		return err
	}
	if _, err := c.remove(r, found.ids); err != nil {
		return err
	}
	if found.isComplete {
		r.earliest = found.earliest
		c.markChanged(r)
	}
	return nil
}

// updateFirst sets r.first after messages were removed.
func (c *commit) updateFirst(r *record) error {
	if r.count == 0 {
		r.first, r.earliest, r.oldest = 0, never, nil
		return nil
	}
	if len(r.oldest) == 0 {
		return c.loadOldest(r)
	}
	r.first = r.oldest[0].id
	return nil
}

// loadOldest loads the oldest messages of r's key into r.oldest, starting at r.first. The key must
// have a message.
func (c *commit) loadOldest(r *record) error {
	if err := c.in.backlog.drain(context.Background()); err != nil {
		return err
	}
	from := pebbledb.Reader(c.in.db)
	// If r is unchanged, the batch has no writes to this key, so it need not be indexed and read.
	if r.changed {
		var err error
		if from, err = c.reader(); err != nil {
			return err
		}
	}
	iter, err := newMessageIter(from, r.key, r.first, never)
	if err != nil {
		return err
	}
	defer iter.Close()
	r.oldest = make([]messageMeta, 0, min(oldestCacheSize, r.count))
	for ok := iter.First(); ok && len(r.oldest) < oldestCacheSize; ok = iter.Next() {
		m, err := iterMeta(iter)
		if err != nil {
			return err
		}
		r.oldest = append(r.oldest, m)
	}
	if err := iter.Error(); err != nil {
		return err
	}
	if len(r.oldest) == 0 {
		return errCorrupt
	}
	r.first = r.oldest[0].id
	return nil
}

// expiredMessages is the result of findExpired.
type expiredMessages struct {
	ids        []int64
	bytes      int64 // total size of the messages in ids
	next       int64 // ID of the oldest message not in ids; 0 if there is none
	isComplete bool  // ids contains all expired messages
	// earliest expiry of the unexpired messages, in Unix ms; math.MaxInt64 if there are none
	earliest int64
}

// findExpired collects expired messages, up to the given limit. It advances iter from its current
// position while the pebble keys start with prefix. The argument ok says whether iter is at a valid
// position.
func findExpired(iter *pebbledb.Iterator, ok bool, prefix []byte, now int64, limit int) (expiredMessages, error) {
	found := expiredMessages{earliest: never}
	for ; ok && bytes.HasPrefix(iter.Key(), prefix); ok = iter.Next() {
		m, err := iterMeta(iter)
		if err != nil {
			return found, err
		}
		if m.expires <= now && len(found.ids) < limit {
			found.ids = append(found.ids, m.id)
			found.bytes += m.size
			continue
		}
		if found.next == 0 {
			found.next = m.id
		}
		if m.expires <= now {
			return found, nil
		}
		found.earliest = min(found.earliest, m.expires)
	}
	found.isComplete = true
	return found, iter.Error()
}

// newMessageIter returns an iterator over the messages of key with from <= ID <= to.
func newMessageIter(r pebbledb.Reader, key string, from, to int64) (*pebbledb.Iterator, error) {
	upper := prefixEnd(appendKeyed(nil, messagePrefix, key))
	if to < never {
		upper = messageKey(key, to+1)
	}
	return r.NewIter(&pebbledb.IterOptions{LowerBound: messageKey(key, from), UpperBound: upper})
}

// expiry returns the expiry time in Unix ms and the size of the message or token at a pebble key,
// and reports whether that entry exists.
func (c *commit) expiry(name []byte) (expires, size int64, found bool, err error) {
	from, err := c.reader()
	if err != nil {
		return 0, 0, false, err
	}
	value, closer, err := from.Get(name)
	if errors.Is(err, pebbledb.ErrNotFound) {
		return 0, 0, false, nil
	}
	if err != nil {
		return 0, 0, false, err
	}
	defer closer.Close()
	expires, err = decodeExpires(value)
	return expires, int64(len(value)), true, err
}

// iterMeta returns the ID, expiry time and size of the message at the iterator's position.
func iterMeta(iter *pebbledb.Iterator) (messageMeta, error) {
	value, err := iter.ValueAndErr()
	if err != nil {
		return messageMeta{}, err
	}
	expires, err := decodeExpires(value)
	return messageMeta{idOf(iter.Key()), expires, int64(len(value))}, err
}
