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

// blockedReads is the part of a loop that serves blocking reads. It owns their timeouts and the
// queues of consumer groups. The read of one connection is in its aux.wait.
type blockedReads struct {
	deadlines deadlines
	groups    map[lineName]*line // see blockedreads_groups.go
	found     []*message.Message // scratch space for the messages that end a read
	reply     []byte             // scratch space for a reply
}

// Init prepares br for use.
func (br *blockedReads) Init() { br.groups = make(map[lineName]*line) }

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
	place int       // index in blockedReads.deadlines; -1 if not in it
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

// setState sets the state of wt and updates Stats.Blocked.
func (br *blockedReads) setState(l *loop, wt *waiting, s waitState) {
	switch waits := s != follower; {
	case waits && wt.state == follower:
		l.g.Stats.Blocked.Add(1)
	case !waits && wt.state != follower:
		l.g.Stats.Blocked.Add(-1)
	}
	wt.state = s
}

// Start starts the blocking read w on c.
func (br *blockedReads) Start(l *loop, c *conn, w *Wait) {
	l.requests.AddEffort(effortOfPush + len(w.Keys)*effortOfName)
	c.startProgress().busy = true
	if br.continuesPrevious(l, c, w) {
		for i := range w.Passes {
			l.tokens.KeepPass(l, c, l.subs.ByName(c, subscriptionName{name: w.Keys[i]}), w.Passes[i])
		}
		br.block(l, c.aux.wait)
		return
	}
	br.Unfollow(l, c)
	wt := &waiting{Wait: w, conn: c.id, positions: positions{after: slices.Clone(w.After)}, place: -1}
	c.more().wait = wt
	uptodate, isBehind, err := br.follow(l, c, wt)
	switch {
	case uptodate:
		br.block(l, wt)
	case err == nil && !isBehind && l.g.cfg.Backlogs != nil && len(w.Keys) == 1:
		br.queryLastID(l, c, wt)
	case err == nil:
		br.query(l, c, wt)
	default:
		c.aux.progress.busy = false
		if br.Unfollow(l, c); !w.Mute {
			l.requests.Answers = w.Fail(l.requests.Answers, err)
		}
	}
}

// continuesPrevious reports whether w continues directly after the previous reply: it has the same keys
// and positions, and nothing was stored since. If so, w takes over the state of the previous read.
func (br *blockedReads) continuesPrevious(l *loop, c *conn, w *Wait) bool {
	wt := c.waits()
	if wt == nil || wt.news || w.Append == nil || wt.Append == nil || !slices.Equal(w.Keys, wt.Keys) {
		return false
	}
	for i, after := range w.After {
		switch {
		// An undelivered message may belong to this key and have been pushed before the read.
		case after == message.LastMid && br.hasUndelivered(l):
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
func (br *blockedReads) hasUndelivered(l *loop) bool {
	return l.inbox.waiting.Load() > 0 || l.fanout.IsDelivering()
}

// follow subscribes c to the stored messages of wt's keys. The result "uptodate" reports whether it
// is certain that none of the wanted messages is stored yet. The result isBehind reports whether
// Wait.Try has to be called in any case, so that asking the store only for the keys' last IDs would
// not help.
func (br *blockedReads) follow(l *loop, c *conn, wt *waiting) (uptodate, isBehind bool, err error) {
	uptodate = wt.Append != nil && !wt.RepeatsKey
	isBehind = !uptodate
	for i, key := range wt.Keys {
		s, last, known, err := l.subs.Add(l, c, subscriptionName{name: key}, follows)
		if err != nil {
			return false, false, err
		}
		s.nth = uint16(i)
		if wt.Passes != nil {
			l.tokens.KeepPass(l, c, s, wt.Passes[i])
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

// Unfollow ends the blocking read of c, if any, and stops following its keys.
func (br *blockedReads) Unfollow(l *loop, c *conn) {
	wt := c.waits()
	if wt == nil {
		return
	}
	br.clearDeadline(wt)
	br.setState(l, wt, follower)
	if wt.Group != "" {
		br.leaveGroupQueues(l, c, wt, true)
	}
	c.aux.wait = nil
	l.subs.RemoveAll(l, c, follows)
	wt.Wait = nil // Free the Wait, because a query of the store may keep wt alive for a long time.
}

// query starts a query of the store for wt. If a message is stored meanwhile, the query is repeated.
// look sends nothing, because the caller may be in the middle of a batch.
func (br *blockedReads) query(l *loop, c *conn, wt *waiting) { br.queryWith(l, c, wt, wt.Short != nil) }

// queryWith is like blockedReads.query. It queries the store with Wait.Short if the argument "short" is true,
// and with Wait.Try otherwise.
func (br *blockedReads) queryWith(l *loop, c *conn, wt *waiting, short bool) {
	br.setState(l, wt, looking)
	wt.news = false
	br.setDeadline(l, wt)
	try, tryShort, fail, after := wt.Try, wt.Short, wt.Fail, slices.Clone(wt.after)
	room := roomFor(wt.MaxReply)
	if short {
		room = min(room, roomFor(ShortReply))
	}
	l.jobs.RunRead(l, wt.conn, c.startProgress(), room, func(ctx context.Context) joined {
		reply, found, ok := []byte(nil), false, true
		if short {
			reply, found, ok = tryShort(ctx, nil, after)
		} else {
			reply, found = try(ctx, nil, after)
		}
		return joined{func(l *loop) {
			if ok {
				l.blockedReads.handleResult(l, wt, reply, found, after)
			} else if c := l.find(wt.conn); c != nil && c.waits() == wt && wt.state == looking {
				l.blockedReads.queryWith(l, c, wt, false)
			}
			l.g.endReply(room)
		}, len(reply) / effortJoinBytes}
	}, func(l *loop) {
		l.blockedReads.handleResult(l, wt, fail(nil, errBusy), true, nil)
		l.g.endReply(room)
	})
}

// queryLastID is like look for a read of one key, but first asks only for the key's last ID. That
// needs no memory for a reply, and is enough for a reader that has seen all messages.
func (br *blockedReads) queryLastID(l *loop, c *conn, wt *waiting) {
	br.setState(l, wt, looking)
	br.setDeadline(l, wt)
	key, after, fail := wt.Keys[0], wt.after[0], wt.Fail
	l.jobs.RunRead(l, wt.conn, c.startProgress(), 0, func(ctx context.Context) joined {
		info, err := l.g.cfg.Backlogs.Info(ctx, key)
		return joined{then: func(l *loop) {
			switch c := l.find(wt.conn); {
			case c == nil || c.waits() != wt || wt.state != looking:
			case err == nil && (after == message.LastMid || info.Last <= after):
				l.blockedReads.handleResult(l, wt, nil, false, []int64{info.Last})
			default: // On an error too, because Wait.Try builds the error reply.
				l.blockedReads.query(l, c, wt)
			}
		}}
	}, func(l *loop) { l.blockedReads.handleResult(l, wt, fail(nil, errBusy), true, nil) })
}

// errBusy is the error for a request when too many others are waiting for the store.
var errBusy = errors.Join(message.ErrUnavailable, errors.New("too many commands wait: try again later"))

// handleResult handles the result of a query of the store.
func (br *blockedReads) handleResult(l *loop, wt *waiting, reply []byte, found bool, after []int64) {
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
		br.Answer(l, c, wt, reply, true)
	case wt.news:
		br.query(l, c, wt)
	case wt.late:
		br.Answer(l, c, wt, wt.None, false)
	default:
		br.block(l, wt)
		if wt.Group != "" {
			br.enterGroupQueues(c, wt)
			br.handleEmptyResult(l, c, wt)
		}
	}
}

// block makes wt wait for a stored message or for its deadline.
func (br *blockedReads) block(l *loop, wt *waiting) {
	br.setState(l, wt, blocked)
	br.setDeadline(l, wt)
}

// Notify notifies the blocking read of c of new messages. They were posted to the subscriber set
// with index ref, which belongs to the key Wait.Keys[nth].
func (br *blockedReads) Notify(l *loop, c *conn, ref uint32, nth int, messages []*message.Message) {
	wt := c.aux.wait
	after := int64(0)
	if wt.Append != nil {
		after = wt.positions.of(nth, messages)
	}
	br.found = storedAfter(br.found[:0], messages, after)
	switch {
	case len(br.found) == 0:
	case wt.state != blocked:
		wt.news = true
	case wt.Append == nil:
		br.notifyGroup(l, ref, wt, br.found[len(br.found)-1].Mid)
	case !chained(br.found, after):
		br.query(l, c, wt)
	default:
		br.answerFound(l, c, wt, nth)
	}
	clear(br.found)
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

// answerFound replies with br.found, the new messages of the nth key.
func (br *blockedReads) answerFound(l *loop, c *conn, wt *waiting, nth int) {
	br.reply = wt.Wait.Append(br.reply[:0], nth, br.found)
	wt.after[nth] = br.found[len(br.found)-1].Mid
	br.Answer(l, c, wt, br.reply, true)
	if cap(br.reply) > maxSpareAnswers {
		br.reply = nil
	}
}

// Answer ends the blocking read of c and sends the reply, which is copied unless it is long.
// The argument "found" is true if the reply contains messages. The connection keeps following the
// keys.
func (br *blockedReads) Answer(l *loop, c *conn, wt *waiting, reply []byte, found bool) {
	br.clearDeadline(wt)
	wt.late = false
	br.setState(l, wt, follower)
	if wt.Group != "" {
		br.leaveGroupQueues(l, c, wt, found)
	}
	p := c.startProgress()
	p.busy = false
	switch {
	case wt.Mute:
	case len(reply) > maxSpareAnswers:
		l.requests.SendLong(l, c, l.encoder.Frame(c, reply, 0))
	default:
		from := len(l.requests.Answers)
		l.requests.Answers = l.encoder.Frame(c, append(l.requests.Answers, reply...), from)
		l.requests.SendAnswers(l, c, from)
	}
	if c.in != nil || p.rest != nil {
		l.requests.Schedule(c, p)
	} else {
		l.requests.UpdateConn(l, c, nil)
	}
}

// setDeadline starts the timeout of wt, unless it has none or it has already been started.
func (br *blockedReads) setDeadline(l *loop, wt *waiting) {
	if wt.Block == 0 || wt.place >= 0 || wt.late {
		return
	}
	wt.until = time.Now().Add(wt.Block)
	heap.Push(&br.deadlines, wt)
	l.wakeAt(br.deadlines[0].until)
}

func (br *blockedReads) clearDeadline(wt *waiting) {
	if wt.place >= 0 {
		heap.Remove(&br.deadlines, wt.place)
	}
}

// Expire answers the blocking reads that have timed out. The budget limits their number. It
// reports whether more are due.
func (br *blockedReads) Expire(l *loop, budget int) (more bool) {
	for ; len(br.deadlines) > 0; budget-- {
		wt := br.deadlines[0]
		if time.Now().Before(wt.until) {
			l.wakeAt(wt.until)
			return false
		}
		if budget == 0 {
			return true
		}
		br.clearDeadline(wt)
		if wt.state == looking {
			wt.late = true
		} else if c := l.find(wt.conn); c != nil {
			br.Answer(l, c, wt, wt.None, false)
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
