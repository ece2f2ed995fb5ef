package proof

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// checkSubscriber checks what one subscriber got.
func (c *keyChecker) checkSubscriber(sub *subscriber) {
	if c.key.channel != "" {
		c.addMissingIDs(sub)
	}
	if sub.protocol.usesConsumerGroup {
		c.checkConsumerGroup(sub)
	} else {
		c.checkIncreasingIDs(sub)
	}
	switch {
	case sub.protocol.noticesOnly:
		c.checkNoticeCoverage(sub)
	case sub.protocol.resumes:
		c.checkComplete(sub)
		c.checkNoSkipsAfterCatchUp(sub)
	default:
		c.checkNoSkips(sub)
	}
	if sub.protocol.getsGapNotices {
		c.checkGapNotices(sub)
	}
}

// checkIncreasingIDs checks that a subscriber received its messages in order and without
// duplicates, across its connections.
func (c *keyChecker) checkIncreasingIDs(sub *subscriber) {
	var last event
	for _, e := range sub.events {
		if e.kind == eventOpened && !sub.protocol.resumes && !sub.protocol.noticesOnly {
			// IDs are compared only within one connection, because the node of the new connection
			// may lag behind the node of the previous connection.
			last = event{}
		}
		if e.kind == eventOpened && sub.protocol.mayRepeat {
			last = event{}
		}
		if e.kind == eventStateLoaded {
			last = e // The loaded state replaces all messages that the client has received so far.
		}
		if e.kind != eventMessage {
			continue
		}
		c.report.Checks["order of deliveries"]++
		switch {
		case e.id == last.id:
			c.addFinding(Duplicated, "%v: ID %d arrived twice, on connections %d and %d: %s; %s", sub, e.id, last.connNumber, e.connNumber, c.describePush(int(e.number)), c.describeContext(sub, e))
		case e.id < last.id:
			c.addFinding(Reordered, "%v: ID %d on connection %d arrived after %d on connection %d: %s; %s", sub, e.id, e.connNumber, last.id, last.connNumber, c.describePush(int(e.number)), c.describeContext(sub, e))
		default:
			last = e
		}
	}
}

// checkComplete checks that a resuming subscriber has received all stored messages.
func (c *keyChecker) checkComplete(sub *subscriber) {
	for _, k := range c.history {
		c.report.Checks["subscribers against the store"]++
		switch {
		case k.number < 0 || sub.received[k.number] || c.mayBeRestored(k.number):
		case c.mayHaveReappeared(k.number): // checkGapNotices still requires a gap notice.
			c.report.Allowed[Vanished]++
		default:
			c.addFinding(Lost, "%v: ID %d is stored but did not arrive: %s; the last received ID is %d; its connection %d to %s ended with %v; %s",
				sub, k.id, c.describePush(k.number), sub.lastID, sub.connNumber, sub.node, sub.closeReason, c.describeSkip(sub, k.id))
		}
	}
}

// checkConsumerGroup checks that a consumer group did not redeliver an acknowledged message, and
// did not deliver a message twice on one connection. A restore may undo both records.
func (c *keyChecker) checkConsumerGroup(sub *subscriber) {
	done, onConn := map[int64]event{}, map[int64]event{}
	for _, e := range sub.events {
		switch e.kind {
		case eventOpened:
			clear(onConn)
		case eventAcked:
			done[e.id] = e
		case eventMessage:
			c.report.Checks["deliveries against acknowledgements"]++
			if a, ok := done[e.id]; ok && !c.r.ledger.restoredBetween(a.at, e.at) {
				c.addFinding(Redelivered, "%v: ID %d arrived on connection %d after it was acknowledged on connection %d: %s; %s", sub, e.id, e.connNumber, a.connNumber, c.describePush(int(e.number)), c.describeContext(sub, e))
			}
			if first, ok := onConn[e.id]; ok && !c.r.ledger.restoredBetween(first.at, e.at) {
				c.addFinding(Duplicated, "%v: ID %d arrived twice on connection %d: %s; %s", sub, e.id, e.connNumber, c.describePush(int(e.number)), c.describeContext(sub, e))
			}
			onConn[e.id] = e
		}
	}
}

// checkNoSkips checks that each connection of a subscriber that does not resume received every
// message emitted between its first and its last message.
func (c *keyChecker) checkNoSkips(sub *subscriber) {
	var onConn []event
	for _, e := range append(slices.Clone(sub.events), event{kind: eventOpened}) {
		switch e.kind {
		case eventMessage:
			onConn = append(onConn, e)
		case eventOpened:
			c.checkConsecutive(sub, onConn)
			onConn = onConn[:0]
		}
	}
}

// checkNoSkipsAfterCatchUp checks that a resumed connection received every message emitted after
// its first unstored message. An unstored message cannot come from the store, so it proves that the
// connection was already subscribed. The node must then send all later messages too. The check is
// skipped in a cluster and for subscribers that stop reading, because unstored messages may be lost
// in both cases.
func (c *keyChecker) checkNoSkipsAfterCatchUp(sub *subscriber) {
	if sub.protocol.storedOnly || sub.lags || len(c.r.cfg.Topology.Nodes) > 1 {
		return
	}
	var onConn []event
	for _, e := range append(slices.Clone(sub.events), event{kind: eventOpened}) {
		switch {
		case e.kind == eventOpened:
			c.checkConsecutive(sub, onConn)
			onConn = onConn[:0]
		case e.kind == eventMessage && (len(onConn) > 0 || e.number >= 0 && !c.key.pushes[e.number].stored):
			onConn = append(onConn, e)
		}
	}
}

func (c *keyChecker) checkConsecutive(sub *subscriber, onConn []event) {
	if len(onConn) < 2 {
		return
	}
	i, _ := slices.BinarySearch(c.ids, onConn[0].id)
	for _, e := range onConn {
		c.report.Checks["deliveries against emitted messages"]++
		for ; i < len(c.ids) && c.ids[i] < e.id; i++ {
			missed := c.observed[c.ids[i]]
			if c.mayMiss(missed.number) || sub.protocol.resumes && c.replaced[c.ids[i]] {
				continue
			}
			c.addFinding(UnreportedGap, "%v: ID %d did not arrive on connection %d, but %d did: %s, known to %s; %s",
				sub, c.ids[i], e.connNumber, e.id, c.describePush(missed.number), missed.observer, c.describeContext(sub, e))
		}
		i++
	}
}

// mayMiss reports whether a connection is allowed to miss the message with this push number. In a
// cluster, a link between nodes may lose an unstored message. A stored message may be missed if its
// push took longer than its lifetime, because the message may have expired before the node learned
// that it was stored.
func (c *keyChecker) mayMiss(number int) bool {
	if number < 0 {
		return false
	}
	p := c.key.pushes[number]
	if !p.stored {
		return len(c.r.cfg.Topology.Nodes) > 1
	}
	return p.ackedAt-p.startedAt > time.Duration(p.expire)*time.Second
}

// checkGapNotices compares the gap notices of a subscriber with the messages that it missed.
func (c *keyChecker) checkGapNotices(sub *subscriber) {
	// The variable last is the ID of the last received message. The variable resumed is the ID from
	// which the connection resumed, or -1 once a message has arrived on the connection.
	var last, resumed int64
	resumed = -1
	var since time.Duration // time of the resume
	notice := int64(-1)     // highest ID in a gap notice since the last message, or -1
	for _, e := range sub.events {
		switch e.kind {
		case eventOpened:
			resumed, since = last, e.at
			if !e.remembersNotices {
				notice = -1
			}
		case eventGap:
			notice = max(notice, e.id)
			if e.id == 0 {
				notice = 1 << 62
			}
			c.checkNoticeJustified(sub, e, last)
		case eventMessage:
			if e.id > last {
				c.checkGapReported(sub, e, last, resumed, notice, since)
				last, resumed, notice = e.id, -1, -1
			}
		}
	}
	c.checkFinalGapReported(sub, last)
}

// checkNoticeJustified checks that the gap notice e is plausible. The gap must end above the ID of
// the subscriber's last message, and messages of the key must have been removed or rolled back.
func (c *keyChecker) checkNoticeJustified(sub *subscriber, e event, last int64) {
	// After a restore, a notice can be a precaution, which names the last ID of the key.
	wasRestored := c.restoredSince(last, e.at)
	if e.id > 0 && e.id <= last && !wasRestored {
		c.addFinding(Corrupted, "%v: got a notice on connection %d at %.3f s of a gap up to %d, but has already received %d", sub, e.connNumber, e.at.Seconds(), e.id, last)
	}
	if !c.key.removesMessages && !wasRestored {
		c.addFinding(FalseGap, "%v: got a notice on connection %d at %.3f s of a gap up to %d, but nothing was removed; %s", sub, e.connNumber, e.at.Seconds(), e.id, c.describeContext(sub, e))
	}
}

// checkGapReported checks that the subscriber was told of any messages missing between two
// deliveries. Before the first message after a resume, this requires a gap notice. Otherwise, the
// delivered message must reveal the gap in its field prev, the ID of the previous stored message.
// See docs/reference/protocol.md, "Resume".
func (c *keyChecker) checkGapReported(sub *subscriber, e event, last, resumed, notice int64, since time.Duration) {
	c.report.Checks["gaps between deliveries"]++
	missed := c.lastAckedBetween(last, e.id)
	if missed == 0 {
		if e.prev > last && c.replaced[e.prev] && !c.key.removesMessages {
			c.addFinding(FalseGap, "%v: ID %d after %d has prev %d, which was only replaced; %s", sub, e.id, last, e.prev, c.describeContext(sub, e))
		}
		return
	}
	switch {
	case (notice >= 0 || last == 0) && c.r.ledger.mayBeRolledBack(c.key.pushes[c.observed[missed].number]):
		// After a restore, the store may have no record of the key. The node then cannot name the
		// lost message in prev. Nor can it send a gap notice to a client that resumes from ID 0.
	case e.prev <= last:
		c.addFinding(UnreportedGap, "%v: ID %d on connection %d has prev %d, the last received ID is %d, and %d is missing: %s", sub, e.id, e.connNumber, e.prev, last, missed, c.describePush(c.observed[missed].number))
	case resumed >= 0 && notice < 0 && c.key.pushes[c.observed[missed].number].ackedAt > since:
		// The missed message was acknowledged only after the subscriber resumed, so the resume
		// could not report it. It is enough that prev reveals the gap.
	case resumed >= 0 && notice < 0:
		c.addFinding(UnreportedGap, "%v: resumed on connection %d after %d, got ID %d, but no gap notice for %d: %s; %s", sub, e.connNumber, resumed, e.id, missed, c.describePush(c.observed[missed].number), c.describeContext(sub, e))
	}
}

// checkFinalGapReported checks that a subscriber got a gap notice for the messages missing after
// its last message.
func (c *keyChecker) checkFinalGapReported(sub *subscriber, last int64) {
	missed := c.lastAckedBetween(last, 1<<62)
	if missed == 0 || lastGap(sub.events).covers(missed, c.key.pushes[c.observed[missed].number].ackedAt) {
		return
	}
	c.addFinding(UnreportedGap, "%v: got nothing after ID %d on its last connection %d, but no gap notice for %d: %s; last events: %s",
		sub, last, sub.connNumber, missed, c.describePush(c.observed[missed].number), formatEvents(sub.events[max(0, len(sub.events)-12):]))
}

// lastAckedBetween returns the highest ID of an acknowledged stored message with low < ID < high,
// or 0 if there is no such message.
func (c *keyChecker) lastAckedBetween(low, high int64) int64 {
	i, _ := slices.BinarySearch(c.storedPushIDs, high)
	for i--; i >= 0 && c.storedPushIDs[i] > low; i-- {
		if c.key.pushes[c.observed[c.storedPushIDs[i]].number].acked {
			return c.storedPushIDs[i]
		}
	}
	return 0
}

// describeContext describes the subscriber's events and the faults around the given event.
func (c *keyChecker) describeContext(sub *subscriber, at event) string {
	i := slices.Index(sub.events, at)
	return fmt.Sprintf("nearby events: %s; faults: %q", formatEvents(sub.events[max(0, i-6):min(len(sub.events), i+4)]), c.faultsAround(at.at, at.at))
}

// describeSkip describes the events around the first delivery whose ID is above the given ID.
func (c *keyChecker) describeSkip(sub *subscriber, id int64) string {
	i := slices.IndexFunc(sub.events, func(e event) bool { return e.kind == eventMessage && e.id > id })
	if i < 0 {
		return "no later message arrived"
	}
	return c.describeContext(sub, sub.events[i])
}

// formatEvents formats events, each with its kind, connection, message ID and time.
func formatEvents(events []event) string {
	var b strings.Builder
	for _, e := range events {
		fmt.Fprintf(&b, "%c%d:%d@%.3f ", e.kind, e.connNumber, e.id, e.at.Seconds())
	}
	return b.String()
}
