package command

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/parallel"
	"gopush/internal/feature/usergroups"
	"gopush/internal/message"
)

// defaultGroupCount limits the messages that XREADGROUP takes from one key if it has no COUNT. A
// store cannot deliver a whole backlog within its timeout, and Redis serves nobody else meanwhile.
const defaultGroupCount = 1000

// xreadgroup implements
//
//	XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK]
//	           STREAMS key [key ...] id [id ...]
func xreadgroup(c *call) {
	o, problem := parseReadOptions(c.args, true)
	if problem != "" {
		c.error(problem)
		return
	}
	o.count = cmp.Or(o.count, defaultGroupCount)
	groups, ok := c.groupStore(o.group, o.consumer)
	if !ok {
		return
	}
	l := &groupRead{
		groups: groups, user: c.groupUser(), batches: c.server.cfg.Batches, maxConcurrentCalls: c.server.maxConcurrentCalls(), maxBytes: c.maxReplyBytes(),
		read: message.GroupRead{Group: string(o.group), Consumer: string(o.consumer), Count: o.count, NoAck: o.noAck},
	}
	l.quota, l.owner = c.groupQuota(), c.owner
	l.read.AsOf = c.server.cfg.Now()
	c.limitReservation(min(o.count, l.maxBytes) * len(o.keys))
	l.parsePositions(o)
	if o.blocks && l.readsOnlyNew() {
		c.scheduleWait(l.blockingRead(o, c))
		return
	}
	if len(l.streams) == 1 && l.readsOnlyNew() {
		c.setSmallRead(1, func(ctx context.Context, r *reply, maxBytes int) bool {
			found, ok := l.trySmallRead(ctx, r, maxBytes)
			if ok && !found {
				r.nullArray()
			}
			return ok
		})
	}
	c.schedule(func(ctx context.Context, r *reply) {
		if !l.reply(ctx, r) {
			r.nullArray()
		}
	})
}

// groupRead is a parsed XREADGROUP command.
type groupRead struct {
	groups             Groups
	user               string         // whose groups are read; empty for the shared groups
	batches            Batches        // nil if the store runs in this process
	quota              *quota.Limiter // charges the batches to owner; nil for a backend
	owner              quota.Owner
	hasEnded           atomic.Bool // the gateway has ended the blocking read
	maxConcurrentCalls int
	read               message.GroupRead // template; Key and MaxBytes are set for each stream
	streams            []groupPosition
	maxBytes           int // payload limit for all streams together
	// the error text for the first invalid ID argument, or "" if all are valid
	problem string
}

// groupPosition selects what XREADGROUP reads from one stream. If onlyNew is set, the command reads
// the messages that the group has not delivered yet. Otherwise it reads the consumer's pending
// messages with IDs above groupPosition.after.
type groupPosition struct {
	key     string
	onlyNew bool
	after   int64
}

// parsePositions parses the keys and IDs, and stops after the first invalid ID.
func (l *groupRead) parsePositions(o readOptions) {
	for i, key := range o.keys {
		p := groupPosition{key: string(key)}
		switch string(o.ids[i]) {
		case ">":
			p.onlyNew = true
		case "$":
			l.problem = "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
				"specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."
		default:
			id, ok := parseOneID(o.ids[i])
			if !ok {
				l.problem = textBadID
			}
			p.onlyNew = id == maxStreamID() // Redis represents > internally as the highest ID.
			p.after = id.position()
		}
		l.streams = append(l.streams, p)
		if l.problem != "" {
			return
		}
	}
}

// readsOnlyNew reports whether the command is valid and asks only for undelivered messages.
func (l *groupRead) readsOnlyNew() bool {
	for _, p := range l.streams {
		if !p.onlyNew {
			return false
		}
	}
	return l.problem == ""
}

// blockingRead returns the blocking read for the command.
func (l *groupRead) blockingRead(o readOptions, c *call) *BlockingRead {
	w := &BlockingRead{
		Group:        usergroups.StoredName(l.read.Group, l.user),
		Block:        o.block,
		TimeoutReply: timeoutReply(c.resp3),
		Keys:         make([]string, 0, len(l.streams)),
	}
	seen := newKeySet(len(l.streams))
	for _, p := range l.streams {
		if !seen.addOrSeen(p.key) {
			w.Keys = append(w.Keys, p.key)
		}
	}
	isRESP3, stats, now := c.resp3, &c.server.Stats, c.server.cfg.Now
	w.End = func() { l.hasEnded.Store(true) }
	w.Try = func(ctx context.Context, dst []byte, _ []int64) ([]byte, bool) {
		l.confirmWaiting(now())
		r := reply{dst: dst, resp3: isRESP3}
		ok := l.reply(ctx, &r)
		stats.countReply(r.dst[len(dst):])
		return r.dst, ok
	}
	if l.batches != nil && len(l.streams) == 1 {
		w.TrySmall = func(ctx context.Context, dst []byte, _ []int64, maxBytes int) ([]byte, bool, bool) {
			l.confirmWaiting(now())
			r := reply{dst: dst, resp3: isRESP3}
			found, ok := l.trySmallRead(ctx, &r, maxBytes)
			stats.countReply(r.dst[len(dst):])
			return r.dst, found, ok
		}
	}
	return w
}

// reply reads the streams and reports whether it wrote a reply, which may be an error. A request
// for pending messages always gets a reply, even if there are none.
func (l *groupRead) reply(ctx context.Context, r *reply) bool {
	if len(l.streams) > 1 || l.problem != "" {
		if !l.checkGroups(ctx, r) {
			return true
		}
	}
	return r.groupReadResult(l.deliver(ctx))
}

// trySmallRead is like groupRead.reply, but uses at most maxBytes bytes. The command must ask for
// the new messages of a single stream. The result found reports whether a reply was written. If the
// messages exceed maxBytes, nothing is delivered and the result ok is false.
func (l *groupRead) trySmallRead(ctx context.Context, r *reply, maxBytes int) (found, ok bool) {
	result := l.readBatch(ctx, maxBytes)[0]
	if result.NeedsSingleRead {
		return false, false
	}
	var all []groupReadResult
	if len(result.Messages) > 0 {
		all = append(all, groupReadResult{key: l.streams[0].key, undelivered: result.Messages})
	}
	return r.groupReadResult(all, l.wrapNoGroup(l.streams[0].key, result.Err)), true
}

// groupReadResult writes the result of groupRead.deliver, and reports whether it wrote a reply.
func (r *reply) groupReadResult(all []groupReadResult, err error) bool {
	switch {
	// The group has recorded these messages as delivered, so the client must get them even if a
	// later read failed.
	case len(all) > 0:
	case errors.As(err, new(*noGroupError)):
		r.error(err.Error())
		return true
	case err != nil:
		r.errorReply(err)
		return true
	default:
		return false
	}
	r.streamsHeader(len(all))
	for _, d := range all {
		r.streamHeader(d.key)
		d.writeEntries(r)
	}
	return true
}

// noGroupError is the error of a read whose group is missing.
type noGroupError struct{ key, group string }

func (e *noGroupError) Error() string {
	return "NOGROUP No such key '" + e.key + "' or consumer group '" + e.group + "' in XREADGROUP with GROUP option"
}

// checkGroups reports whether all groups exist and all IDs are valid. It runs before anything is
// delivered, and writes an error reply on failure.
func (l *groupRead) checkGroups(ctx context.Context, r *reply) bool {
	errs := make([]error, len(l.streams))
	parallel.Each(len(l.streams), l.maxConcurrentCalls, func(i int) error {
		g := groupRef{groups: l.groups, key: l.streams[i].key, group: l.read.Group}
		errs[i] = l.wrapNoGroup(g.key, g.checkExists(ctx))
		return errs[i]
	})
	if err := cmp.Or(errs...); err != nil {
		r.groupReadResult(nil, err)
		return false
	}
	if l.problem != "" {
		r.error(l.problem)
		return false
	}
	return true
}

// groupReadResult holds the messages that were read from one stream.
type groupReadResult struct {
	key         string
	undelivered []message.Message
	// the consumer's pending messages; used only if the field undelivered is nil
	pending []message.Delivery
}

// writeEntries writes the messages as an array. A pending message that no longer exists has null in
// place of its fields.
func (d *groupReadResult) writeEntries(r *reply) {
	if d.undelivered != nil {
		r.entries(d.undelivered)
		return
	}
	r.array(len(d.pending))
	for i := range d.pending {
		p := &d.pending[i]
		if !p.Missing {
			r.entry(&p.Message)
			continue
		}
		r.array(2)
		r.id(p.ID)
		r.nullArray()
	}
}

// wrapNoGroup returns a *noGroupError if err means that key or its group is missing. Otherwise it
// returns err unchanged.
func (l *groupRead) wrapNoGroup(key string, err error) error {
	if isMissing(err) {
		return &noGroupError{key, l.read.Group}
	}
	return err
}

// readBatch delivers the new messages of all streams in one call to the store. Each stream may use
// an equal share of maxBytes.
func (l *groupRead) readBatch(ctx context.Context, maxBytes int) []message.GroupResult {
	reads := make([]message.GroupRead, len(l.streams))
	for i, p := range l.streams {
		reads[i] = l.read
		reads[i].Key, reads[i].MaxBytes = p.key, max(maxBytes/len(reads), 1)
	}
	return l.readUserBatch(ctx, reads)
}

// canBatch reports whether readBatch can serve the command. That requires a shared store, at least
// two streams, no repeated key, and a request for new messages only.
func (l *groupRead) canBatch() bool {
	if l.batches == nil || len(l.streams) < 2 || !l.readsOnlyNew() {
		return false
	}
	seen := newKeySet(len(l.streams))
	return !slices.ContainsFunc(l.streams, func(p groupPosition) bool { return seen.addOrSeen(p.key) })
}

// deliver reads the streams in one batch if it can. It reads the remaining streams one by one,
// until a read fails or the reply is full. Even with an error, it returns all messages that the
// group has recorded as delivered.
func (l *groupRead) deliver(ctx context.Context) (all []groupReadResult, err error) {
	bytesLeft, left := l.maxBytes, maxEntries(l.maxBytes)
	var batch []message.GroupResult
	if l.canBatch() {
		batch = l.readBatch(ctx, bytesLeft)
	}
	for i, result := range batch {
		bytesLeft, left = bytesLeft-payloadSize(result.Messages), left-len(result.Messages)
		err = cmp.Or(err, l.wrapNoGroup(l.streams[i].key, result.Err))
	}
	for i, p := range l.streams {
		d := groupReadResult{key: p.key}
		switch {
		case batch != nil && !batch[i].NeedsSingleRead:
			d.undelivered = batch[i].Messages
		case err != nil || bytesLeft <= 0 || left <= 0:
			continue
		default:
			if d, err = l.readOne(ctx, p, limitCount(l.read.Count, left), bytesLeft); err != nil {
				continue
			}
			bytesLeft, left = bytesLeft-payloadSize(d.undelivered), left-len(d.undelivered)-len(d.pending)
			for i := range d.pending {
				bytesLeft -= len(d.pending[i].Payload)
			}
		}
		if !p.onlyNew || len(d.undelivered) > 0 {
			all = append(all, d)
		}
	}
	return all, err
}

// readOne reads at most count messages, with at most maxBytes bytes of payload, from one stream.
func (l *groupRead) readOne(ctx context.Context, p groupPosition, count, maxBytes int) (d groupReadResult, err error) {
	d.key = p.key
	if p.onlyNew {
		d.undelivered, err = l.readNew(ctx, p.key, count, maxBytes)
	} else {
		d.pending, err = l.groups.ReadPending(ctx, p.key, l.read.Group, l.read.Consumer, p.after, count, maxBytes)
	}
	return d, l.wrapNoGroup(p.key, err)
}

// A slow network or disk can delay XREADGROUP until its client has connected again, perhaps to
// another node, and has read its pending messages. The client would not learn of the messages that
// the delayed read takes afterwards. So a read tells the store when its client was last known to
// wait, and the store refuses the read if the consumer has been active since.
//
// A refusal does not prove that the client has left: several connections may share the name of a
// consumer, and the clocks of nodes differ. So the read is repeated until it times out, or until
// the gateway ends its blocking read. A command without BLOCK is repeated even if its client has
// closed its side, because programs such as nc do that and still read the reply.

// maxCheckedReads is how often a store may refuse the read of one key. After that, the consumer is
// evidently busy on other connections, and further checks could starve this one.
const maxCheckedReads = 2

// confirmWaiting reports whether the client still waits for the reply. If so, activity of the
// consumer up to the time t no longer makes the store refuse the read.
func (l *groupRead) confirmWaiting(t time.Time) bool {
	if l.hasEnded.Load() {
		return false
	}
	if t.After(l.read.AsOf) {
		l.read.AsOf = t
	}
	return true
}

// readNew delivers at most count new messages of key, with at most maxBytes bytes of payload. It
// delivers none if the read was overtaken and the client no longer waits.
func (l *groupRead) readNew(ctx context.Context, key string, count, maxBytes int) ([]message.Message, error) {
	for attempt := 1; ; attempt++ {
		read := l.read
		read.Key, read.Count, read.MaxBytes = key, count, maxBytes
		if attempt > maxCheckedReads {
			read.AsOf = time.Time{}
		}
		found, err := l.groups.ReadGroup(ctx, read)
		overtaken, isOvertaken := errors.AsType[*message.OvertakenError](err)
		if !isOvertaken {
			return found, err
		}
		if !l.confirmWaiting(overtaken.Seen) {
			return nil, nil
		}
	}
}
