package pebble

import (
	"context"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

// How many records or tokens are looked at for one op, and how many messages it removes, about: enough that the sweeper keeps up though its op waits for those
// that append, and so few that they wait for some milliseconds at most.
const (
	sweepPage    = 4000
	sweepRemoved = 4096
)

// Sweep removes now all that the sweeper would remove in time.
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

// sweep is how far a walk along the store has come.
type sweep struct {
	tokens bool   // past the records
	cursor string // the last key that was looked at; empty: none was
	next   int64  // in ms: of the messages that it left, none expires before
	most   int64  // messages that it leaves of each key; 0: all
	looked
}

// looked counts what a sweep has done: the records and tokens that it looked at, and what it removed.
type looked struct{ seen, found int }

// pays reports whether the sweep found so much that it should go on without a rest.
func (l looked) pays() bool { return worthwhile*l.found >= l.seen && l.found > 0 }

// page is what was found of a sweep.
type page struct {
	cursor string // the last key that was done
	end    bool   // it was the last page
	next   int64  // see sweep
	seen   int    // records or tokens
	size   int    // of op, in entries
	op     func(*commit) error
}

// sweepPage does the next page of w, and tells whether that was the last one: then w is at the
// beginning again, with the counts of all of the walk. A crash may undo it: then it is done again.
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

// sweepKnown removes idempotency keys whose window is over, when all of a generation are.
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

// due is what is to be removed of a key.
type due struct {
	key     string
	last    int64 // the key's last mid when it was looked at
	removed int64 // messages that had been removed from it
	keep    int64 // if not 0, the oldest go until so many are left, whether they are expired or not
	expired
}

// dueKeys looks at the keys after cursor for what is to be removed: what is expired, and all but the newest most messages, unless most is 0.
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
	messages, err := all(in.db, []byte{messagePrefix}) // after the records: each message that a record knows of is there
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
				return p, nil // the rest of this key is for the next page
			}
			p.next = min(p.next, d.earliest)
		}
		p.cursor = iter.key
		ok = iter.next()
	}
	p.end = !ok
	return p, iter.problem()
}

// due returns what is to be removed of r's key now, nil if nothing is. messages goes along those of all keys.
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

// forgettable tells whether nothing of the key needs to be known any more.
func (r *record) forgettable(now time.Time) bool {
	return r.count == 0 && r.last < message.MidAt(now.Add(-remember)) && r.used < now.Add(-remember-usedStep).UnixMilli()
}

// sweep removes what is due, as far as it still is.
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

// removeExpired removes what is expired. If nothing was removed from r's key since it was looked at, all of that is still there.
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

// oldTokens looks at the tokens of keys after cursor for those that expired long ago; all of a
// key's are on one page.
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
