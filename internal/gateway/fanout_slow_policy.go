package gateway

import (
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

// The policy of a key decides which of its messages a slow client may miss:
//
//	close   none; above max_pending_bytes or max_pending_messages, the connection is closed
//	drop    unstored messages
//	latest  unstored messages but the newest; with recovery = "cache", older stored ones too
//
// Such skippable messages must not delay or displace other output. So they are written only while
// the link has room (fanout_slow_link.go), and are otherwise deferred (fanout_slow_deferred.go). A
// fast client gets a whole burst that way, because the link takes it within maxDeferral. A slow one
// misses the messages that have waited for longer.
//
// Other stored messages are never skipped. If one does not fit into the output queue, the
// connection is closed, or it switches to catch-up if its protocol can resume. It then reads the
// rest from the store once its pending output has been written, like a client that reconnects.

const (
	// maxDeferral is how long a skippable message waits for room. It leaves a fast link the time to
	// speed up, and to repair a loss.
	maxDeferral = 5 * time.Second
	// shortDeferral replaces maxDeferral on a slow link, and for a message that delays a stored
	// message or a newer value of its key.
	shortDeferral = time.Second

	// The kernel has no event for an acknowledgement, so deferred messages poll. The pause is short
	// at the start of a burst and while the link keeps up, and long for the clients that stay slow.
	minDeferredPause = 5 * time.Millisecond
	maxDeferredPause = 200 * time.Millisecond
	// pausePerWaiting lengthens the pause for each waiting connection, so that the search for the
	// connections that are due takes about one percent of a processor.
	pausePerWaiting = 2 * time.Microsecond
)

// slowPolicies is the part of a loop that applies the policies "drop" and "latest". It owns the
// deferred messages of each connection, aux.deferred.
type slowPolicies struct {
	links     map[uint32]*link // by connection index; only for links that have been measured
	used      []uint16         // by connection index: the bytes of baseWindow that are not free
	waiting   []waitingConn
	isPolling bool // a timer or a task will visit the waiting connections
}

// waitingConn is a connection that has deferred messages, or had them at the last poll.
type waitingConn struct {
	id
	messages *deferredMessages
}

// slowRules says which messages of a subscription may be skipped, besides unstored ones.
type slowRules struct {
	keepsNewest bool // the newest message is not skipped
	skipsStored bool // a stored message may be skipped in favor of a newer stored one
}

func (r slowRules) isSkippable(m *message.Message) bool { return r.skipsStored || !m.Stored() }

// rulesFor returns the rules for the subscription s of c, whose key or pattern has the policy p.
func rulesFor(l *loop, c *conn, s *subscription, p *namespace.Policy) slowRules {
	if p.SlowConsumers != namespace.SlowLatest {
		return slowRules{}
	}

	// Neither the messages of a pattern's keys nor the parts of a stream replace each other.
	reader, ok := l.protocolOf(c).(StreamReading)
	readsStream := ok && reader.WantsControlMessages(Session{l, c})
	return slowRules{keepsNewest: true, skipsStored: p.Cache && s.kinds&pattern == 0 && !readsStream}
}

// Intercept applies the policy of the key to pass.current[first:], whose frames are in f, and
// reports whether it has handled these messages. If it has not, the caller must send them to c. The
// argument "before" is the message ID up to which c already has all stored messages.
func (sp *slowPolicies) Intercept(l *loop, c *conn, s *subscription, pass *fanoutPass, f *frames, first int, before int64) bool {
	policy, q := l.subs.Set(s.ref).pass.policy, c.deferredOf(s.ref)
	if q == nil && policy.SlowConsumers == namespace.SlowClose {
		return false
	}

	messages, size := pass.current[first:], len(f.bytes)-f.starts[first]
	if f.prefix != nil {
		size += len(messages) * c.numSubscriptions() * sizeOfPosition
	}
	l.sender.FlushConn(l, c)
	if c.isClosing() {
		return true
	}
	isFirstInLine := c.deferred() == nil
	if isFirstInLine && sp.takeRoom(c, size) {
		return false
	}

	rules := rulesFor(l, c, s, policy)
	if q == nil && !slices.ContainsFunc(messages, rules.isSkippable) {
		isFull := l.sender.ExceedsLimits(l, c, size, len(messages))
		if isFull {
			switchToCatchUp(l, c, s, before, messages)
		}
		return isFull
	}

	now := time.Since(l.start)
	if isFirstInLine {
		room := sp.measureRoom(l, c, now)
		if fitsWhole(size, room) || room > 0 && len(messages) == 1 {
			sp.leaveRoom(c, room-size)
			return false
		}
	}

	if q == nil {
		q = &deferredQueue{slowRules: rules, ref: s.ref, counters: policy.Counters}
	}
	s.seen = before
	sp.startDeferring(l, c, now).push(l, q, deferredPart{pass.lastingCopy(now), first})
	if !sp.linkOf(c).isSlow(now) {
		sp.sendWhatFits(l, c, now)
	}
	sp.trim(l, c, q, now)
	l.memory.Update(c)
	return true
}

// fitsWhole reports whether the frames of a pass fit into the room on a link. The frames of a full
// pass exceed maxPassBytes by their envelopes, which is not worth splitting the pass.
func fitsWhole(size, room int) bool { return room >= min(size, maxPassBytes) }

// startDeferring returns the deferred messages of c. If there are none, the caller must add some.
func (sp *slowPolicies) startDeferring(l *loop, c *conn, now time.Duration) *deferredMessages {
	if d := c.deferred(); d != nil {
		return d
	}

	d := &deferredMessages{bySet: make(map[uint32]*deferredQueue, 1), since: now}
	c.ensureAux().deferred = d
	sp.waiting = append(sp.waiting, waitingConn{c.id, d})
	sp.schedulePoll(l)
	return d
}

func (sp *slowPolicies) schedulePoll(l *loop) {
	if !sp.isPolling && len(sp.waiting) > 0 {
		sp.isPolling = true
		l.after(minDeferredPause+time.Duration(len(sp.waiting))*pausePerWaiting, sp.poll)
	}
}

// poll continues the deferred messages of the connections that are due.
func (sp *slowPolicies) poll(l *loop) {
	left := sp.waiting
	sp.waiting = nil
	kept := left[:0]
	l.startTask(func(budget int) (more bool) {
		now := time.Since(l.start)
		for ; len(left) > 0 && budget > 0; left = left[1:] {
			w := left[0]
			if w.messages.due <= now {
				c := l.find(w.id)
				if c == nil || c.deferred() != w.messages {
					continue
				}
				w.messages.due = now + w.messages.pause(now)
				if sp.linkOf(c).isSlow(now) {
					// Slow clients must not take the little CPU time that is left.
					w.messages.due += l.fanout.lag.At(now)
				}
				sp.Continue(l, c)
				budget--
			}
			kept = append(kept, w)
		}
		if len(left) > 0 {
			return true
		}

		if len(kept) > 0 {
			sp.waiting = append(kept, sp.waiting...)
		}
		sp.isPolling = false
		sp.schedulePoll(l)
		return false
	})
}

// Continue sends the deferred messages for which c has room now, and skips those that are too old.
func (sp *slowPolicies) Continue(l *loop, c *conn) {
	d := c.deferred()
	if d == nil {
		return
	}

	now := time.Since(l.start)
	for _, q := range d.turns {
		sp.trim(l, c, q, now)
	}
	sp.sendWhatFits(l, c, now)
	d.turns = slices.DeleteFunc(d.turns, (*deferredQueue).hasEnded)
	l.memory.Update(c)
}

// sendWhatFits sends deferred messages while the link has room. The subscriptions take turns, so
// that a busy key cannot starve another one.
func (sp *slowPolicies) sendWhatFits(l *loop, c *conn, now time.Duration) {
	d := c.deferred()
	if d == nil {
		return
	}

	room, k := sp.measureRoom(l, c, now), sp.linkOf(c)
	for room > 0 && len(d.bySet) > 0 && !c.isClosing() {
		q := d.turns[0]
		d.turns = d.turns[1:]
		if q.hasEnded() {
			continue
		}

		size := sendNext(l, c, q, room)
		room -= size
		if !q.hasEnded() {
			d.turns = append(d.turns, q)
		}

		// On a slow link, the next measurement would come too late for this ping.
		if k.isSlow(now) && !c.isClosing() {
			k.written += uint64(size)
			k.ping(l, c, now)
		}
	}
	sp.leaveRoom(c, room)
}

// fate is what happens to a deferred message for which the link has no room.
type fate uint8

const (
	waits fate = iota
	isSkipped
	isSent
)

// trim removes the messages that may wait no longer from the front of q.
func (sp *slowPolicies) trim(l *loop, c *conn, q *deferredQueue, now time.Duration) {
	k := sp.linkOf(c)
	// The deferred messages may be as large as the output queue and the socket's buffer together.
	limit := l.g.limits.Load().MaxPendingBytes + maxWrite
	for !q.hasEnded() && !c.isClosing() {
		switch q.fateOfOldest(now, k.isSlow(now), c.deferred().bytes, limit) {
		case waits:
			return
		case isSkipped:
			k.slowUntil = now + slowPeriod
			skipOldest(l, c, q)
		case isSent:
			sendOldest(l, c, q)
		}
	}
}

// fateOfOldest returns the fate of the oldest message of q. The argument "bytes" is the size of all
// the connection's deferred messages, and "limit" is the limit on that size.
func (q *deferredQueue) fateOfOldest(now time.Duration, isSlow bool, bytes, limit int) fate {
	m := q.oldest()

	// The newest message may wait for any length of time. The newest messages of all keys together
	// have a separate size limit.
	isNewest := q.keepsNewest && q.hasOne() && q.isSkippable(m)
	if isNewest && bytes <= 2*limit {
		return waits
	}

	// A stored message that nothing replaces has only waited for the messages before it.
	isReplaced := q.skipsStored && q.stored > 1
	if m.Stored() && !isReplaced {
		return isSent
	}

	// Slow link | Delays a stored message or a newer value | Patience
	// no        | no                                       | maxDeferral
	// no        | yes                                      | shortDeferral
	// yes       | no                                       | shortDeferral
	// yes       | yes                                      | none
	age, delaysOther := now-q.parts[0].at, q.keepsNewest || q.stored > 0
	switch {
	case bytes > limit, age > maxDeferral:
		return isSkipped
	case isSlow && delaysOther:
		return isSkipped
	case isSlow || delaysOther:
		if age > shortDeferral {
			return isSkipped
		}
	}
	return waits
}

// skipOldest skips the oldest message of q.
func skipOldest(l *loop, c *conn, q *deferredQueue) {
	m := q.pop(l, c)
	l.g.Stats.DroppedSlow.Add(1)
	q.counters.CountDrop()
	c.reportFlags |= hasSkipped

	// The position must not pass a stored message until the client has its successor.
	q.hasSkippedStored = q.hasSkippedStored || m.Stored()
	if s := l.subs.BySet(c, q.ref); !q.hasSkippedStored {
		s.seen = max(s.seen, m.ID)
	}
}

// sendNext is like sendOldest, but sends several messages of q's oldest pass in one piece if it
// can. That takes much less CPU time.
func sendNext(l *loop, c *conn, q *deferredQueue, room int) (size int) {
	s, part := l.subs.BySet(c, q.ref), q.parts[0]
	isWanted := s.kinds&liveKinds != 0 && q.oldest().ID > s.seen
	_, isPrefixed := l.g.encodings.at(s.encoding).(Prefixed)
	sharesFrames := !isPrefixed && !part.hasDeltas()
	if !isWanted || !sharesFrames || q.stored > 0 {
		return sendOldest(l, c, q)
	}

	f, b, count := nextPiece(l, c, s, part, room)
	l.sender.SetPosition(c, s, s.seen)
	for range count {
		s.seen = q.pop(l, c).ID
	}
	l.g.Stats.Delivered.Add(int64(count))
	q.counters.CountDeliveries(int64(count))
	l.sender.SendFrames(l, c, b, 0, f)
	l.sender.ClearPosition()
	return len(b)
}

// nextPiece returns the bytes b of the part's next messages, their number, and the shared frames
// that contain b. The bytes exceed the given room only a little.
func nextPiece(l *loop, c *conn, s *subscription, part deferredPart, room int) (f *frames, b []byte, count int) {
	set := l.subs.Set(s.ref)
	f = l.fanout.Frames(l, part.fanoutPass, c.variantOf(s), set.channel)

	// Without compression, a link that could carry all messages might never catch up.
	if part.next == 0 {
		all := l.fanout.Joined(l, c, set, part.fanoutPass, f)
		if all != f && len(all.bytes) <= room+slowBaseWindow {
			return all, all.bytes, len(part.current)
		}
	}

	// The other subscriptions need their turns.
	if len(c.deferred().bySet) > 1 {
		return f, f.frame(part.next), 1
	}

	from := f.starts[part.next]
	end, _ := slices.BinarySearch(f.starts, from+room)
	if end == len(f.starts) || fitsWhole(len(f.bytes)-from, room) {
		return f, f.bytes[from:], len(f.starts) - part.next
	}
	return f, f.bytes[from:f.starts[end]], end - part.next
}

// sendOldest sends the oldest message of q, and returns its size on the wire in bytes. If that is a
// stored message for which the output queue is too full, the subscription switches to catch-up.
func sendOldest(l *loop, c *conn, q *deferredQueue) (size int) {
	s, part := l.subs.BySet(c, q.ref), q.parts[0]
	m := q.pop(l, c)
	before := s.seen
	isWanted := s.kinds&pattern != 0 || s.kinds&liveKinds != 0 && m.ID > before
	if !isWanted {
		return 0 // The client has unsubscribed, and only a blocking read has kept it in the set.
	}

	b, f := encodeDeferred(l, c, s, part, q.hasSkippedStored)
	// Unstored messages do not count towards the limits on pending output, so that they never take
	// the place of other messages. The link's window limits them.
	counted := 0
	if m.Stored() {
		counted, q.hasSkippedStored = 1, false
		l.sender.FlushConn(l, c)
	}
	if l.sender.ExceedsLimits(l, c, len(b), counted) {
		l.views.SetBase(c, s.ref, nil)
		switchToCatchUp(l, c, s, before, append([]*message.Message{m}, q.popAll(l, c)...))
		return 0
	}

	if !q.hasSkippedStored {
		s.seen = m.ID
	}
	l.g.Stats.Delivered.Add(1)
	q.counters.CountDeliveries(1)
	l.views.SetBase(c, s.ref, m)
	l.sender.SetPosition(c, s, before)
	l.sender.SendFrames(l, c, b, counted, f)
	l.sender.ClearPosition()
	if c.isPinged && !c.isClosing() {
		l.devices.Sent(l, c, s, m)
	}
	return len(b)
}

// encodeDeferred returns the bytes of the part's next message for c, and the shared frames that
// contain them, if any.
func encodeDeferred(l *loop, c *conn, s *subscription, part deferredPart, followsSkipped bool) ([]byte, *frames) {
	m := part.current[part.next]
	if followsSkipped {
		// A client reports a gap if Prev is above the ID of the last message that it has.
		lowered := *m
		lowered.Prev, m = min(m.Prev, s.seen), &lowered
	}

	_, isPrefixed := l.g.encodings.at(s.encoding).(Prefixed)
	if isPrefixed || followsSkipped {
		before := s.seen
		s.seen = m.ID // A prefix contains the position.
		b := l.encoder.AppendFor(l, nil, c, s, m)
		s.seen = before
		return b, nil
	}

	f := l.fanout.Frames(l, part.fanoutPass, c.variantOf(s), l.subs.Set(s.ref).channel)
	f = l.views.Usable(l, c, s, part.fanoutPass, f, part.next)
	return f.frame(part.next), f
}

// Flush sends or skips all deferred messages of c, because the next output must not overtake them.
func (sp *slowPolicies) Flush(l *loop, c *conn) {
	d := c.deferred()
	if d == nil {
		return
	}

	now := time.Since(l.start)
	isSlow := sp.linkOf(c).isSlow(now) || l.sender.IsBehind(l, c)
	for _, q := range d.turns {
		for !q.hasEnded() && !c.isClosing() {
			isNewest := q.keepsNewest && q.hasOne()
			if isSlow && !isNewest && !q.oldest().Stored() {
				skipOldest(l, c, q)
			} else {
				sendOldest(l, c, q)
			}
		}
	}
	l.memory.Update(c)
}

// Leave discards the deferred messages of a subscription of c that has ended. The argument "ref" is
// the index of its subscriber set.
func (sp *slowPolicies) Leave(l *loop, c *conn, ref uint32) {
	if q := c.deferredOf(ref); q != nil {
		q.popAll(l, c)
		l.memory.Update(c)
	}
}

// frame returns the frame of the ith message.
func (f *frames) frame(i int) []byte {
	if i+1 < len(f.starts) {
		return f.bytes[f.starts[i]:f.starts[i+1]]
	}
	return f.bytes[f.starts[i]:]
}

// switchToCatchUp makes the subscription s read from the store, because the given messages do not
// fit into c's output queue. The catch-up reads all messages after the ID "before". If s subscribes
// to a pattern, c is closed instead, because the messages of a pattern cannot be read from the
// store.
func switchToCatchUp(l *loop, c *conn, s *subscription, before int64, messages []*message.Message) {
	if c.state != open || s.kinds&pattern != 0 {
		l.close(c, Slow)
		return
	}
	r := &catchUp{ref: s.ref, position: before}
	c.ensureAux().addCatchUp(r)
	s.seen = before
	l.g.Stats.SwitchedToCatchUp.Add(1)
	l.catchUp.Buffer(l, c, r, messages)
	l.memory.Update(c)
}
