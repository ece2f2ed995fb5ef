package gateway

import (
	"errors"
	"math"
	"slices"
	"time"

	"gopush/internal/channel"
	"gopush/internal/fair"
	"gopush/internal/message"
	"gopush/internal/promise"
)

// resume is the state of a subscription that reads from the store what its connection missed.
//
// The connection is subscribed already: what is posted meanwhile is held, within bounds. It reads the store
// page by page, each when the one before has left. If several of its subscriptions resume they take turns, a page each. When the store was read up to what had been
// released then, and no stored message beyond had to be dropped, what is held follows the last
// page without a gap, and the connection is live. A connection sees mids in order all along:
// pages and held messages are merged, and what both have is sent once.
type resume struct {
	ref      uint32             // of the subscription's group
	next     *resume            // of the same connection; its turn is later
	position int64              // all stored messages up to it have been queued, or are gone
	lost     int64              // mid of the last stored message that was dropped from held; it is in the store
	held     []*message.Message // by mid
	newest   int64              // mid of the last message that was held, also when it is no more
	bytes    int                // of held
	reading  bool               // a page is being read
	begun    bool               // the first page has come
	since    int64              // Page.Since of the last page
	covered  int64              // the answer to the subscription reported the loss of messages up to this ID
	earliest time.Time          // no page is read before this time; see Session.Delay
	beyond   bool               // the device came with a mid that nobody can have given it
	hungry   bool               // it waits for room to read the next page
	page     int                // bytes of the last page, as it was sent; the next is taken to be as large
	behind   bool               // the connection was live, and did not read

	isLong     bool // a short read was not enough, and is not tried again
	isAnswered bool // the answer to the subscription had all messages that were stored at its time
}

// Bounds of what is held back for one connection that reads what it missed. Past them the
// oldest are dropped: stored ones are read from the store instead, live-only ones are lost and counted.
const (
	heldMessages = 256
	heldBytes    = 256 << 10
)

// resumeAt starts the catch-up of s, a new subscription of c, after the ID position. If no message
// can have had that ID yet, the catch-up starts with a gap notice, and the client gets the messages
// that are pushed from now on.
func (l *loop) resumeAt(c *conn, s *subscription, position int64) *resume {
	r := &resume{ref: s.ref, position: position}
	if position > max(s.seen, l.g.cfg.Keys.Furthest()) {
		r.position, r.beyond = s.seen, true
	}
	s.seen = r.position
	c.more().addResume(r)
	l.weigh(c)
	return r
}

// addResume puts r behind the others.
func (a *aux) addResume(r *resume) {
	at := &a.resume
	for *at != nil {
		at = &(*at).next
	}
	*at = r
}

// takeResume takes r out.
func (a *aux) takeResume(r *resume) {
	for at := &a.resume; *at != nil; at = &(*at).next {
		if *at == r {
			*at, r.next = r.next, nil
			return
		}
	}
}

// resumeOf returns what c reads of a group's key; nil: it is live.
func (c *conn) resumeOf(ref uint32) *resume {
	r := c.resuming()
	for r != nil && r.ref != ref {
		r = r.next
	}
	return r
}

// readMissed has the next page read, unless one is or the last has not left.
func (l *loop) readMissed(c *conn) {
	r := c.resuming()
	if r == nil || r.reading || r.hungry || !c.readsOn() || c.closing() || r.isDelayed() {
		return
	}
	switch {
	case l.isCurrent(r):
		l.skipRead(c, r)
	case l.hasRoom(r):
		l.readPage(c, r)
	default:
		l.waitForRoom(c, r)
	}
}

// isCurrent reports whether nothing was stored between the first page of r and its subscription.
func (l *loop) isCurrent(r *resume) bool {
	backlogs := l.g.cfg.Backlogs
	return r.isAnswered && backlogs != nil && backlogs.IsCurrent(l.groups.at(r.ref).channel.Key(), r.position)
}

// skipRead continues r with an empty last page. It does so later, because the answer to the
// subscription may not have been sent yet. The step is so short that all addresses share one queue.
func (l *loop) skipRead(c *conn, r *resume) {
	r.reading, r.isAnswered = true, false
	id := c.id
	l.joins.Add(fair.Address{}, joined{func(l *loop) {
		if c := l.find(id); c != nil && c.resuming() == r {
			l.missed(c, r, channel.Page{Last: true, Since: r.since}, nil)
		}
	}, 1})
}

// readPage has the next page read.
func (l *loop) readPage(c *conn, r *resume) {
	r.reading, r.isAnswered = true, false
	l.weigh(c)
	l.scales.publish() // at once: other loops look for room, too
	key, position, first := l.groups.at(r.ref).channel.Key(), r.position, !r.begun
	var page channel.Page
	var err error
	short := l.g.cfg.Backlogs != nil && !r.isLong
	l.readPages(c, l.g.roomForPage(short), func() (size int) {
		page, err = l.g.readPage(key, position, first, short)
		return sizeOf(page.Messages)
	}, func(c *conn, done bool) {
		switch {
		case c.resuming() != r:
		case errors.Is(err, channel.ErrNotShort):
			r.isLong = true
			l.readPage(c, r)
		case done:
			l.missed(c, r, page, err)
		default:
			p := c.startProgress()
			p.why = ResumeFailed
			l.goesOn(c, p) // an answer may be on its way
		}
	})
}

// maxAhead is how many bytes may wait for a connection when it reads the next page, if other subscriptions of it are live: then something always waits.
const maxAhead = 64 << 10

// readsOn tells whether the next page of what c missed may be read.
func (c *conn) readsOn() bool {
	return c.out == nil || len(c.further()) > 0 && c.out.own+c.out.shared < maxAhead
}

// missed queues a page for c, and makes it live if that was all.
func (l *loop) missed(c *conn, r *resume, page channel.Page, err error) {
	r.reading = false
	defer l.weigh(c)
	if err != nil {
		l.g.cfg.Log.Debug("resume failed", "peer", l.peer(c), "key", l.groups.at(r.ref).channel.Key(), "err", err)
		l.dismiss(c, ResumeFailed, 0)
		return
	}
	if !l.hasRoomFor(c, r, &page) {
		l.waitForRoom(c, r) // The page is read again then.
		return
	}
	s := l.subscriptionIn(c, r.ref)
	before := s.seen
	l.holdPosted(c, r)
	out, stays := l.appendPage(nil, c, s, r, &page)
	if !stays {
		l.closeWithout(c, Slow, len(out))
		return
	}
	live := page.Last && r.lost <= r.position
	if live {
		out = l.appendHeld(out, c, s, r, math.MaxInt64)
		if promise.Live.IsKept() {
			c.aux.takeResume(r)
		}
	} else if r.next != nil {
		c.aux.takeResume(r)
		c.aux.addResume(r)
	}
	if r.page = l.g.capPage(cap(out)); len(out) > 0 {
		l.setBefore(c, s, before)
		l.send(c, out, 0) // bounded by the page and by what may be held
		l.before = 0
	}
	if c.resuming() != nil && (promise.Live.IsKept() || !live) {
		l.settle(c)
		l.readMissed(c)
	}
}

// appendPage appends the messages of a page and the held ones between them. stays is false if c has to go because messages are gone.
func (l *loop) appendPage(out []byte, c *conn, s *subscription, r *resume, page *channel.Page) (_ []byte, stays bool) {
	stays = true
	hasGap := r.startsWithGap(page)
	if promise.Gaps.IsKept() && hasGap {
		out, stays = l.appendGap(out, c, s, Gap{First: page.From})
	}
	r.begun, r.beyond, r.since = true, false, page.Since
	for i := range page.Messages {
		m := &page.Messages[i]
		if promise.Gaps.IsKept() && stays && m.Prev > max(r.position, r.covered) && (i > 0 || !hasGap) {
			out, stays = l.appendGap(out, c, s, Gap{First: m.Mid, Within: true})
		}
		out = l.appendHeld(out, c, s, r, m.Mid)
		out = l.appendMissed(out, c, s, m)
		r.position = m.Mid
	}
	if page.Last {
		r.position = max(r.position, page.Upto)
	}
	return out, stays
}

// startsWithGap reports whether the client needs a gap notice before the messages of page.
func (r *resume) startsWithGap(page *channel.Page) bool {
	isForgotten := r.begun && r.since <= r.position && r.position < page.Since
	return r.beyond || isForgotten || page.Gap && (r.covered == 0 || page.From > r.covered)
}

// appendGap tells c that messages are gone.
func (l *loop) appendGap(dst []byte, c *conn, s *subscription, gap Gap) ([]byte, bool) {
	from := len(dst)
	gap.Key = l.nameOf(s.ref).name
	dst, stays := l.protocolOf(c).Gap(Session{l, c}, dst, gap)
	return l.framed(c, dst, from), stays
}

// appendHeld appends the held messages below mid, and forgets them.
func (l *loop) appendHeld(out []byte, c *conn, s *subscription, r *resume, mid int64) []byte {
	n := 0
	for ; n < len(r.held) && r.held[n].Mid < mid; n++ {
		out = l.appendMissed(out, c, s, r.held[n])
		r.bytes -= len(r.held[n].Payload)
	}
	r.held = slices.Delete(r.held, 0, n)
	return out
}

func (l *loop) appendMissed(out []byte, c *conn, s *subscription, m *message.Message) []byte {
	if promise.Once.IsKept() && m.Mid <= s.seen {
		return out
	}
	s.seen = m.Mid
	l.g.Stats.Resent.Add(1)
	return l.appendFrame(out, c, s, m)
}

// holdPosted holds what is on its way to r's group: it was posted before the page that has come
// was read, so that it may belong before messages of the page.
func (l *loop) holdPosted(c *conn, r *resume) {
	if w := l.groups.at(r.ref).walk; w != nil {
		l.hold(c, r, w.now)
		l.hold(c, r, w.later)
	}
}

// hold keeps messages back until what is missed before them has been read. Those that are held
// already come again, by the walk.
func (l *loop) hold(c *conn, r *resume, messages []*message.Message) {
	for _, m := range messages {
		if m.Mid > r.newest {
			r.newest = m.Mid
			r.bytes += len(m.Payload)
			r.held = append(r.held, m)
		}
	}
	for {
		most, messages, bytes := c.held()
		if messages <= heldMessages && (bytes <= heldBytes || len(most.held) == 1) {
			return
		}
		l.dropHeld(c, most)
	}
}

// held returns how much is held back for c, and which of its resumes has most of the messages.
func (c *conn) held() (most *resume, messages, bytes int) {
	for r := c.resuming(); r != nil; r = r.next {
		messages += len(r.held)
		bytes += r.bytes
		if most == nil || len(r.held) > len(most.held) {
			most = r
		}
	}
	return most, messages, bytes
}

func (l *loop) dropHeld(c *conn, r *resume) {
	dropped := r.held[0]
	r.held = slices.Delete(r.held, 0, 1)
	r.bytes -= len(dropped.Payload)
	if dropped.Stored() {
		r.lost = dropped.Mid
	} else {
		l.g.Stats.DroppedLive.Add(1)
		c.remembered |= hasSkipped
	}
}
