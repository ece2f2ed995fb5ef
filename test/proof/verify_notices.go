package proof

import (
	"cmp"
	"slices"
	"time"
)

// newPagePrecaution is the time after a loss of data in which a new Pusher page may get a gap
// notice; see docs/migrate/pusher.md.
const newPagePrecaution = 10 * time.Second

// checkNoticeCoverage checks a client that can learn of a gap only from a gap notice. The client
// must receive each stored message, or a notice that covers the message. An app reacts to a notice
// by loading its whole state again. A notice therefore covers a missed message only if both of
// these hold:
//
//   - The notice arrives after the push of the message began, so that the loaded state includes the
//     message.
//   - The notice arrives before any later message. Otherwise the app would continue with an
//     incomplete state.
//
// Only gaps that are followed by a delivered message are examined. That is sufficient, because
// run.probe delivers a last message to every client, or reports the client as not receiving.
func (c *keyChecker) checkNoticeCoverage(sub *subscriber) {
	var (
		position    int64         // The client has dealt with all messages up to this ID.
		hasPosition bool          // The client has received a message or loaded a state.
		isNewPage   bool          // The client is a page that has not received a message yet.
		subscribed  time.Duration // The time of the first subscription.
		notified    time.Duration // The time of the last notice.
	)
	for _, e := range sub.events {
		switch e.kind {
		case eventOpened:
			subscribed = cmp.Or(subscribed, e.at)
		case eventNewPage:
			hasPosition, subscribed, isNewPage = false, 0, true
		case eventStateLoaded:
			position, hasPosition = e.id, true
		case eventGap:
			if !isNewPage || !c.r.ledger.restoredBetween(e.at-newPagePrecaution, e.at) {
				c.checkNoticeJustified(sub, e, position)
			}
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
			position, hasPosition, isNewPage = max(position, e.id), true, false
		}
	}
}

// uncoveredIDs returns the IDs of the stored messages whose push began after the given time. It
// considers only IDs with low < ID < high.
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
