package channel

import (
	"time"

	"gopush/internal/message"
)

// The ID of an unstored message is known only to the clients that received it. Two rules keep that
// ID from being used again: it never exceeds the ID limit, and bucket.saveHighWater records it when
// the channel is removed. The caller of each function in this file holds the bucket's lock.
//
// The ID depends on whether the key has receivers, which are its subscribers and the other nodes
// that get its messages:
//
//	The key has                              The message gets        See
//	no receivers                             the bucket's next ID    assignWithoutSubscribers
//	receivers                                the key's next ID       assignClaimed
//	receivers, and an append whose outcome   an ID below that        assignBelow
//	is unknown                               of the append
//
// In the first case, the ID may be out of order for the key. The message is then marked with
// isForPatternsOnly: it goes only to the subscribers of patterns, which never resume from an ID.

// assignUnstored assigns an ID to p, whose message is unstored. "newest" is the key's highest ID.
//
// If the key has no receivers, the ID comes from the clock and does not count for the key. So a
// later push may still choose a lower ID, and a key that is ahead of the clock needs no higher
// limit.
func (k *idClock) assignUnstored(b *bucket, c *Channel, newest int64, p *pendingPush, now time.Time) error {
	if c.receivers() > 0 {
		p.isForPatternsOnly = false // An earlier attempt without receivers may have set it.
		if c.state.has(notClaimed) {
			return errNotClaimed
		}
		return k.assignSubscribed(b, c, newest, p, now)
	}

	if err := k.assignWithoutSubscribers(b, p, now); err != nil {
		return err
	}
	// A client may subscribe before p is emitted, and must not get it out of order.
	p.isForPatternsOnly = p.id <= newest
	return nil
}

// assignWithoutSubscribers assigns an ID to p, whose key has no receivers.
func (k *idClock) assignWithoutSubscribers(b *bucket, p *pendingPush, now time.Time) error {
	id, isWithinLimit := k.nextID(now, b.lastID)
	if isWithinLimit {
		p.id, b.lastID = id, id
		return nil
	}

	// No new ID is left. Reusing the last one is harmless, unless a pattern receives the message.
	if k.patterns.matches(p.push.Key) {
		return errIDLimit
	}
	p.id = b.lastID
	return nil
}

// assignSubscribed assigns an ID to p, whose key has receivers.
//
// Suppose that the append of message 40 has an unknown outcome. If that message turns out to be
// stored, the subscribers must still get it, and they get messages only in ID order. So p gets an
// ID below 40.
func (k *idClock) assignSubscribed(b *bucket, c *Channel, newest int64, p *pendingPush, now time.Time) error {
	// If an earlier push of the same batch has got an ID, p must follow that push instead.
	isFirstOfBatch := newest == c.newestID()
	unknownID := c.lowestUnknownID()
	if unknownID > 0 && isFirstOfBatch {
		// Such an ID ignores the clock. It must still be above the IDs of earlier processes, and
		// above those from which a resuming client gets a gap notice.
		floor := max(newest, k.lowerBound.Load(), k.storeCreated)
		return k.assignBelow(unknownID, floor, p)
	}
	return k.assignClaimed(b, c, newest, p, now)
}

// assignBelow gives p the next ID after floor. It returns errNoIDBelowUnknown if that ID is not
// below unknownID.
func (k *idClock) assignBelow(unknownID, floor int64, p *pendingPush) error {
	if alignID(floor+message.IDStep) >= unknownID {
		return errNoIDBelowUnknown
	}
	return k.assignAfter(floor, p)
}

// hideOutOfOrder is called when a push has chosen the given ID. "waiting" holds the key's earlier
// pushes that are not emitted yet.
//
// Suppose that an unstored push got the ID 40 while the key had no subscribers, and that the next
// push chose 24. A client that has subscribed since then could not get 24 after 40. So 40 goes only
// to pattern subscribers. The client loses nothing, because 40 was pushed before it subscribed.
func hideOutOfOrder(waiting []*pendingPush, id int64) {
	for _, p := range waiting {
		if p.id >= id {
			p.isForPatternsOnly = true
		}
	}
}
