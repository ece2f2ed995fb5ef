package redis

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"gopush/internal/message"
	"gopush/internal/parallel"
)

// xreadgroup implements
//
//	XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK]
//	           STREAMS key [key ...] id [id ...]
func xreadgroup(c *call) {
	o, problem := parseReading(c.args, true)
	if problem != "" {
		c.error(problem)
		return
	}
	groups, ok := c.cursors(o.group, o.consumer)
	if !ok {
		return
	}
	l := &delivery{
		groups: groups, batches: c.server.cfg.Batches, callsAtOnce: c.server.callsAtOnce(), maxBytes: c.maxReplyBytes(),
		read: message.GroupRead{Group: string(o.group), Consumer: string(o.consumer), Count: o.count, NoAck: o.noAck},
	}
	c.expects(min(o.count, l.maxBytes) * len(o.keys))
	l.positions(o)
	if o.blocks && l.fresh() {
		c.wait(l.waiting(o, c))
		return
	}
	if len(l.streams) == 1 && l.fresh() {
		c.try(1, func(ctx context.Context, r *reply, maxBytes int) bool {
			found, ok := l.tryOne(ctx, r, maxBytes)
			if ok && !found {
				r.nullArray()
			}
			return ok
		})
	}
	c.work(func(ctx context.Context, r *reply) {
		if !l.reply(ctx, r) {
			r.nullArray()
		}
	})
}

// delivery is a parsed XREADGROUP command.
type delivery struct {
	groups      Groups
	batches     Batches // may be nil
	callsAtOnce int
	read        message.GroupRead // template; Key and MaxBytes are set for each stream
	streams     []cursorPosition
	maxBytes    int    // payload limit for all streams together
	problem     string // the error for the ID of the last element of streams, or ""
}

// cursorPosition selects what to read from one stream: undelivered messages if fresh is set, and
// otherwise the pending messages with an ID above after.
type cursorPosition struct {
	key   string
	fresh bool
	after int64
}

// positions parses the keys and IDs, and stops after the first invalid ID.
func (l *delivery) positions(o reading) {
	for i, key := range o.keys {
		p := cursorPosition{key: string(key)}
		switch string(o.ids[i]) {
		case ">":
			p.fresh = true
		case "$":
			l.problem = "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
				"specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."
		default:
			id, ok := parseOneID(o.ids[i])
			if !ok {
				l.problem = textBadID
			}
			p.fresh = id == lastID() // Redis represents > internally as the highest ID.
			p.after = id.position()
		}
		l.streams = append(l.streams, p)
		if l.problem != "" {
			return
		}
	}
}

// fresh reports whether the command is valid and asks only for undelivered messages.
func (l *delivery) fresh() bool {
	for _, p := range l.streams {
		if !p.fresh {
			return false
		}
	}
	return l.problem == ""
}

// waiting returns the blocking read for the command.
func (l *delivery) waiting(o reading, c *call) *Waiting {
	w := &Waiting{Group: l.read.Group, Block: o.block, None: nothing(c.three), Keys: make([]string, 0, len(l.streams))}
	seen := seenKeys(len(l.streams))
	for _, p := range l.streams {
		if !seen.again(p.key) {
			w.Keys = append(w.Keys, p.key)
		}
	}
	three, stats := c.three, &c.server.Stats
	w.Try = func(ctx context.Context, dst []byte, _ []int64) ([]byte, bool) {
		r := reply{dst: dst, three: three}
		ok := l.reply(ctx, &r)
		stats.countReply(r.dst[len(dst):])
		return r.dst, ok
	}
	if l.batches != nil && len(l.streams) == 1 {
		w.Short = func(ctx context.Context, dst []byte, _ []int64, maxBytes int) ([]byte, bool, bool) {
			r := reply{dst: dst, three: three}
			found, ok := l.tryOne(ctx, &r, maxBytes)
			stats.countReply(r.dst[len(dst):])
			return r.dst, found, ok
		}
	}
	return w
}

// reply reads the streams and reports whether it wrote a reply, which may be an error. A request
// for pending messages always gets a reply, even if there are none.
func (l *delivery) reply(ctx context.Context, r *reply) bool {
	if len(l.streams) > 1 || l.problem != "" {
		if !l.check(ctx, r) {
			return true
		}
	}
	return r.delivered(l.deliver(ctx))
}

// tryOne is like reply for the new messages of the only stream. If they exceed maxBytes, it
// delivers nothing and ok is false.
func (l *delivery) tryOne(ctx context.Context, r *reply, maxBytes int) (found, ok bool) {
	result := l.readBatch(ctx, maxBytes)[0]
	if result.TooLarge {
		return false, false
	}
	var all []delivered
	if len(result.Messages) > 0 {
		all = append(all, delivered{key: l.streams[0].key, fresh: result.Messages})
	}
	return r.delivered(all, l.explain(l.streams[0].key, result.Err)), true
}

// delivered writes the result of delivery.deliver, and reports whether it wrote a reply.
func (r *reply) delivered(all []delivered, err error) bool {
	switch {
	case len(all) > 0: // Delivered messages must be returned even if a later read failed.
	case errors.As(err, new(*noGroup)):
		r.error(err.Error())
		return true
	case err != nil:
		r.failed(err)
		return true
	default:
		return false
	}
	r.streams(len(all))
	for _, d := range all {
		r.stream(d.key)
		d.entries(r)
	}
	return true
}

// noGroup is the error of a read whose group is missing.
type noGroup struct{ key, group string }

func (e *noGroup) Error() string {
	return "NOGROUP No such key '" + e.key + "' or consumer group '" + e.group + "' in XREADGROUP with GROUP option"
}

// check reports whether all groups exist and all IDs are valid. It runs before anything is
// delivered, and writes an error reply on failure.
func (l *delivery) check(ctx context.Context, r *reply) bool {
	errs := make([]error, len(l.streams))
	parallel.Each(len(l.streams), l.callsAtOnce, func(i int) error {
		g := cursor{groups: l.groups, key: l.streams[i].key, group: l.read.Group}
		errs[i] = l.explain(g.key, g.look(ctx))
		return errs[i]
	})
	if err := cmp.Or(errs...); err != nil {
		r.delivered(nil, err)
		return false
	}
	if l.problem != "" {
		r.error(l.problem)
		return false
	}
	return true
}

// delivered holds the messages that were read from one stream.
type delivered struct {
	key     string
	fresh   []message.Message
	pending []message.Delivery // if fresh is nil
}

// entries writes the messages as an array. A pending message that no longer exists has null in
// place of its fields.
func (d *delivered) entries(r *reply) {
	if d.fresh != nil {
		r.entries(d.fresh)
		return
	}
	r.array(len(d.pending))
	for i := range d.pending {
		p := &d.pending[i]
		if !p.Gone {
			r.entry(&p.Message)
			continue
		}
		r.array(2)
		r.id(p.Mid)
		r.nullArray()
	}
}

// explain returns a *noGroup if err means that key or its group is missing, and otherwise err.
func (l *delivery) explain(key string, err error) error {
	if missing(err) {
		return &noGroup{key, l.read.Group}
	}
	return err
}

// readBatch delivers the new messages of all streams, each of which gets an equal part of maxBytes.
func (l *delivery) readBatch(ctx context.Context, maxBytes int) []message.GroupResult {
	reads := make([]message.GroupRead, len(l.streams))
	for i, p := range l.streams {
		reads[i] = l.read
		reads[i].Key, reads[i].MaxBytes = p.key, max(maxBytes/len(reads), 1)
	}
	return l.batches.ReadGroupBatch(ctx, reads)
}

// canBatch reports whether the command asks a shared store for new messages of different streams.
func (l *delivery) canBatch() bool {
	if l.batches == nil || len(l.streams) < 2 || !l.fresh() {
		return false
	}
	seen := seenKeys(len(l.streams))
	return !slices.ContainsFunc(l.streams, func(p cursorPosition) bool { return seen.again(p.key) })
}

// deliver reads the streams in one batch if it can. It reads the remaining streams one by one,
// until one fails or the reply is full. It returns all that was delivered, also with an error.
func (l *delivery) deliver(ctx context.Context) (all []delivered, err error) {
	room, left := l.maxBytes, mostEntries(l.maxBytes)
	var batch []message.GroupResult
	if l.canBatch() {
		batch = l.readBatch(ctx, room)
	}
	for i, result := range batch {
		room, left = room-size(result.Messages), left-len(result.Messages)
		err = cmp.Or(err, l.explain(l.streams[i].key, result.Err))
	}
	for i, p := range l.streams {
		d := delivered{key: p.key}
		switch {
		case batch != nil && !batch[i].TooLarge:
			d.fresh = batch[i].Messages
		case err != nil || room <= 0 || left <= 0:
			continue
		default:
			if d, err = l.readOne(ctx, p, atMost(l.read.Count, left), room); err != nil {
				continue
			}
			room, left = room-size(d.fresh), left-len(d.fresh)-len(d.pending)
			for i := range d.pending {
				room -= len(d.pending[i].Payload)
			}
		}
		if !p.fresh || len(d.fresh) > 0 {
			all = append(all, d)
		}
	}
	return all, err
}

// readOne delivers at most count messages and maxBytes of one stream.
func (l *delivery) readOne(ctx context.Context, p cursorPosition, count, maxBytes int) (d delivered, err error) {
	if d.key = p.key; p.fresh {
		read := l.read
		read.Key, read.Count, read.MaxBytes = p.key, count, maxBytes
		d.fresh, err = l.groups.ReadGroup(ctx, read)
	} else {
		d.pending, err = l.groups.ReadPending(ctx, p.key, l.read.Group, l.read.Consumer, p.after, count, maxBytes)
	}
	return d, l.explain(p.key, err)
}
