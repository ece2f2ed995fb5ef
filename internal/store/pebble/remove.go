package pebble

import (
	"bytes"
	"context"
	"errors"

	pebbledb "github.com/cockroachdb/pebble/v2"
)

const (
	lookahead  = 128  // number of a key's oldest messages that commit.look reads at once
	maxRemoved = 1024 // messages removed in one op
	maxDeleted = 256  // keys deleted in one op
)

// Delete implements store.Store.
func (s *Store) Delete(ctx context.Context, key string, mids ...int64) (int, error) {
	if len(mids) == 0 {
		return s.removeSome(ctx, func(c *commit) (n int, more bool, err error) {
			if n, more, err = c.trim(key, 0, 0); err == nil && !more {
				err = c.endKey(key)
			}
			return n, more, err
		})
	}
	n := 0
	err := s.do(ctx, &op{entries: len(mids), apply: func(c *commit) error {
		r, err := c.record(key)
		if err != nil {
			return err
		}
		n, err = c.remove(r, mids)
		return err
	}})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// DeleteKeys deletes the keys completely, like Delete without IDs, but many per commit. It returns
// how many of them existed.
func (s *Store) DeleteKeys(ctx context.Context, keys []string) (int, error) {
	total := 0
	for len(keys) > 0 {
		done, existed := 0, 0 // the committer may still write these after an error; see fromGroup
		err := s.do(ctx, &op{entries: maxRemoved, apply: func(c *commit) (err error) {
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
	for removed := int64(0); done < min(len(keys), maxDeleted) && removed < maxRemoved; done++ {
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
		if err := c.endKey(r.key); err != nil {
			return 0, 0, err
		}
		existed++
	}
	return done, existed, nil
}

// Trim implements store.Store. Removing many messages takes several commits, and appends may
// happen between them.
func (s *Store) Trim(ctx context.Context, key string, keep int, minMid int64) (int, error) {
	return s.removeSome(ctx, func(c *commit) (int, bool, error) { return c.trim(key, keep, minMid) })
}

// removeSome calls remove in successive commits until it returns more == false. It returns the
// total number of removed messages.
func (s *Store) removeSome(ctx context.Context, remove func(*commit) (n int, more bool, err error)) (int, error) {
	for total := 0; ; {
		n, more := 0, false
		err := s.do(ctx, &op{entries: maxRemoved, apply: func(c *commit) (err error) {
			n, more, err = remove(c)
			return err
		}})
		if err != nil {
			return total, err
		}
		if total += n; !more {
			return total, nil
		}
	}
}

// endKey marks key as nonexistent and removes its groups.
func (c *commit) endKey(key string) error {
	r, err := c.record(key)
	if err != nil || r.exists == 0 {
		return err
	}
	r.exists = 0
	c.change(r)
	return c.destroyGroups(r)
}

// trim removes the oldest messages of key until their number is within the limit named keep and no
// ID is below minMid. A negative limit allows any number. It returns the number of unexpired
// messages that it removed, and whether it must be called again.
func (c *commit) trim(key string, keep int, minMid int64) (living int, more bool, err error) {
	r, err := c.record(key)
	if err != nil {
		return 0, false, err
	}
	now := c.now.UnixMilli()
	if r.earliest <= now && keep > 0 {
		if err := c.purge(r); err != nil {
			return 0, false, err
		}
		if r.earliest <= now {
			return 0, true, nil // more messages have expired than one op may remove
		}
	}
	for range maxRemoved {
		if r.count == 0 || (keep < 0 || r.count <= int64(keep)) && r.first >= minMid {
			return living, false, nil
		}
		gone, err := c.drop(r)
		if err != nil {
			return 0, false, err
		}
		if gone.expires > now {
			living++
		}
	}
	return living, true, nil
}

// oldest returns the oldest message of r's key, which must have a message.
func (c *commit) oldest(r *record) (slot, error) {
	if len(r.oldest) == 0 {
		if err := c.look(r); err != nil {
			return slot{}, err
		}
	}
	return r.oldest[0], nil
}

// drop removes the oldest message of r's key, which must have a message.
func (c *commit) drop(r *record) (slot, error) {
	s, err := c.oldest(r)
	if err != nil {
		return s, err
	}
	r.oldest = r.oldest[1:]
	r.count--
	r.first = s.mid + 1
	c.change(r)
	if err := c.deleteMessage(r.key, s.mid); err != nil {
		return s, err
	}
	c.in.removed.Add(s.size)
	return s, c.settle(r)
}

// deleteMessage deletes an existing message. The caller must update the record.
func (c *commit) deleteMessage(key string, mid int64) error {
	o := c.batch.DeleteDeferred(keyedLen(key) + midLen)
	appendMessageKey(o.Key[:0], key, mid)
	return o.Finish()
}

// remove removes the messages mids of r's key, and returns how many of them were not expired.
func (c *commit) remove(r *record, mids []int64) (living int, err error) {
	for _, mid := range mids {
		expires, size, found, err := c.expiry(messageKey(r.key, mid))
		if err != nil {
			return 0, err
		}
		if !found {
			continue
		}
		if err := c.deleteMessage(r.key, mid); err != nil {
			return 0, err
		}
		c.in.removed.Add(size)
		if expires > c.now.UnixMilli() {
			living++
		}
		r.count--
		r.oldest = nil
		c.change(r)
	}
	return living, c.settle(r)
}

// purge removes up to maxRemoved expired messages of r's key.
func (c *commit) purge(r *record) error {
	from, err := c.read()
	if err != nil {
		return err
	}
	iter, err := messages(from, r.key, r.first, never)
	if err != nil {
		return err
	}
	found, err := findExpired(iter, iter.First(), nil, c.now.UnixMilli(), maxRemoved)
	if err := errors.Join(err, iter.Close()); err != nil {
		return err
	}
	if _, err := c.remove(r, found.mids); err != nil {
		return err
	}
	if found.all {
		r.earliest = found.earliest
		c.change(r)
	}
	return nil
}

// settle sets r.first after messages were removed.
func (c *commit) settle(r *record) error {
	if r.count == 0 {
		r.first, r.earliest, r.oldest = 0, never, nil
		return nil
	}
	if len(r.oldest) == 0 {
		return c.look(r)
	}
	r.first = r.oldest[0].mid
	return nil
}

// look loads the oldest messages of r's key into r.oldest, starting at r.first. The key must have a
// message.
func (c *commit) look(r *record) error {
	if err := c.in.backlog.drain(context.Background()); err != nil {
		return err
	}
	from := pebbledb.Reader(c.in.db)
	// If r is unchanged, the batch has no writes to this key, so it need not be indexed and read.
	if r.changed {
		var err error
		if from, err = c.read(); err != nil {
			return err
		}
	}
	iter, err := messages(from, r.key, r.first, never)
	if err != nil {
		return err
	}
	defer iter.Close()
	r.oldest = make([]slot, 0, min(lookahead, r.count))
	for ok := iter.First(); ok && len(r.oldest) < lookahead; ok = iter.Next() {
		m, err := iterSlot(iter)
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
	r.first = r.oldest[0].mid
	return nil
}

// expired is the result of findExpired.
type expired struct {
	mids     []int64
	bytes    int64 // total size of the messages in mids
	next     int64 // ID of the oldest message not in mids; 0 if there is none
	all      bool  // mids contains all expired messages
	earliest int64 // earliest expiry of the other messages; the constant never if there are none
}

// findExpired collects expired messages, limited in number by the argument most. It advances iter
// from its current position while the names start with prefix. The argument ok says whether iter is
// at a valid position.
func findExpired(iter *pebbledb.Iterator, ok bool, prefix []byte, now int64, most int) (expired, error) {
	found := expired{earliest: never}
	for ; ok && bytes.HasPrefix(iter.Key(), prefix); ok = iter.Next() {
		m, err := iterSlot(iter)
		if err != nil {
			return found, err
		}
		if m.expires <= now && len(found.mids) < most {
			found.mids = append(found.mids, m.mid)
			found.bytes += m.size
			continue
		}
		if found.next == 0 {
			found.next = m.mid
		}
		if m.expires <= now {
			return found, nil
		}
		found.earliest = min(found.earliest, m.expires)
	}
	found.all = true
	return found, iter.Error()
}

// messages returns an iterator over the messages of key with from <= mid <= to.
func messages(r pebbledb.Reader, key string, from, to int64) (*pebbledb.Iterator, error) {
	upper := after(appendKeyed(nil, messagePrefix, key))
	if to < never {
		upper = messageKey(key, to+1)
	}
	return r.NewIter(&pebbledb.IterOptions{LowerBound: messageKey(key, from), UpperBound: upper})
}

// expiry returns the expiry time in Unix ms and the size of the message or token stored under name,
// and whether it exists.
func (c *commit) expiry(name []byte) (expires, size int64, found bool, err error) {
	from, err := c.read()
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

// iterSlot returns the slot of the message at iter.
func iterSlot(iter *pebbledb.Iterator) (slot, error) {
	value, err := iter.ValueAndErr()
	if err != nil {
		return slot{}, err
	}
	expires, err := decodeExpires(value)
	return slot{midOf(iter.Key()), expires, int64(len(value))}, err
}
