package gateway

import (
	"container/heap"
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/message"
)

// A blocking read waits for stored messages. It follows its keys, which means that it is notified
// of their new messages much like a subscriber. It has no goroutine or timer of its own.
//
//	follow the keys ─> query the store ─┬─ found: reply
//	                    ^               └─ nothing: blocked ─┬─ a message is stored: reply with it
//	                    └── a message came meanwhile         └─ timeout: empty reply
//
// After the reply, the connection keeps following the keys for a while. Most readers then ask for
// the next messages, and such a read can block without querying the store.

// Wait describes a blocking read, which waits for stored messages of some keys.
type Wait struct {
	Keys   []string       // without duplicates
	Passes []message.Pass // the result of the token check for each key; nil if no tokens are needed
	// After holds, for each key, the ID after which messages are wanted. An entry may be
	// message.LastMid until Try has resolved it. After is nil for a consumer group.
	After []int64
	Group string        // consumer group, in which only one reader gets each message; "" for none
	Block time.Duration // timeout; 0 means none

	// Try queries the store, and appends the answer if there already is one. It may block. The
	// argument "after" is a copy of the field After. In that copy, Try must replace message.LastMid
	// with the actual ID.
	Try func(ctx context.Context, dst []byte, after []int64) (answer []byte, found bool)
	// Short is tried before Try and needs less memory, like Step.Short. If Short returns false for
	// ok, it must have changed nothing except the slice "after", and Try is called. Short may be
	// nil.
	Short func(ctx context.Context, dst []byte, after []int64) (answer []byte, found, ok bool)
	// Append appends an answer that consists of the given stored messages of Keys[key]. There is at
	// least one message, all are above After[key], and none is missing in between. If Append is
	// nil, Try is called instead.
	Append func(dst []byte, key int, messages []*message.Message) []byte
	Fail   func(dst []byte, err error) []byte // appends the answer for a read that fails
	None   []byte                             // the answer on timeout
	Mute   bool                               // no answer is sent

	// RepeatsKey means that the request names a key twice, with two positions. The field After has
	// only the first position, so Try may find further messages that follow the second position.
	RepeatsKey bool

	Size     int // approximate memory use of the Wait in bytes
	MaxReply int // see Step.MaxReply
}

// followOn is how long a connection keeps following keys after its blocking read has ended.
const followOn = 10 * time.Second

// waiting is the state of a connection's current or last blocking read.
type waiting struct {
	*Wait
	conn  id
	state waitState
	positions
	news bool // a message was stored since the last query of the store, or since the reply
	// late is set if the timeout elapsed during a query of the store. The query must finish first,
	// because it may assign messages to the consumer.
	late bool

	until time.Time // the deadline; zero if there is none
	place int       // index in loop.deadlines; -1 if not in it
}

type waitState uint8

const (
	follower waitState = iota // no read is in progress, but the keys are still followed
	looking                   // the store is being queried
	blocked
)

// holds returns the bytes that wt counts towards the memory limit. A size up to fewWaiting counts
// as 0.
func (wt *waiting) holds() int {
	if wt.Size <= fewWaiting {
		return 0
	}
	return wt.Size
}

// become sets the state of wt and updates Stats.Blocked.
func (l *loop) become(wt *waiting, s waitState) {
	switch waits := s != follower; {
	case waits && wt.state == follower:
		l.g.Stats.Blocked.Add(1)
	case !waits && wt.state != follower:
		l.g.Stats.Blocked.Add(-1)
	}
	wt.state = s
}

// beginWait starts the blocking read w on c.
func (l *loop) beginWait(c *conn, w *Wait) {
	l.calls.effort += effortOfPush + len(w.Keys)*effortOfName
	c.startProgress().busy = true
	if l.waitsAgain(c, w) {
		for i := range w.Passes {
			l.keepPass(c, l.subscriptionTo(c, subscriptionName{name: w.Keys[i]}), w.Passes[i])
		}
		l.block(c.aux.wait)
		return
	}
	l.endFollowing(c)
	wt := &waiting{Wait: w, conn: c.id, positions: positions{after: slices.Clone(w.After)}, place: -1}
	c.more().wait = wt
	uptodate, isBehind, err := l.follow(c, wt)
	switch {
	case uptodate:
		l.block(wt)
	case err == nil && !isBehind && l.g.cfg.Backlogs != nil && len(w.Keys) == 1:
		l.lookAtEnd(c, wt)
	case err == nil:
		l.look(c, wt)
	default:
		c.aux.progress.busy = false
		if l.endFollowing(c); !w.Mute {
			l.calls.answers = w.Fail(l.calls.answers, err)
		}
	}
}

// waitsAgain reports whether w continues directly after the previous reply: it has the same keys
// and positions, and nothing was stored since. If so, w takes over the state of the previous read.
func (l *loop) waitsAgain(c *conn, w *Wait) bool {
	wt := c.waits()
	if wt == nil || wt.news || w.Append == nil || wt.Append == nil || !slices.Equal(w.Keys, wt.Keys) {
		return false
	}
	for i, after := range w.After {
		switch {
		// An undelivered message may belong to this key and have been pushed before the read.
		case after == message.LastMid && l.hasUndelivered():
			return false
		case after != wt.after[i] && after != message.LastMid:
			return false
		}
	}
	wt.Wait = w
	return true
}

// hasUndelivered reports whether messages that were posted to this loop have not been delivered to
// its connections yet.
func (l *loop) hasUndelivered() bool { return l.inbox.waiting.Load() > 0 || l.delivering() }

// follow subscribes c to the stored messages of wt's keys. The result "uptodate" reports whether it
// is certain that none of the wanted messages is stored yet. The result isBehind reports whether
// Wait.Try has to be called in any case, so that asking the store only for the keys' last IDs would
// not help.
func (l *loop) follow(c *conn, wt *waiting) (uptodate, isBehind bool, err error) {
	uptodate = wt.Append != nil && !wt.RepeatsKey
	isBehind = !uptodate
	for i, key := range wt.Keys {
		s, last, known, err := l.join(c, subscriptionName{name: key}, follows)
		if err != nil {
			return false, false, err
		}
		s.nth = uint16(i)
		if wt.Passes != nil {
			l.keepPass(c, s, wt.Passes[i])
		}
		if wt.Append == nil {
			continue
		}
		if wt.after[i] == message.LastMid {
			wt.positions.begin(i, last, known)
		}
		uptodate = uptodate && known && last <= wt.after[i]
		isBehind = isBehind || known && last > wt.after[i]
	}
	return uptodate, isBehind, nil
}

// endFollowing ends the blocking read of c, if any, and stops following its keys.
func (l *loop) endFollowing(c *conn) {
	wt := c.waits()
	if wt == nil {
		return
	}
	l.noDeadline(wt)
	l.become(wt, follower)
	if wt.Group != "" {
		l.leaveLine(c, wt, true)
	}
	c.aux.wait = nil
	l.partAll(c, follows)
	wt.Wait = nil // Free the Wait, because a query of the store may keep wt alive for a long time.
}

// look starts a query of the store for wt. If a message is stored meanwhile, the query is repeated.
// look sends nothing, because the caller may be in the middle of a batch.
func (l *loop) look(c *conn, wt *waiting) { l.lookWith(c, wt, wt.Short != nil) }

// lookWith is like loop.look. It queries the store with Wait.Short if the argument "short" is true,
// and with Wait.Try otherwise.
func (l *loop) lookWith(c *conn, wt *waiting, short bool) {
	l.become(wt, looking)
	wt.news = false
	l.setDeadline(wt)
	try, tryShort, fail, after := wt.Try, wt.Short, wt.Fail, slices.Clone(wt.after)
	room := roomFor(wt.MaxReply)
	if short {
		room = min(room, roomFor(ShortReply))
	}
	l.fetch(wt.conn, c.startProgress(), room, func(ctx context.Context) joined {
		reply, found, ok := []byte(nil), false, true
		if short {
			reply, found, ok = tryShort(ctx, nil, after)
		} else {
			reply, found = try(ctx, nil, after)
		}
		return joined{func(l *loop) {
			if ok {
				l.looked(wt, reply, found, after)
			} else if c := l.find(wt.conn); c != nil && c.waits() == wt && wt.state == looking {
				l.lookWith(c, wt, false)
			}
			l.g.endReply(room)
		}, len(reply) / effortJoinBytes}
	}, func(l *loop) {
		l.looked(wt, fail(nil, errBusy), true, nil)
		l.g.endReply(room)
	})
}

// lookAtEnd is like look for a read of one key, but first asks only for the key's last ID. That
// needs no memory for a reply, and is enough for a reader that has seen all messages.
func (l *loop) lookAtEnd(c *conn, wt *waiting) {
	l.become(wt, looking)
	l.setDeadline(wt)
	key, after, fail := wt.Keys[0], wt.after[0], wt.Fail
	l.fetch(wt.conn, c.startProgress(), 0, func(ctx context.Context) joined {
		info, err := l.g.cfg.Backlogs.Info(ctx, key)
		return joined{then: func(l *loop) {
			switch c := l.find(wt.conn); {
			case c == nil || c.waits() != wt || wt.state != looking:
			case err == nil && (after == message.LastMid || info.Last <= after):
				l.looked(wt, nil, false, []int64{info.Last})
			default: // On an error too, because Wait.Try builds the error reply.
				l.look(c, wt)
			}
		}}
	}, func(l *loop) { l.looked(wt, fail(nil, errBusy), true, nil) })
}

// errBusy is the error for a request when too many others are waiting for the store.
var errBusy = errors.Join(message.ErrUnavailable, errors.New("too many commands wait: try again later"))

// looked handles the result of a query of the store.
func (l *loop) looked(wt *waiting, reply []byte, found bool, after []int64) {
	c := l.find(wt.conn)
	if c == nil || c.waits() != wt || wt.state != looking {
		return
	}
	if !found {
		wt.positions.answered(after)
	}
	switch {
	case found:
		wt.news = true // The gateway does not know which messages the reply contains.
		l.answerWait(c, wt, reply, true)
	case wt.news:
		l.look(c, wt)
	case wt.late:
		l.answerWait(c, wt, wt.None, false)
	default:
		l.block(wt)
		if wt.Group != "" {
			l.standInLine(c, wt)
			l.foundNothing(c, wt)
		}
	}
}

// block makes wt wait for a stored message or for its deadline.
func (l *loop) block(wt *waiting) {
	l.become(wt, blocked)
	l.setDeadline(wt)
}

// stored notifies the blocking read of c of new messages. They were posted to the subscriber set
// with index ref, which belongs to the key Wait.Keys[nth].
func (l *loop) stored(c *conn, ref uint32, nth int, messages []*message.Message) {
	wt := c.aux.wait
	after := int64(0)
	if wt.Append != nil {
		after = wt.positions.of(nth, messages)
	}
	l.found = storedAfter(l.found[:0], messages, after)
	switch {
	case len(l.found) == 0:
	case wt.state != blocked:
		wt.news = true
	case wt.Append == nil:
		l.storedInLine(ref, wt, l.found[len(l.found)-1].Mid)
	case !chained(l.found, after):
		l.look(c, wt)
	default:
		l.answerFound(c, wt, nth)
	}
	clear(l.found)
}

// storedAfter appends to dst the messages that are stored and have an ID above mid.
func storedAfter(dst, messages []*message.Message, mid int64) []*message.Message {
	for _, m := range messages {
		if m.Stored() && m.Mid > mid {
			dst = append(dst, m)
		}
	}
	return dst
}

// chained reports whether the given messages are all the messages that were stored after the ID
// mid, judging by their Prev fields.
//
// A stored message can be missing, because it is not always posted to the loops. That happens if
// its write is confirmed only after an unstored message with a higher ID has been emitted.
func chained(messages []*message.Message, mid int64) bool {
	for _, m := range messages {
		if m.Prev > mid {
			return false
		}
		mid = m.Mid
	}
	return true
}

// answerFound replies with l.found, the new messages of the nth key.
func (l *loop) answerFound(c *conn, wt *waiting, nth int) {
	l.reply = wt.Wait.Append(l.reply[:0], nth, l.found)
	wt.after[nth] = l.found[len(l.found)-1].Mid
	l.answerWait(c, wt, l.reply, true)
	if cap(l.reply) > maxSpareAnswers {
		l.reply = nil
	}
}

// answerWait ends the blocking read of c and sends the reply, which is copied unless it is long.
// The argument "found" is true if the reply contains messages. The connection keeps following the
// keys.
func (l *loop) answerWait(c *conn, wt *waiting, reply []byte, found bool) {
	l.noDeadline(wt)
	wt.late = false
	l.become(wt, follower)
	if wt.Group != "" {
		l.leaveLine(c, wt, found)
	}
	p := c.startProgress()
	p.busy = false
	switch {
	case wt.Mute:
	case len(reply) > maxSpareAnswers:
		l.sendLong(c, l.framed(c, reply, 0))
	default:
		from := len(l.calls.answers)
		l.calls.answers = l.framed(c, append(l.calls.answers, reply...), from)
		l.sendAnswers(c, from)
	}
	if c.in != nil || p.rest != nil {
		l.goesOn(c, p)
	} else {
		l.arrange(c, nil)
	}
}

// setDeadline starts the timeout of wt, unless it has none or it has already been started.
func (l *loop) setDeadline(wt *waiting) {
	if wt.Block == 0 || wt.place >= 0 || wt.late {
		return
	}
	wt.until = time.Now().Add(wt.Block)
	heap.Push(&l.deadlines, wt)
	l.wakeAt(l.deadlines[0].until)
}

func (l *loop) noDeadline(wt *waiting) {
	if wt.place >= 0 {
		heap.Remove(&l.deadlines, wt.place)
	}
}

// endWaits answers the blocking reads that have timed out. The budget limits their number. It
// reports whether more are due.
func (l *loop) endWaits(budget int) (more bool) {
	for ; len(l.deadlines) > 0; budget-- {
		wt := l.deadlines[0]
		if time.Now().Before(wt.until) {
			l.wakeAt(wt.until)
			return false
		}
		if budget == 0 {
			return true
		}
		l.noDeadline(wt)
		if wt.state == looking {
			wt.late = true
		} else if c := l.find(wt.conn); c != nil {
			l.answerWait(c, wt, wt.None, false)
		}
	}
	return false
}

// deadlines is a heap of blocking reads, ordered by deadline.
type deadlines []*waiting

func (d deadlines) Len() int           { return len(d) }
func (d deadlines) Less(i, j int) bool { return d[i].until.Before(d[j].until) }
func (d deadlines) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].place, d[j].place = i, j
}

// Push implements heap.Interface.
func (d *deadlines) Push(x any) {
	wt := x.(*waiting)
	wt.place = len(*d)
	*d = append(*d, wt)
}

// Pop implements heap.Interface.
func (d *deadlines) Pop() any {
	last := len(*d) - 1
	wt := (*d)[last]
	(*d)[last] = nil
	*d = (*d)[:last]
	wt.place = -1
	return wt
}
