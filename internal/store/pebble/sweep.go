package pebble

import (
	"context"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

// sweepPageSize is the number of records or tokens that the sweeper examines for one write
// operation. maxSweptPerPage is the approximate maximum number of messages that this operation
// removes. The values are high enough for the sweeper to keep up, although its operations queue
// behind appends. They are low enough to delay appends by a few milliseconds at most.
const (
	sweepPageSize   = 4000
	maxSweptPerPage = 4096
)

// Sweep removes all expired data immediately, without waiting for the background sweeper.
func (s *Store) Sweep(ctx context.Context) error {
	w, items := sweeper{engine: s.engine, messages: s.messageStore}, itemSweeper{engine: s.engine}
	if err := w.sweepIdemKeys(ctx, w.cfg.Now()); err != nil {
		return err
	}
	if err := items.sweepUntil(ctx, message.Never); err != nil {
		return err
	}
	for {
		if done, err := w.sweepNextPage(ctx); done || err != nil {
			return err
		}
	}
}

// sweepScan is the progress of one scan of the store. A scan covers the records first, and then the
// tokens.
type sweepScan struct {
	inTokens   bool   // the scan has finished the records and is now in the tokens
	cursor     string // last key examined; empty at the start
	nextExpiry int64  // Unix ms before which none of the remaining messages expires
	maxStored  int64  // maximum number of messages to keep per key; 0 means no limit
	scanCounts
}

// scanCounts counts the records and tokens that a scan has examined, and the items that it has
// removed.
type scanCounts struct{ examined, removed int }

// isProductive reports whether the scan has removed enough to be worth continuing without a pause.
func (l scanCounts) isProductive() bool {
	return recordsPerRemoval*l.removed >= l.examined && l.removed > 0
}

// sweepPage is the result of one step of a scan. Its apply function removes the data that the step
// found.
type sweepPage struct {
	cursor     string // last key that has been examined completely
	end        bool   // this is the last page
	nextExpiry int64  // see sweepScan.nextExpiry
	examined   int    // number of records or tokens examined
	size       int    // approximate number of entries that the function apply removes
	apply      func(*commit) error
}

// sweepNextPage processes the next page of the scan and reports whether the scan is complete. If
// so, w is positioned at the start again and holds the counts of the whole scan. The removals are
// not synced; if a crash undoes them, a later scan repeats them.
func (w *sweeper) sweepNextPage(ctx context.Context) (done bool, err error) {
	p, err := w.readSweepPage(ctx)
	if err == nil && p.size > 0 {
		err = w.commits.do(ctx, &op{entries: p.size, noSync: true, apply: p.apply})
	}
	if err != nil {
		return false, err
	}
	w.cursor = p.cursor
	w.nextExpiry = min(w.nextExpiry, p.nextExpiry)
	w.examined += p.examined
	w.removed += p.size
	if p.end {
		done = w.inTokens
		w.inTokens, w.cursor = !w.inTokens, ""
	}
	return done, nil
}

// sweepIdemKeys removes the generations whose idempotency keys have all expired.
func (w *sweeper) sweepIdemKeys(ctx context.Context, now time.Time) error {
	if in := w.db.current.Load(); in == nil || in.generations.nextExpiry.Load() > now.UnixMilli() {
		return nil
	}
	return w.commits.do(ctx, &op{entries: 1, apply: (*commit).dropGenerations})
}

func (w *sweeper) readSweepPage(ctx context.Context) (sweepPage, error) {
	in, err := w.db.acquireInstance(ctx)
	if err != nil {
		return sweepPage{}, err
	}
	defer in.inUse.RUnlock()
	if w.inTokens {
		return in.findOldTokens(w.cursor, w.cfg.Now())
	}
	return in.findRemovals(ctx, w.cursor, w.maxStored, w.cfg.Now())
}

// keyRemoval describes the data to remove from one key.
type keyRemoval struct {
	key  string
	last int64 // the key's last ID at the time of the scan
	// number of messages that had ever been removed from the key at the time of the scan
	removed int64
	keep    int64 // if not 0, trim the key to this many messages, expired or not
	expiredMessages
}

// findRemovals scans one page of the keys after cursor for data to remove. That is all expired data
// and, if a key has more messages than the given limit, its oldest messages. A limit of 0 means no
// limit. It does not apply to keys that have a limit of their own.
func (in *instance) findRemovals(ctx context.Context, cursor string, limit int64, now time.Time) (sweepPage, error) {
	p := sweepPage{cursor: cursor, nextExpiry: never}
	iter, err := in.recordsAfter(cursor)
	if err != nil {
		return p, err
	}
	defer iter.Close()
	if err := in.backlog.drain(ctx); err != nil {
		return p, err
	}
	// Open the message iterator after the record iterator, so that it sees every message that the
	// records count.
	messages, err := newPrefixIter(in.db, []byte{messagePrefix})
	if err != nil {
		return p, err
	}
	defer messages.Close()
	var all []keyRemoval
	p.apply = func(c *commit) error { return c.sweep(all) }
	ok := iter.next()
	for ; ok && p.examined < sweepPageSize && p.size < maxSweptPerPage; p.examined++ {
		d, err := iter.findRemoval(messages, limit, now)
		if err != nil {
			return p, err
		}
		if d == nil {
			p.nextExpiry = min(p.nextExpiry, iter.earliest)
		} else {
			all = append(all, *d)
			p.size += 1 + len(d.ids)
			if d.keep > 0 {
				p.size += int(min(iter.count-d.keep, maxRemovedPerOp))
			}
			if !d.isComplete {
				return p, nil // the next page continues with this key
			}
			p.nextExpiry = min(p.nextExpiry, d.earliest)
		}
		p.cursor = iter.key
		ok = iter.next()
	}
	p.end = !ok
	return p, iter.iterError()
}

// findRemoval returns the data to remove from r's key now, or nil. The given iterator covers the
// messages of all keys.
func (r *record) findRemoval(messages *pebbledb.Iterator, limit int64, now time.Time) (*keyRemoval, error) {
	d := &keyRemoval{key: r.key, last: r.last, removed: r.added - r.count}
	switch {
	case limit > 0 && r.count > limit && !r.hasOwnLimit:
		d.keep = limit
		d.expiredMessages = expiredMessages{isComplete: r.count-limit <= maxRemovedPerOp && r.earliest > now.UnixMilli(), earliest: r.earliest}
		return d, nil
	case r.count > 0 && r.earliest <= now.UnixMilli():
		first := messageKey(r.key, r.first)
		found, err := findExpired(messages, messages.SeekGE(first), first[:len(first)-idLen], now.UnixMilli(), maxSweptPerPage)
		d.expiredMessages = found
		return d, err
	case r.isObsolete(now):
		d.expiredMessages = expiredMessages{isComplete: true, earliest: never}
		return d, nil
	}
	return nil, nil
}

// isObsolete reports whether the record is empty and old enough to be removed.
func (r *record) isObsolete(now time.Time) bool {
	return r.count == 0 && r.last < message.IDAt(now.Add(-retention)) && r.lastUsed < now.Add(-retention-lastUsedPrecision).UnixMilli()
}

// sweep removes the data that a scan has found, allowing for changes since the scan.
func (c *commit) sweep(all []keyRemoval) error {
	for _, d := range all {
		if d.keep > 0 {
			// The key may have become a stream since the scan.
			if _, _, err := c.trimOrdinary(d.key, int(d.keep), 0); err != nil && !isRefusal(err) {
				return err
			}
			continue
		}
		r, err := c.record(d.key)
		if err != nil {
			return err
		}
		if err := c.removeExpired(r, &d); err != nil {
			return err
		}
		if err := c.sweepLineage(r); err != nil {
			return err
		}
		if d.isComplete && r.count > 0 && r.last == d.last {
			r.earliest = d.earliest
			c.markChanged(r)
		}
		if !r.isObsolete(c.now) {
			continue
		}
		if err := c.destroyGroups(r); err != nil {
			return err
		}
		if err := c.removeRecord(r); err != nil {
			return err
		}
	}
	return nil
}

// removeExpired removes the expired messages that d lists. If no message of the key was removed
// since the scan, the listed messages all still exist and need not be looked up again.
func (c *commit) removeExpired(r *record, d *keyRemoval) error {
	if r.added-r.count != d.removed {
		_, err := c.remove(r, d.ids)
		return err
	}
	if len(d.ids) == 0 {
		return nil
	}
	for _, id := range d.ids {
		if err := c.deleteMessage(r.key, id); err != nil {
			return err
		}
	}
	c.in.countRemoved(d.bytes)
	r.count -= int64(len(d.ids))
	r.oldest = nil
	c.markChanged(r)
	if r.count > 0 && d.next != 0 {
		r.first = d.next
		return nil
	}
	return c.updateFirst(r)
}

// findOldTokens scans one page of the tokens of the keys after cursor. It looks for tokens that
// expired more than 30 days ago (see retention). The tokens of one key are never split
// across pages.
func (in *instance) findOldTokens(cursor string, now time.Time) (sweepPage, error) {
	p := sweepPage{cursor: cursor, nextExpiry: never}
	iter, err := in.newIterAfter(tokenPrefix, cursor)
	if err != nil {
		return p, err
	}
	defer iter.Close()
	cutoff := now.Add(-retention).UnixMilli()
	var old [][]byte
	p.apply = func(c *commit) error { return c.sweepTokens(old, cutoff) }
	ok := iter.First()
	for ; ok; p.examined++ {
		key, _ := splitName(iter.Key())
		if p.examined >= sweepPageSize && key != p.cursor {
			break
		}
		p.cursor = key
		if expires, err := decodeExpires(iter.Value()); err == nil && expires < cutoff {
			old = append(old, append([]byte{}, iter.Key()...))
			p.size++
		}
		ok = iter.Next()
	}
	p.end = !ok
	return p, iter.Error()
}

// sweepTokens deletes the tokens that expired before cutoff and were not renewed meanwhile.
func (c *commit) sweepTokens(names [][]byte, cutoff int64) error {
	for _, name := range names {
		expires, _, found, err := c.expiry(name)
		if err != nil {
			return err
		}
		if !found || expires >= cutoff {
			continue
		}
		if err := c.batch.Delete(name, nil); err != nil {
			return err
		}
	}
	return nil
}
