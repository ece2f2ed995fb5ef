package gateway

import "time"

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
		if isDone = c == nil; isDone {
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
