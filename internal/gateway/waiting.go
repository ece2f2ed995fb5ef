package gateway

import (
	"container/heap"
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/message"
)

// A read that waits for messages follows its keys as a subscriber does: it has neither a goroutine
// nor a timer of its own.
//
//	follow the keys ─> look into the store ─┬─ found: the reply
//	                        ^               └─ nothing: blocked ─┬─ something is stored: the reply, from what was posted
//	                        └── something came meanwhile         └─ time is up: none
//
// After the reply it goes on following for a while: a reader that asks again for what comes next, as most do, waits
// without a look into the store.

// Wait is a read that waits for stored messages of some keys.
type Wait struct {
	Keys   []string       // none twice
	Passes []message.Pass // of the keys' tokens; nil: none are needed
	After  []int64        // for each key, what a message has to be above; message.LastMid until Try has resolved it; nil for a group
	Group  string         // of consumers, each of whose messages only one of those who wait gets; "": none
	Block  time.Duration  // 0: there is no end

	// Try looks for messages and appends the answer, if there is one already. It may block. after is a copy of After, in
	// which it resolves message.LastMid.
	Try func(ctx context.Context, dst []byte, after []int64) (answer []byte, found bool)
	// Short is tried before Try, as Step.Short is before Step.Work. If ok is false, it has changed
	// nothing but after, and Try is called. Short may be nil.
	Short func(ctx context.Context, dst []byte, after []int64) (answer []byte, found, ok bool)
	// Append appends the answer that consists of these stored messages of Keys[key], all above After[key] and none in between
	// missing, at least one. nil: Try has to look.
	Append func(dst []byte, key int, messages []*message.Message) []byte
	Fail   func(dst []byte, err error) []byte // appends the answer when it ends with an error
	None   []byte                             // the answer when time is up
	Mute   bool                               // nobody is answered

	// RepeatsKey means that the request names a key twice. After has only the first position, and
	// Try may find messages after the other one.
	RepeatsKey bool

	Size     int // bytes that it holds, about
	MaxReply int // as in Step
}

// followOn is for how long keys are followed when nobody waits for them.
const followOn = 10 * time.Second

// waiting is a read that waits, or did.
type waiting struct {
	*Wait
	conn  id
	state waitState
	positions
	news bool // something was stored since the store was looked into last, or since the reply
	late bool // time was up while the store was looked into: what it gives to a group's consumer must reach it

	until time.Time // zero: there is no end
	place int       // in the loop's deadlines; -1: not there
}

type waitState uint8

const (
	follower waitState = iota // nobody waits
	looking                   // into the store
	blocked
)

// holds returns how many bytes wt holds, if they are more than a few.
func (wt *waiting) holds() int {
	if wt.Size <= fewWaiting {
		return 0
	}
	return wt.Size
}

// become puts wt into another state. Those that wait are counted.
func (l *loop) become(wt *waiting, s waitState) {
	switch waits := s != follower; {
	case waits && wt.state == follower:
		l.g.Stats.Blocked.Add(1)
	case !waits && wt.state != follower:
		l.g.Stats.Blocked.Add(-1)
	}
	wt.state = s
}

// beginWait carries out a read that waits for messages.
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

// waitsAgain tells whether w asks for what comes after the last reply: its keys are followed, and nothing was stored since.
func (l *loop) waitsAgain(c *conn, w *Wait) bool {
	wt := c.waits()
	if wt == nil || wt.news || w.Append == nil || wt.Append == nil || !slices.Equal(w.Keys, wt.Keys) {
		return false
	}
	for i, after := range w.After {
		switch {
		case after == message.LastMid && l.hasUndelivered(): // which may be of that key, and was pushed before
			return false
		case after != wt.after[i] && after != message.LastMid:
			return false
		}
	}
	wt.Wait = w
	return true
}

// hasUndelivered reports whether messages that were posted to this loop are still on their way to its connections.
func (l *loop) hasUndelivered() bool { return l.inbox.waiting.Load() > 0 || l.delivering() }

// follow has wt told of what is stored for its keys. uptodate: nothing that it waits for is stored yet.
// isBehind reports whether Wait.Try has to be called, whatever the last IDs of the keys are.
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

// endFollowing has c follow nothing any more, and wait for nothing.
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
	wt.Wait = nil // a look into the store may have wt for long
}

// look has the store looked into. What comes meanwhile has it looked into again. It sends nothing: whoever calls may be in the middle of a batch.
func (l *loop) look(c *conn, wt *waiting) { l.lookWith(c, wt, wt.Short != nil) }

// lookWith is look with Wait.Short if short is true, and otherwise with Wait.Try.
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
			default: // Wait.Try also words the errors.
				l.look(c, wt)
			}
		}}
	}, func(l *loop) { l.looked(wt, fail(nil, errBusy), true, nil) })
}

// errBusy is what a request fails with that finds too many others waiting for the store.
var errBusy = errors.Join(message.ErrUnavailable, errors.New("too many commands wait: try again later"))

// looked takes what the store had.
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
		wt.news = true // what the reply has is not known here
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

// block waits for something to be stored, or for the deadline.
func (l *loop) block(wt *waiting) {
	l.become(wt, blocked)
	l.setDeadline(wt)
}

// stored tells c of messages that came to group ref, of the nth key that it follows.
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

// storedAfter returns those of messages that are stored and above mid.
func storedAfter(dst, messages []*message.Message, mid int64) []*message.Message {
	for _, m := range messages {
		if m.Stored() && m.Mid > mid {
			dst = append(dst, m)
		}
	}
	return dst
}

// chained tells whether messages are all that was stored after mid, as each tells of the one before it. Else one came to light below a live-only
// message that had been released, and was posted to nobody.
func chained(messages []*message.Message, mid int64) bool {
	for _, m := range messages {
		if m.Prev > mid {
			return false
		}
		mid = m.Mid
	}
	return true
}

// answerFound replies with l.found, which has come for the nth key.
func (l *loop) answerFound(c *conn, wt *waiting, nth int) {
	l.reply = wt.Wait.Append(l.reply[:0], nth, l.found)
	wt.after[nth] = l.found[len(l.found)-1].Mid
	l.answerWait(c, wt, l.reply, true)
	if cap(l.reply) > maxSpareAnswers {
		l.reply = nil
	}
}

// answerWait ends the wait of c with a reply, which is copied unless it is long; found tells that it was given something. The keys are followed on.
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

// setDeadline has the wait end in time.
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

// endWaits answers those whose time is up, at most so many, and tells whether any are left.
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

// deadlines has waits by when they end; it is a heap.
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
