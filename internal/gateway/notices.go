package gateway

import (
	"time"

	"gopush/internal/message"
)

// Notice tells the subscribers of a key that a member has joined or left. Unlike a message, a
// notice has no ID, is not stored, and may be dropped.
type Notice struct {
	Member message.Sender
	Left   bool // the member has left; otherwise it has joined
}

// NoticeEncoding is an Encoding that has a format for joins and leaves.
type NoticeEncoding interface {
	Encoding
	// AppendNotices appends the notices of key to dst, in order. On a WebSocket, the appended bytes
	// are sent as one message. A Prefixed encoding gets no prefix before notices.
	AppendNotices(dst []byte, key string, notices []Notice) []byte
}

// noticeOverhead is the approximate number of bytes that a notice needs besides its strings, both
// in memory and on the wire.
const noticeOverhead = 72

func (n *Notice) size() int {
	m := &n.Member
	return noticeOverhead + len(m.User) + len(m.Client) + len(m.Info) + len(m.KeyInfo)
}

// When all members of a room reconnect at once, the number of notices grows with the square of the
// room's size. These limits prevent the notices from overloading a node.
const (
	// noticeRate is the maximum number of join notices that a node sends in one room per second.
	// Leave notices have a separate limit of the same size. A notice counts once for each listener
	// that gets it. Each event loop gets an equal part of the rate.
	noticeRate = 2_000_000
	// joinBurst and leaveBurst are how many seconds' worth of noticeRate may be used at once. Leaves
	// get more, because all members of a node that has failed leave together.
	joinBurst  = time.Second
	leaveBurst = 15 * time.Second
	// maxQueuedNoticeBytes limits the notices that wait in one loop. Further notices are dropped.
	maxQueuedNoticeBytes = 16 << 20
)

// allowance is a rate limiter. Each use has a cost, given as a duration, which moves usedUntil
// further into the future.
type allowance struct{ usedUntil time.Time }

// take reports whether the limit allows one more use, and if so, adds its cost. It refuses if
// usedUntil is further in the future than the duration "burst".
func (a *allowance) take(now time.Time, cost, burst time.Duration) bool {
	ahead := max(a.usedUntil.Sub(now), 0)
	if ahead > burst {
		return false
	}
	a.usedUntil = now.Add(ahead + cost)
	return true
}

// noticeSender sends notices to the listeners of one loop. A listener is a subscriber that gets
// joins and leaves. All rooms share one task of the loop. Tasks run after the messages of each turn
// have been sent, so messages take precedence over notices.
type noticeSender struct {
	queues    map[string]*noticeQueue // by key
	active    []*noticeQueue          // the queues that can be sent now, in rotation
	isRunning bool                    // the task is among the loop's tasks
	bytes     int                     // size of the notices in all queues
}

// noticeQueue holds the notices of one room until they have been sent to all listeners in the loop.
type noticeQueue struct {
	key     string
	notices []Notice
	first   uint64 // number of notices[0]; the queue numbers its notices from 0
	// starts has an entry, by connection index, for each listener that subscribed while the queue
	// was not empty. The value is the number of the first notice that the listener may get.
	starts map[uint32]uint64
	pass   noticePass

	joins, leaves allowance
	isScheduled   bool // the queue is active, or will be after a pause
	isExpiring    bool // a timer will call noticeSender.expire
}

// Enqueue queues notices for the loop's listeners of key, and drops those that exceed the limits.
func (ns *noticeSender) Enqueue(l *loop, key string, notices []Notice) {
	r := l.subs.Rooms.Of(key)
	if !r.isListening() || l.drain.IsShuttingDown() {
		return
	}
	q, now, stats := ns.queueOf(key), time.Now(), &l.subs.Rooms.all.NoticeStats
	cost := time.Second * time.Duration(r.listeners) * time.Duration(len(l.g.loops)) / noticeRate
	for _, n := range notices {
		limit, burst, dropped := &q.joins, joinBurst, &stats.DroppedJoins
		if n.Left {
			limit, burst, dropped = &q.leaves, leaveBurst, &stats.DroppedLeaves
		}
		if ns.bytes > maxQueuedNoticeBytes || !limit.take(now, cost, burst) {
			dropped.Add(int64(r.listeners))
			continue
		}
		q.notices = append(q.notices, n)
		ns.bytes += n.size()
	}
	if !q.isScheduled {
		ns.schedule(l, q)
	}
}

func (ns *noticeSender) queueOf(key string) *noticeQueue {
	q := ns.queues[key]
	if q == nil {
		q = &noticeQueue{key: key}
		ns.queues = with(ns.queues, key, q)
	}
	return q
}

// SkipEarlier ensures that c, which has just become a listener, does not get the notices that are
// already queued for key. Otherwise a client that subscribes again could get its own earlier leave.
func (ns *noticeSender) SkipEarlier(key string, c *conn) {
	if q := ns.queues[key]; q != nil && len(q.notices) > 0 {
		q.starts = with(q.starts, c.index, q.first+uint64(len(q.notices)))
	}
}

// schedule makes q active if it has notices. The notices are not sent before the loop runs its
// tasks, so that a client gets its own join after the answer to its subscription.
func (ns *noticeSender) schedule(l *loop, q *noticeQueue) {
	q.isScheduled = len(q.notices) > 0
	if !q.isScheduled {
		q.notices, q.starts = nil, nil
		ns.expire(l, q)
		return
	}
	ns.active = append(ns.active, q)
	if !ns.isRunning {
		ns.isRunning = true
		l.tasks = append(l.tasks, func(budget int) bool { return ns.run(l, budget) })
		l.poll.wake() // The caller may be a publisher, and not the loop's own goroutine.
	}
}

// expire removes the empty queue q as soon as its rate limiters have nearly recovered. Removing q
// earlier would reset the limits.
func (ns *noticeSender) expire(l *loop, q *noticeQueue) {
	if q.isScheduled || q.isExpiring {
		return
	}
	wait := max(time.Until(q.joins.usedUntil), time.Until(q.leaves.usedUntil))
	if wait < 100*time.Microsecond {
		ns.queues = without(ns.queues, q.key)
		return
	}
	q.isExpiring = true
	l.after(wait, func(l *loop) {
		q.isExpiring = false
		ns.expire(l, q)
	})
}

// run sends the notices of the active queues in rotation, until the budget is used up. It reports
// whether any queue is still active.
func (ns *noticeSender) run(l *loop, budget int) (more bool) {
	for budget > 0 && len(ns.active) > 0 {
		q := ns.active[0]
		ns.active[0], ns.active = nil, ns.active[1:]
		used, isDone := q.advance(l, min(budget, turnBudget/2))
		budget -= used
		if isDone {
			ns.endPass(l, q)
		} else {
			ns.active = append(ns.active, q)
		}
	}
	ns.isRunning = len(ns.active) > 0
	return ns.isRunning
}

// maxNoticePause is the longest pause between two fan-out passes of a room; see noticePass.
const maxNoticePause = 100 * time.Millisecond

// endPass removes from q the notices that the finished fan-out pass has sent. After a long pass,
// the room pauses for as long as the pass took, so that the next pass combines more notices in each
// write.
func (ns *noticeSender) endPass(l *loop, q *noticeQueue) {
	pass := q.pass
	clear(q.notices[:pass.count])
	q.notices, q.first, q.pass = q.notices[pass.count:], q.first+uint64(pass.count), noticePass{}
	ns.bytes -= pass.bytes
	if elapsed := time.Since(pass.started); elapsed >= minPassForPause && pass.bytes < maxNoticePassBytes {
		l.after(min(elapsed, maxNoticePause), func(l *loop) { ns.schedule(l, q) })
		return
	}
	ns.schedule(l, q)
}

// noticePass sends the first notices of a queue to the room's listeners, with one write for each.
type noticePass struct {
	count     int    // number of notices
	bytes     int    // their size
	nextIndex uint32 // the connection index at which the pass continues; 0 before it has started
	started   time.Time
	frames    []*frames // the notices, encoded for each variant that was needed
}

const (
	// maxNoticePassBytes is the approximate limit for the notices that are combined in one write.
	maxNoticePassBytes = 16 << 10
	// noticeBytesPerStep is how many bytes of a write count as one more step of a turn's budget.
	noticeBytesPerStep = 2 << 10
	// maxOutputBeforeNotices is the pending output, in bytes, above which a connection of the
	// net.Conn engine gets no notices.
	maxOutputBeforeNotices = 64 << 10
)

// advance sends the notices of the current pass to the next listeners. It returns how much of the
// budget it has used, which is at least 1, and reports whether the pass is finished.
func (q *noticeQueue) advance(l *loop, budget int) (used int, isDone bool) {
	pass, r := &q.pass, l.subs.Rooms.Of(q.key)
	if pass.nextIndex == 0 {
		pass.nextIndex, pass.started = 1, time.Now()
		for ; pass.count < len(q.notices) && pass.bytes < maxNoticePassBytes; pass.count++ {
			pass.bytes += q.notices[pass.count].size()
		}
	}
	sent, dropped := 0, 0
	for visits := 0; used < budget && visits < maxVisitsPerTurn/turnBudget*budget; visits++ {
		c, s := l.subs.Rooms.Next(l, r, pass.nextIndex)
		isDone = c == nil
		if isDone {
			break
		}
		pass.nextIndex = c.index + 1
		switch skipped := q.skippedBy(c); {
		case s.kinds&listens == 0 || c.isClosing() || skipped == pass.count:
		case !hasRoomForNotices(l, c):
			dropped += pass.count - skipped
		default:
			used += q.send(l, c, c.variantOf(s), skipped)
			sent += pass.count - skipped
		}
	}
	stats := &l.subs.Rooms.all.NoticeStats
	stats.Sent.Add(int64(sent))
	stats.DroppedSlow.Add(int64(dropped))
	if !isDone {
		used = max(used, budget)
	}
	return max(used, 1), isDone
}

// skippedBy returns how many notices of the current pass were queued before c subscribed.
func (q *noticeQueue) skippedBy(c *conn) int {
	start := q.starts[c.index]
	return int(min(max(start, q.first)-q.first, uint64(q.pass.count)))
}

// hasRoomForNotices reports whether notices can be sent to c without piling up before its messages.
// With the net.Conn engine, all output passes through the queue, so a short queue is normal there.
func hasRoomForNotices(l *loop, c *conn) bool {
	if c.fd < 0 {
		return c.out.memory() < min(maxOutputBeforeNotices, l.g.limits.Load().MaxPendingBytes)
	}
	return c.out == nil
}

// send sends the notices of the current pass to c, except for the first few, whose number is the
// argument "skipped". It returns how many steps of a turn's budget that has taken. The bytes do not
// count as messages, so they never make c exceed its limits on pending output.
func (q *noticeQueue) send(l *loop, c *conn, v variant, skipped int) (steps int) {
	steps = 1 + q.pass.bytes/noticeBytesPerStep
	if skipped > 0 {
		if b := l.encoder.AppendNotices(l, nil, v, q.key, q.notices[skipped:q.pass.count]); len(b) > 0 {
			l.sender.Send(l, c, b, 0)
		}
		return 4 * steps // Encoding takes longer than writing.
	}
	if f := q.framesOf(l, v); len(f.bytes) > 0 {
		l.sender.SendFrames(l, c, f.bytes, 0, f)
	}
	return steps
}

// framesOf returns all notices of the current pass, encoded for the variant v.
func (q *noticeQueue) framesOf(l *loop, v variant) *frames {
	for _, f := range q.pass.frames {
		if f.variant == v {
			return f
		}
	}
	f := &frames{variant: v, bytes: l.encoder.AppendNotices(l, nil, v, q.key, q.notices[:q.pass.count])}
	q.pass.frames = append(q.pass.frames, f)
	return f
}
