package gateway

import (
	"slices"
	"time"

	"gopush/internal/channel"
	"gopush/internal/gateway/budget"
	"gopush/internal/message"
)

// A pushed message reaches its subscribers in these steps:
//
//	channel.Hub ─> loop.Post ─> inbox ─> Enqueue ─> Run ─> deliver ─> sender.SendFrames ─> socket
//	               (loop_sink.go)        (this file)                  (sender.go)

// fanout is the part of a loop that delivers posted messages to subscriber sets. It owns the
// fan-out passes and decides when they run.
type fanout struct {
	active    []uint32 // subscriber sets with messages to deliver, in rotation
	paused    []uint32 // subscriber sets that pause before their next pass; see fanout_pause.go
	finished  []*walk  // passes whose frames may still be in the batch
	spare     []*walk
	delivered int64 // deliveries not yet added to Stats
}

// HasWork reports whether a fan-out pass can continue now.
func (fo *fanout) HasWork() bool { return len(fo.active) > 0 }

// walk is a fan-out pass. It delivers messages to a subscriber set in portions, visiting the
// connections in memory order. Messages that are posted meanwhile are sent together in the next
// pass, with one write per connection.
//
// It does not matter whether a pass visits a connection that subscribes while the pass runs. A
// subscriber gets only messages above its start ID, and the messages of the pass are not above that
// ID.
type walk struct {
	now    []*message.Message // messages of the current pass
	later  []*message.Message // messages for the next pass
	began  time.Time          // start of the current pass; not set for a single subscriber
	at     uint32             // next connection index of the current pass; 0 if it is finished
	frames []*frames          // the current messages, encoded for each variant that was needed
}

// frames holds consecutive messages in one buffer, all with the same encoding and framing.
type frames struct {
	variant variant
	prefix  Prefixed // nil unless the encoding has a prefix for each connection
	bytes   []byte
	starts  []int          // where the frame of each message begins
	held    *budget.Shared // memory accounting for the buffer while output queues refer to it; otherwise nil
}

// hold records that an output queue refers to f.bytes, so that the buffer is not reused.
func (f *frames) hold() *budget.Shared {
	if f.held == nil {
		f.held = &budget.Shared{Size: cap(f.bytes)}
	}
	return f.held
}

// maxSpareFrame is the largest buffer, in bytes, that a fan-out pass keeps for its next messages.
const maxSpareFrame = 4 << 10

// joinBytes and joinMessages limit the messages that are combined into one write.
const (
	joinBytes    = 64 << 10
	joinMessages = 256
)

// Enqueue adds a posted message to the next fan-out pass of its subscriber set.
func (fo *fanout) Enqueue(l *loop, it *item) {
	g := l.subs.FindSet(it.channel, it.ref)
	if g == nil || l.drain.IsShuttingDown() {
		// All subscribers have left since the message was posted, or the loop is shutting down.
		l.inbox.delivered(cost(it.message))
		return
	}
	if g.walk == nil {
		g.walk = fo.newPass()
		fo.schedule(l, it.ref, g)
	}
	g.walk.later = append(g.walk.later, it.message)
}

func (fo *fanout) newPass() *walk {
	if n := len(fo.spare); n > 0 {
		w := fo.spare[n-1]
		fo.spare = fo.spare[:n-1]
		return w
	}
	return new(walk)
}

// Run continues the fan-out passes in rotation, until it has made about as many writes as the
// budget allows. It reports whether any passes are unfinished.
func (fo *fanout) Run(l *loop, budget int) (more bool) {
	fo.endPauses(l)
	for budget > 0 && len(fo.active) > 0 {
		budget = fo.runRound(l, budget)
	}
	l.sender.Flush(l)
	l.inbox.timing.end(&l.g.Stats.Latencies)
	if fo.delivered > 0 {
		l.g.Stats.Delivered.Add(fo.delivered)
		fo.delivered = 0
	}
	return len(fo.active) > 0
}

// runRound advances each fan-out pass once while the budget lasts, and returns the remaining budget.
func (fo *fanout) runRound(l *loop, budget int) int {
	n, kept := 0, len(fo.active)
	for ; n < kept && budget > 0; n++ {
		ref := fo.active[n]
		g := l.subs.Set(ref)
		budget -= fo.advancePass(l, ref, g, min(budget, slice/4))
		if g.walk.at > 0 {
			fo.active = append(fo.active, ref)
			continue
		}
		if fo.startPause(g); len(g.walk.later) > 0 {
			fo.schedule(l, ref, g)
		} else {
			fo.endPass(l, ref, g)
		}
	}
	fo.active = slices.Delete(fo.active, 0, n)
	return budget
}

// advancePass delivers the current messages to the next connections of g, as many as the budget allows. It
// returns the number of connections visited, but at least 1.
func (fo *fanout) advancePass(l *loop, ref uint32, g *group, budget int) (n int) {
	w := g.walk
	if w.at == 0 {
		if len(w.now) > 0 {
			l.sender.Flush(l) // The batch may still refer to the frames of w.
		}
		w.next(&l.inbox)
		if w.at = 1; g.many != nil {
			w.began = time.Now()
		}
	}
	for index := g.next(w.at); n < budget && index != 0; index = g.next(w.at) {
		w.at = index + 1
		fo.deliver(l, l.conns.At(index), ref, g, w)
		n++
	}
	if g.next(w.at) == 0 {
		w.at = 0
		l.inbox.timing.choose(w.now[0])
	}
	return max(n, 1)
}

// next finishes the current messages and takes the next ones from w.later, up to joinMessages and
// about joinBytes.
func (w *walk) next(b *inbox) {
	w.finish(b)
	n, bytes := 0, 0
	for n < len(w.later) && n < joinMessages && (n == 0 || bytes < joinBytes) {
		bytes += len(w.later[n].Payload)
		n++
	}
	w.now = append(w.now, w.later[:n]...)
	w.later = slices.Delete(w.later, 0, n)
}

// finish releases the delivered messages and subtracts them from the size of the inbox.
func (w *walk) finish(b *inbox) {
	bytes := int64(0)
	for _, m := range w.now {
		bytes += cost(m)
	}
	if bytes > 0 {
		b.delivered(bytes)
	}
	clear(w.now)
	w.now = w.now[:0]
	for _, f := range w.frames {
		f.reset(maxSpareFrame)
	}
}

// framesOf returns the frames of w for the variant v. They are empty if the messages have not been
// encoded for v yet.
func (w *walk) framesOf(v variant) *frames {
	for _, f := range w.frames {
		if f.variant == v {
			return f
		}
	}
	f := &frames{variant: v}
	w.frames = append(w.frames, f)
	return f
}

// reset empties f after its frames have been sent or queued. It keeps the buffer for reuse, unless
// an output queue refers to the buffer or its capacity in bytes exceeds the argument "most".
func (f *frames) reset(most int) {
	if f.held != nil || cap(f.bytes) > most {
		f.bytes, f.held = nil, nil
	}
	f.bytes, f.starts = f.bytes[:0], f.starts[:0]
}

// endPass ends the fan-out pass of the subscriber set g. The pass is kept until the current batch
// has been sent, because the batch may refer to its buffers, and is then reused. If g has no
// subscribers left, endPass frees g.
func (fo *fanout) endPass(l *loop, ref uint32, g *group) {
	fo.finished = append(fo.finished, g.walk)
	g.walk = nil
	if g.empty() {
		l.subs.FreeSet(ref, g)
	}
}

// Recycle keeps finished fan-out passes for reuse. The batch must not refer to any of their frames.
func (fo *fanout) Recycle(l *loop) {
	for _, w := range fo.finished {
		w.finish(&l.inbox)
		if len(fo.spare) < maxSpareWalks && cap(w.later) <= maxSpareItems {
			fo.spare = append(fo.spare, w)
		}
	}
	clear(fo.finished)
	fo.finished = fo.finished[:0]
}

// maxSpareWalks limits the fan-out passes that are kept for reuse after a burst to many keys.
const maxSpareWalks = 256

// deliver sends the current messages of w to c, or buffers them if the subscription is catching up.
func (fo *fanout) deliver(l *loop, c *conn, ref uint32, g *group, w *walk) {
	s, r := l.subs.BySet(c, ref), c.resumeOf(ref)
	switch {
	case c.closing() || s == nil:
		return
	case r != nil:
		l.catchUp.Buffer(l, c, r, w.now)
		l.memory.Update(c)
	case s.how&pattern != 0:
		fo.sendPass(l, c, s, g, w, 0, 0)
	case s.how&lively != 0:
		fo.deliverUnseen(l, c, s, g, w)
	}
	if s.how&follows != 0 {
		l.blockedReads.Notify(l, c, ref, int(s.nth), w.now)
	}
}

// deliverUnseen sends c those messages of w that the subscription s has not seen.
func (fo *fanout) deliverUnseen(l *loop, c *conn, s *subscription, g *group, w *walk) {
	first := 0
	for first < len(w.now) && w.now[first].Mid <= s.seen {
		first++
	}
	if first == len(w.now) {
		return
	}
	before := s.seen
	s.seen = w.now[len(w.now)-1].Mid
	l.sender.SetPosition(c, s, before)
	fo.sendPass(l, c, s, g, w, first, before)
	l.sender.ClearPosition()
}

// sendPass sends w.now[first:] to c. The argument "before" is the message ID up to which c already
// has all stored messages.
func (fo *fanout) sendPass(l *loop, c *conn, s *subscription, g *group, w *walk, first int, before int64) {
	f := w.framesOf(c.variantOf(s))
	if len(f.starts) == 0 {
		fo.encode(l, f, g.channel, w.now)
	}
	if f.prefix != nil {
		fo.sendPrefixed(l, c, s, g, w, f, first, before)
		return
	}
	if c.out != nil || c.flags&batched != 0 {
		if p := fo.policyOf(l, g); p != SlowClose {
			if l.sender.FlushConn(l, c); c.out != nil {
				fo.applyPolicy(l, c, s, p, w, f, first, before)
				return
			}
		}
	}
	fo.delivered += int64(len(w.now) - first)
	l.sender.SendFrames(l, c, f.bytes[f.starts[first]:], len(w.now)-first, f)
}

func (fo *fanout) encode(l *loop, f *frames, ch *channel.Channel, messages []*message.Message) {
	f.prefix, _ = l.g.encodings.at(uint8(f.variant)).(Prefixed)
	for _, m := range messages {
		f.starts = append(f.starts, len(f.bytes))
		f.bytes = l.encoder.AppendMessage(l, f.bytes, f.variant, ch, m)
	}
}

// sendPrefixed is like sendPass, but puts the connection's own prefix before each message.
func (fo *fanout) sendPrefixed(l *loop, c *conn, s *subscription, g *group, w *walk, f *frames, first int, before int64) {
	if (c.out != nil || c.flags&batched != 0) && fo.policyOf(l, g) != SlowClose {
		size := len(f.bytes) - f.starts[first] + (len(w.now)-first)*c.count()*sizeOfPosition
		if l.sender.FlushConn(l, c); c.out != nil && l.sender.ExceedsLimits(l, c, size, len(w.now)-first) {
			fo.switchToCatchUp(l, c, s, before, w.now[first:])
			return
		}
	}
	var out []byte
	for i := first; i < len(w.now); i++ {
		s.seen = w.now[i].Mid
		out = append(f.prefix.AppendPrefix(out, Session{l, c}), f.frame(i)...)
	}
	fo.delivered += int64(len(w.now) - first)
	l.sender.Send(l, c, out, len(w.now)-first)
}

// sizeOfPosition is the approximate size, in bytes, of one key's position in a prefix.
const sizeOfPosition = 24

// FlushTo sends c the messages that fan-out passes have not delivered to it yet. They must be sent
// now, because nothing can follow the disconnect notice. Subscriptions that are still reading
// missed messages from the store are skipped. The client gets their remaining messages when it
// resumes.
func (fo *fanout) FlushTo(l *loop, c *conn) {
	for s := range c.subscriptions() {
		if w := l.subs.Set(s.ref).walk; w != nil && s.how&lively != 0 && c.resumeOf(s.ref) == nil {
			fo.sendPosted(l, c, s, w)
		}
	}
}

// sendPosted sends c the messages of w that it has not received yet.
func (fo *fanout) sendPosted(l *loop, c *conn, s *subscription, w *walk) {
	var out []byte
	n := 0
	for _, messages := range [][]*message.Message{w.now, w.later} {
		for _, m := range messages {
			if m.Mid > s.seen {
				s.seen = m.Mid
				out = l.encoder.AppendFor(l, out, c, s, m)
				n++
			}
		}
	}
	if n > 0 {
		fo.delivered += int64(n)
		l.sender.Send(l, c, out, n)
	}
}
