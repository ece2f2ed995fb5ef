package channel

import (
	"errors"
	"fmt"
	"time"

	"gopush/internal/message"
)

// The IDs of a key always increase. They come from three sources:
//
//   - The clock. Such an ID is above all that the bucket has assigned, and not above the ID limit.
//   - The push. An explicit ID is above the key's newest ID. It may be far behind the clock, or
//     ahead of it.
//   - The key. If its newest ID is ahead of the clock and the bucket, the next ID follows it. While
//     the outcome of an append is unknown, an unstored message also gets the next ID, which must be
//     below the IDs of that append.
//
// IDs from the clock are recorded in bucket.lastID, so that no key gets one twice. IDs ahead of the
// clock are not, because one explicit ID would then move all keys of the bucket ahead. They do not
// raise the ID limit either, because that would move all keys of the node ahead after a restart.
// Neither is needed for a stored message, whose ID the store remembers.
//
// The ID of an unstored message, however, is known only to the clients that received it. It never
// exceeds the limit: if necessary, the limit is raised first. bucket.saveHighWater records the ID
// when the channel is removed.

const (
	maxIDAhead = time.Hour // how far an explicit ID may be ahead of the clock
	// maxExactID is the ID above which a float64, and thus JavaScript, represents only multiples of
	// message.IDStep exactly.
	maxExactID = 1 << 53
)

// newestID returns an upper bound for all IDs of the key that c knows.
func (c *Channel) newestID() int64 { return max(c.highWater, c.lastStored) }

// assign assigns p an ID above newest, the highest ID of its key. It fails with errIDLimit if the
// ID limit must be raised first, and with message.ErrIDTooLow or message.ErrIDAhead if an explicit
// ID is not acceptable. The caller holds the bucket's lock.
func (k *idClock) assign(b *bucket, newest int64, p *pendingPush, now time.Time) error {
	if p.push.IDs != (message.IDRange{}) {
		return p.assignExplicit(newest, now)
	}
	if p.isStored() && k.inCluster && k.isLagging(now) {
		// The ID limit keeps new IDs behind the time. But subscribers on other nodes may have
		// started at an ID that they took from the time (Hub.RecentID), and would skip a lower one.
		// So the message gets the time as its ID, even beyond the limit. That is safe, because the
		// store remembers the ID.
		k.requestRenewal()
		return k.assignAfter(max(newest, b.lastID, message.IDAt(now)), p)
	}
	if newest > b.lastID && newest > k.idAt(now) {
		return k.assignAfter(newest, p)
	}
	id, ok := k.nextID(now, max(newest, b.lastID))
	if !ok {
		return errIDLimit
	}
	p.id, b.lastID = id, id
	return nil
}

// assignUnstored assigns an ID to the unstored push p. If c has no subscribers, the ID does not
// depend on the key's earlier IDs, and the key does not remember it. A later push may then still
// ask for a lower ID. The ID limit also need not be raised for a key that is ahead of the clock.
// The caller holds the bucket's lock.
func (k *idClock) assignUnstored(b *bucket, c *Channel, newest int64, p *pendingPush, now time.Time) error {
	if c.receivers() > 0 {
		p.isForPatternsOnly = false
		if c.state&notClaimed != 0 {
			return errNotClaimed
		}
		return k.assignSubscribed(b, c, newest, p, now)
	}
	if !k.assignWithoutSubscribers(b, p, now) {
		return errIDLimit
	}
	p.isForPatternsOnly = p.id <= newest
	return nil
}

// assignSubscribed assigns an ID to an unstored push whose key has subscribers. If an append to the
// key has an unknown outcome, the new ID is below the IDs of that append. The caller holds the
// bucket's lock.
func (k *idClock) assignSubscribed(b *bucket, c *Channel, newest int64, p *pendingPush, now time.Time) error {
	if unknownID := c.lowestUnknownID(); unknownID > 0 && newest == c.newestID() {
		return k.assignBelow(unknownID, max(newest, k.lowerBound.Load()), p)
	}
	return k.assignClaimed(b, c, newest, p, now)
}

// assignClaimed is like assign, for a key of which this node is the registered owner. It fails with
// errNotClaimed if a change of the epoch is ending that registration.
func (k *idClock) assignClaimed(b *bucket, c *Channel, newest int64, p *pendingPush, now time.Time) error {
	err := k.assign(b, newest, p, now)
	if errors.Is(err, errIDLimit) && k.isChangingEpoch() {
		// table.invalidateClaims is about to set this bit in all channels.
		c.state |= notClaimed
		return errNotClaimed
	}
	return err
}

// assignBelow assigns the unstored push p the ID that follows newest. unknownID is the ID of a
// message whose append has an unknown outcome. If the new ID would not be lower than that,
// assignBelow returns errNoIDBelowUnknown: the message may turn out to be stored, and a subscriber
// that had seen a higher ID would never get it.
func (k *idClock) assignBelow(unknownID, newest int64, p *pendingPush) error {
	if alignID(newest+message.IDStep) >= unknownID {
		return errNoIDBelowUnknown
	}
	return k.assignAfter(newest, p)
}

// hideOvertaken is called when a push has been given the ID that it asked for, id. Earlier unstored
// pushes that wait with the same or a higher ID would now be out of order. They are therefore sent
// only to pattern subscribers. This is safe, because the key had no subscribers when those pushes
// got their IDs.
func hideOvertaken(waiting []*pendingPush, id int64) {
	for _, p := range waiting {
		if p.push.Expire == 0 && p.id >= id {
			p.isForPatternsOnly = true
		}
	}
}

// assignAfter assigns p the ID after newest, which may be ahead of the clock. For an unstored push,
// it fails with errIDLimit if that ID exceeds the node's ID limit.
func (k *idClock) assignAfter(newest int64, p *pendingPush) error {
	id := alignID(newest + message.IDStep)
	if p.push.Expire == 0 && id > k.limit.Load() {
		return errIDLimit
	}
	p.id = id
	return nil
}

// assignExplicit assigns p the lowest ID in its requested range that is above newest.
func (p *pendingPush) assignExplicit(newest int64, now time.Time) error {
	id := max(p.push.IDs.First, newest+1)
	if id > maxExactID {
		id = alignID(id + message.IDStep - 1)
	}
	switch {
	case id > p.push.IDs.Last:
		return fmt.Errorf("%w, which is %s", message.ErrIDTooLow, message.FormatID(newest))
	case id > maxExplicitID(now):
		return fmt.Errorf("%w: %s, more than %v", message.ErrIDAhead, message.FormatID(id), maxIDAhead)
	}
	p.id = id
	return nil
}

// maxExplicitID returns the highest ID that a push may request.
func maxExplicitID(now time.Time) int64 { return message.IDAt(now.Add(maxIDAhead)) }

// requiredLimit returns the lowest ID limit that lets all waiting pushes of the channel get an ID.
// It considers only the IDs that were assigned or requested, not the current time. The caller holds
// the bucket's lock.
func (at location) requiredLimit(now time.Time) int64 {
	need, keyID, limit := at.bucket.lastID, at.channel.newestID(), maxExplicitID(now)
	hasSubscribers := at.channel.receivers() > 0
	for _, p := range at.channel.extra.queue {
		need += message.IDStep
		keyID = max(keyID+message.IDStep, min(p.push.IDs.Last, limit))
		if p.push.Expire == 0 && hasSubscribers {
			need = max(need, keyID)
		}
	}
	return need
}

// assignWithoutSubscribers assigns an ID to an unstored message whose key has no subscribers, and
// reports whether it succeeded. If no ID is left below the ID limit, the message reuses the
// bucket's last ID. That is acceptable only if no pattern subscriber receives the message, so the
// result is false otherwise. The caller holds the bucket's lock.
func (k *idClock) assignWithoutSubscribers(b *bucket, p *pendingPush, now time.Time) bool {
	id, ok := k.nextID(now, b.lastID)
	if ok {
		b.lastID = id
	}
	p.id = b.lastID
	return ok || !k.patterns.matches(p.push.Key)
}
