package proof

import (
	"cmp"
	"slices"
	"time"
)

// notices checks a client that can learn of a gap only from a gap notice. The client must receive
// each stored message, or a notice that covers it. A notice covers a missed message if it arrives
//
//   - after the push of the message began, because the app then loads a state that includes it, and
//   - before any later message, because the app would otherwise go on with an incomplete state.
//
// Only the gaps in front of a delivered message are examined. The probe at the end of a run
// delivers a last message to every client, or reports the client as deaf.
func (c *check) notices(d *device) {
	var (
		position    int64         // The client has dealt with all messages up to this ID.
		hasPosition bool          // The client has received a message or loaded a state.
		subscribed  time.Duration // The time of the first subscription.
		notified    time.Duration // The time of the last notice.
	)
	for _, e := range d.events {
		switch e.what {
		case opened:
			subscribed = cmp.Or(subscribed, e.at)
		case loaded:
			position, hasPosition = e.mid, true
		case gap:
			c.toldRight(d, e, position)
			notified = e.at
		case got:
			c.report.Checks["deliveries with gap notices"]++
			covered := notified
			if !hasPosition {
				covered = max(notified, subscribed) // A new subscriber gets only new messages.
			}
			if missed := c.uncovered(position, e.mid, covered); len(missed) > 0 {
				c.find(SilentGap, "%v: got mid %d after %d; no notice covers %d stored messages between them, of which the first is %s; %s",
					d, e.mid, position, len(missed), c.name(c.seen[missed[0]].number), c.story(d, e))
			}
			position, hasPosition = max(position, e.mid), true
		}
	}
}

// uncovered returns the IDs between low and high of the stored messages whose push began after the
// given time.
func (c *check) uncovered(low, high int64, after time.Duration) (mids []int64) {
	i, _ := slices.BinarySearch(c.kept, low+1)
	for ; i < len(c.kept) && c.kept[i] < high; i++ {
		mid := c.kept[i]
		if p := c.key.pushes[c.seen[mid].number]; (p.acked || c.stored[mid]) && p.begun > after {
			mids = append(mids, mid)
		}
	}
	return mids
}
