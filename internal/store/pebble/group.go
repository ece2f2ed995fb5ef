package pebble

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

// group is the stored state of a consumer group, without its consumers and pending entries. Groups
// are not cached in memory.
type group struct {
	key, name string

	last      int64 // ID of the last delivered message
	read      int64 // see message.Group
	pending   int64 // number of pending entries
	consumers int64
	low       int64 // lower bound of the pending IDs; the constant never in a new group
	top       int64 // upper bound of the pending IDs
	used      int64 // time of the last use in Unix ms; may be up to usedStep out of date

	changed bool // modified since it was read; not stored
}

// usedStep is the precision with which the last use of a group is recorded. The recorded time can
// be that much too early, so the record of the group's key is kept that much longer.
const usedStep = time.Hour

func (g *group) encode() []byte {
	var b []byte
	for _, v := range [...]int64{g.last, g.read, g.pending, g.consumers, g.low, g.top, g.used} {
		b = binary.AppendVarint(b, v)
	}
	return b
}

func (g *group) decode(b []byte) error {
	_, err := readVarints(b, &g.last, &g.read, &g.pending, &g.consumers, &g.low, &g.top, &g.used)
	return err
}

func groupKey(key, name string) []byte { return append(appendKeyed(nil, groupPrefix, key), name...) }

// ofGroup returns the name prefix that all consumer entries, or all pending entries, of a group
// share. The argument prefix selects the kind of entry.
func ofGroup(prefix byte, key, name string) []byte {
	b := make([]byte, 0, keyedLen(key)+binary.MaxVarintLen16+len(name)+midLen)
	b = binary.AppendUvarint(appendKeyed(b, prefix, key), uint64(len(name)))
	return append(b, name...)
}

func (g *group) consumerKey(consumer string) []byte {
	return append(ofGroup(consumerPrefix, g.key, g.name), consumer...)
}

func (g *group) pendingKey(mid int64) []byte {
	return binary.BigEndian.AppendUint64(ofGroup(pendingPrefix, g.key, g.name), uint64(max(mid, 0)))
}

// pending is the entry for a message that was delivered but not acknowledged.
type pending struct {
	delivered int64 // time of the last delivery, in Unix ms
	count     int64
	consumer  string
}

func (p *pending) encode() []byte {
	b := binary.AppendVarint(make([]byte, 0, 2*binary.MaxVarintLen64+len(p.consumer)), p.delivered)
	return append(binary.AppendVarint(b, p.count), p.consumer...)
}

// decode is the inverse of encode. The returned consumer aliases b.
func (p *pending) decode(b []byte) (consumer []byte, err error) {
	return readVarints(b, &p.delivered, &p.count)
}

// idle reports whether p was delivered at least d before now.
func (p *pending) idle(now time.Time, d time.Duration) bool {
	return d <= 0 || now.Sub(time.UnixMilli(p.delivered)) >= d
}

// group returns a group of key, or message.ErrNoKey or message.ErrNoGroup.
func (in *instance) group(key, name string) (*group, error) {
	value, err := get(in.db, groupKey(key, name))
	if err != nil {
		return nil, unavailable(err)
	}
	if value == nil {
		return nil, in.missing(key)
	}
	g := &group{key: key, name: name}
	if err := g.decode(value); err != nil {
		return nil, unavailable(err)
	}
	return g, nil
}

// missing returns the error for a group that was not found: message.ErrNoKey if the key does not
// exist, and otherwise message.ErrNoGroup.
func (in *instance) missing(key string) error {
	r, _, err := in.record(key)
	if err != nil {
		return err
	}
	if r.exists == 0 {
		return message.ErrNoKey
	}
	return message.ErrNoGroup
}

// readGroup loads a group and passes it to the given function. It returns an error if the group
// does not exist.
func (s *Store) readGroup(ctx context.Context, key, name string, read func(*instance, *group) error) error {
	in, err := s.reader(ctx)
	if err != nil {
		return err
	}
	defer in.using.RUnlock()
	g, err := in.group(key, name)
	if err != nil {
		return err
	}
	return read(in, g)
}

// scan calls f for each pending entry of g with from <= mid <= to, in ID order, until f returns
// false. The consumer argument is valid only during the call.
func (g *group) scan(r pebbledb.Reader, from, to int64, f func(mid int64, p pending, consumer []byte) bool) error {
	if g.pending == 0 || max(from, g.low) > min(to, g.top) {
		return nil
	}
	iter, err := r.NewIter(&pebbledb.IterOptions{LowerBound: g.pendingKey(max(from, g.low)), UpperBound: g.pendingKey(min(to, g.top, math.MaxInt64-1) + 1)})
	if err != nil {
		return err
	}
	defer iter.Close()
	for ok := iter.First(); ok; ok = iter.Next() {
		value, err := iter.ValueAndErr()
		if err != nil {
			return err
		}
		var p pending
		consumer, err := p.decode(value)
		if err != nil {
			return err
		}
		if !f(midOf(iter.Key()), p, consumer) {
			return nil
		}
	}
	return iter.Error()
}

// errMoved means that the position of a group changed between reading messages and committing their
// delivery.
var errMoved = errors.New("the group moved")

// refuses reports whether err is a regular refusal of a group command, as opposed to a read error.
func refuses(err error) bool {
	for _, refusal := range []error{message.ErrNoKey, message.ErrNoGroup, message.ErrGroupExists, message.ErrTooManyGroups, errMoved} {
		if errors.Is(err, refusal) {
			return true
		}
	}
	return false
}

// doRefusable is like Store.do, but o.apply may reject the operation without failing the batch. To
// do so, o.apply must return an error for which refuses(err) is true, and must not have added
// anything to the commit.
func (s *Store) doRefusable(ctx context.Context, o *op) error {
	var refusal error
	apply := o.apply
	o.apply = func(c *commit) error {
		refusal = apply(c)
		if refuses(refusal) {
			return nil
		}
		err := refusal
		refusal = nil
		return err
	}
	if err := s.do(ctx, o); err != nil {
		return err // The committer may still be writing the variable refusal, so do not read it.
	}
	return refusal
}

// doGroup calls f with the group during a commit, and writes the group if f has changed it. It
// returns an error if the group does not exist.
func (s *Store) doGroup(ctx context.Context, key, name string, o *op, f func(*commit, *group) error) error {
	o.entries++
	o.apply = func(c *commit) error {
		g, err := c.group(key, name)
		if err != nil {
			return err
		}
		if err := f(c, g); err != nil {
			return err
		}
		return c.putGroup(g)
	}
	return s.doRefusable(ctx, o)
}

// fromGroup is like doGroup, but returns a result from f. After an error it does not read the
// result, because f may still be running on the committer when ctx ends.
func fromGroup[T any](ctx context.Context, s *Store, key, name string, o *op, f func(*commit, *group) (T, error)) (T, error) {
	var found, none T
	err := s.doGroup(ctx, key, name, o, func(c *commit, g *group) (err error) {
		found, err = f(c, g)
		return err
	})
	if err != nil {
		return none, err
	}
	return found, nil
}

// group is like instance.group, but also sees the writes of this commit.
func (c *commit) group(key, name string) (*group, error) {
	value, err := c.lookup(groupKey(key, name))
	if err != nil {
		return nil, err
	}
	if value == nil {
		return nil, c.missing(key)
	}
	g := &group{key: key, name: name}
	return g, g.decode(value)
}

func (c *commit) missing(key string) error {
	r, err := c.record(key)
	if err != nil {
		return err
	}
	if r.exists == 0 {
		return message.ErrNoKey
	}
	return message.ErrNoGroup
}

// putGroup writes g if it changed.
func (c *commit) putGroup(g *group) error {
	if !g.changed {
		return nil
	}
	return c.put(groupKey(g.key, g.name), g.encode())
}

// use records the current time as the last use of g, at most once per usedStep.
func (c *commit) use(g *group) error {
	now := c.now.UnixMilli()
	if now-g.used < usedStep.Milliseconds() {
		return nil
	}
	g.used, g.changed = now, true
	r, err := c.record(g.key)
	if err != nil {
		return err
	}
	r.used = max(r.used, now)
	c.change(r)
	return nil
}

// pendingAt returns the pending entry of g for mid, or nil.
func (c *commit) pendingAt(g *group, mid int64) (*pending, error) {
	if g.pending == 0 || mid < g.low || mid > g.top {
		return nil, nil
	}
	value, err := c.lookup(g.pendingKey(mid))
	if value == nil || err != nil {
		return nil, err
	}
	var p pending
	consumer, err := p.decode(value)
	p.consumer = string(consumer)
	return &p, err
}

// putPending stores p as the pending entry of g for the message ID mid. The last argument must be
// true if such an entry exists already.
func (c *commit) putPending(g *group, mid int64, p *pending, was bool) error {
	if !was {
		if g.pending == 0 {
			g.low, g.top = never, 0
		}
		g.pending++
		g.low, g.top = min(g.low, mid), max(g.top, mid)
		g.changed = true
	}
	return c.put(g.pendingKey(mid), p.encode())
}

// endPending removes the pending entry of g for mid, which must exist.
func (c *commit) endPending(g *group, mid int64) error {
	g.pending--
	if mid == g.low {
		g.low++
	}
	g.changed = true
	return c.delete(g.pendingKey(mid))
}
