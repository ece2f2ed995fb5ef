package proof

import (
	"cmp"
	"slices"
	"time"
)

// checkNoticeCoverage checks a client that can learn of a gap only from a gap notice. The client
// must receive each stored message, or a notice that covers it. A notice covers a missed message if
// it arrives
//
//   - after the push of the message began, because the app then loads a state that includes it, and
//   - before any later message, because the app would otherwise go on with an incomplete state.
//
// Only the gaps in front of a delivered message are examined. The probe at the end of a run
// delivers a last message to every client, or reports the client as not receiving.
func (c *keyChecker) checkNoticeCoverage(sub *subscriber) {
	var (
		position    int64         // The client has dealt with all messages up to this ID.
		hasPosition bool          // The client has received a message or loaded a state.
		subscribed  time.Duration // The time of the first subscription.
		notified    time.Duration // The time of the last notice.
	)
	for _, e := range sub.events {
		switch e.kind {
		case eventOpened:
			subscribed = cmp.Or(subscribed, e.at)
		case eventStateLoaded:
			position, hasPosition = e.id, true
		case eventGap:
			c.checkNoticeJustified(sub, e, position)
			notified = e.at
		case eventMessage:
			c.report.Checks["deliveries against gap notices"]++
			covered := notified
			if !hasPosition {
				covered = max(notified, subscribed) // A new subscriber gets only new messages.
			}
			if missed := c.uncoveredIDs(position, e.id, covered); len(missed) > 0 {
				c.addFinding(UnreportedGap, "%v: got ID %d after %d; no notice covers %d stored messages between them, of which the first is %s; %s",
					sub, e.id, position, len(missed), c.describePush(c.observed[missed[0]].number), c.describeContext(sub, e))
			}
			position, hasPosition = max(position, e.id), true
		}
	}
}

// uncoveredIDs returns the IDs between low and high of the stored messages whose push began after
// the given time.
func (c *keyChecker) uncoveredIDs(low, high int64, after time.Duration) (ids []int64) {
	i, _ := slices.BinarySearch(c.storedPushIDs, low+1)
	for ; i < len(c.storedPushIDs) && c.storedPushIDs[i] < high; i++ {
		id := c.storedPushIDs[i]
		if p := c.key.pushes[c.observed[id].number]; (p.acked || c.storedIDs[id]) && p.startedAt > after {
			ids = append(ids, id)
		}
	}
	return ids
}
