package pebble

import (
	"context"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

// sweepPage is the number of records or tokens that the sweeper examines for one write operation.
// sweepRemoved is the approximate maximum number of messages that this operation removes. The
// values are high enough for the sweeper to keep up, although its operations queue behind appends.
// They are low enough to delay appends by a few milliseconds at most.
const (
	sweepPage    = 4000
	sweepRemoved = 4096
)

// Sweep removes all expired data immediately, without waiting for the background sweeper.
func (s *Store) Sweep(ctx context.Context) error {
	if err := s.sweepKnown(ctx); err != nil {
		return err
	}
	var w sweep
	for {
		if done, err := s.sweepPage(ctx, &w); done || err != nil {
			return err
		}
	}
}

// sweep is the progress of one scan of the store. A scan covers the records first, and then the
// tokens.
type sweep struct {
	tokens bool   // the scan has finished the records and is now in the tokens
	cursor string // last key examined; empty at the start
	next   int64  // Unix ms before which none of the remaining messages expires
	most   int64  // messages to keep per key; 0: no limit
	looked
}

// looked counts the records and tokens that a scan has examined, and the items that it has removed.
type looked struct{ seen, found int }

// pays reports whether the scan has removed enough to be worth continuing without a pause.
func (l looked) pays() bool { return worthwhile*l.found >= l.seen && l.found > 0 }

// page is the result of one step of a scan. Its op removes the data that the step found.
type page struct {
	cursor string // last key that has been examined completely
	end    bool   // this is the last page
	next   int64  // see sweep.next
	seen   int    // number of records or tokens examined
	size   int    // size of op, in entries
	op     func(*commit) error
}

// sweepPage processes the next page of w and reports whether the scan is complete. If so, w is
// positioned at the start again and holds the counts of the whole scan. The removals are not
// synced; if a crash undoes them, a later scan repeats them.
func (s *Store) sweepPage(ctx context.Context, w *sweep) (done bool, err error) {
	p, err := s.readPage(ctx, *w)
	if err == nil && p.size > 0 {
		err = s.do(ctx, &op{entries: p.size, lazy: true, apply: p.op})
	}
	if err != nil {
		return false, err
	}
	w.cursor = p.cursor
	w.next = min(w.next, p.next)
	w.seen += p.seen
	w.found += p.size
	if p.end {
		done = w.tokens
		w.tokens, w.cursor = !w.tokens, ""
	}
	return done, nil
}

// sweepKnown removes the generations whose idempotency keys have all expired.
func (s *Store) sweepKnown(ctx context.Context) error {
	if in := s.db.Load(); in == nil || in.known.next.Load() > s.cfg.Now().UnixMilli() {
		return nil
	}
	return s.do(ctx, &op{entries: 1, apply: (*commit).dropGenerations})
}

func (s *Store) readPage(ctx context.Context, w sweep) (page, error) {
	in, err := s.reader(ctx)
	if err != nil {
		return page{}, err
	}
	defer in.using.RUnlock()
	if w.tokens {
		return in.oldTokens(w.cursor, s.cfg.Now())
	}
	return in.dueKeys(ctx, w.cursor, w.most, s.cfg.Now())
}

// due describes the data to remove from one key.
type due struct {
	key     string
	last    int64 // the key's last ID at the time of the scan
	removed int64 // messages removed from the key before the scan
	keep    int64 // if not 0, trim the key to this many messages, expired or not
	expired
}

// dueKeys scans one page of the keys after cursor for data to remove. That is all expired data and,
// if a key has more messages than the argument most allows, its oldest messages. A limit of 0 means
// no limit.
func (in *instance) dueKeys(ctx context.Context, cursor string, most int64, now time.Time) (page, error) {
	p := page{cursor: cursor, next: never}
	iter, err := in.recordsAfter(cursor)
	if err != nil {
		return p, err
	}
	defer iter.Close()
	if err := in.backlog.drain(ctx); err != nil {
		return p, err
	}
	// Open this iterator after the one for records, so that it sees every message that those
	// records count.
	messages, err := all(in.db, []byte{messagePrefix})
	if err != nil {
		return p, err
	}
	defer messages.Close()
	var all []due
	p.op = func(c *commit) error { return c.sweep(all) }
	ok := iter.next()
	for ; ok && p.seen < sweepPage && p.size < sweepRemoved; p.seen++ {
		d, err := iter.due(messages, most, now)
		if err != nil {
			return p, err
		}
		if d == nil {
			p.next = min(p.next, iter.earliest)
		} else {
			all = append(all, *d)
			p.size += 1 + len(d.mids)
			if d.keep > 0 {
				p.size += int(min(iter.count-d.keep, maxRemoved))
			}
			if !d.all {
				return p, nil // the next page continues with this key
			}
			p.next = min(p.next, d.earliest)
		}
		p.cursor = iter.key
		ok = iter.next()
	}
	p.end = !ok
	return p, iter.problem()
}

// due returns the data to remove from r's key now, or nil. The given iterator covers the messages
// of all keys.
func (r *record) due(messages *pebbledb.Iterator, most int64, now time.Time) (*due, error) {
	d := &due{key: r.key, last: r.last, removed: r.added - r.count}
	switch {
	case most > 0 && r.count > most:
		d.keep = most
		d.expired = expired{all: r.count-most <= maxRemoved && r.earliest > now.UnixMilli(), earliest: r.earliest}
		return d, nil
	case r.count > 0 && r.earliest <= now.UnixMilli():
		first := messageKey(r.key, r.first)
		found, err := findExpired(messages, messages.SeekGE(first), first[:len(first)-midLen], now.UnixMilli(), sweepRemoved)
		d.expired = found
		return d, err
	case r.forgettable(now):
		d.expired = expired{all: true, earliest: never}
		return d, nil
	}
	return nil, nil
}

// forgettable reports whether the record is empty and old enough to be removed.
func (r *record) forgettable(now time.Time) bool {
	return r.count == 0 && r.last < message.MidAt(now.Add(-remember)) && r.used < now.Add(-remember-usedStep).UnixMilli()
}

// sweep removes the data that a scan has found, allowing for changes since the scan.
func (c *commit) sweep(all []due) error {
	for _, d := range all {
		if d.keep > 0 {
			if _, _, err := c.trim(d.key, int(d.keep), 0); err != nil {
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
		if d.all && r.count > 0 && r.last == d.last {
			r.earliest = d.earliest
			c.change(r)
		}
		if !r.forgettable(c.now) {
			continue
		}
		if err := c.destroyGroups(r); err != nil {
			return err
		}
		if err := c.forget(r); err != nil {
			return err
		}
	}
	return nil
}

// removeExpired removes the expired messages in d. If no message of the key was removed since the
// scan, they all still exist and need not be looked up again.
func (c *commit) removeExpired(r *record, d *due) error {
	if r.added-r.count != d.removed {
		_, err := c.remove(r, d.mids)
		return err
	}
	if len(d.mids) == 0 {
		return nil
	}
	for _, mid := range d.mids {
		if err := c.deleteMessage(r.key, mid); err != nil {
			return err
		}
	}
	c.in.removed.Add(d.bytes)
	r.count -= int64(len(d.mids))
	r.oldest = nil
	c.change(r)
	if r.count > 0 && d.next != 0 {
		r.first = d.next
		return nil
	}
	return c.settle(r)
}

// oldTokens scans one page of the tokens of the keys after cursor. It looks for tokens that expired
// more than 30 days ago (the constant remember). The tokens of one key are never split across
// pages.
func (in *instance) oldTokens(cursor string, now time.Time) (page, error) {
	p := page{cursor: cursor, next: never}
	iter, err := in.after(tokenPrefix, cursor)
	if err != nil {
		return p, err
	}
	defer iter.Close()
	horizon := now.Add(-remember).UnixMilli()
	var old [][]byte
	p.op = func(c *commit) error { return c.sweepTokens(old, horizon) }
	ok := iter.First()
	for ; ok; p.seen++ {
		key, _ := keyOf(iter.Key())
		if p.seen >= sweepPage && key != p.cursor {
			break
		}
		p.cursor = key
		if expires, err := decodeExpires(iter.Value()); err == nil && expires < horizon {
			old = append(old, append([]byte{}, iter.Key()...))
			p.size++
		}
		ok = iter.Next()
	}
	p.end = !ok
	return p, iter.Error()
}

// sweepTokens deletes the tokens that expired before horizon and were not renewed meanwhile.
func (c *commit) sweepTokens(names [][]byte, horizon int64) error {
	for _, name := range names {
		expires, _, found, err := c.expiry(name)
		if err != nil {
			return err
		}
		if !found || expires >= horizon {
			continue
		}
		if err := c.batch.Delete(name, nil); err != nil {
			return err
		}
	}
	return nil
}
