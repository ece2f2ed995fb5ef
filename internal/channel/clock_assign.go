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
//     an append is in doubt, an unstored message also gets the next ID, which must be below those
//     in doubt. The IDs of unstored messages never exceed the limit.
//
// IDs from the clock are recorded in bucket.lastID, so that no key gets one twice. IDs ahead of the
// clock are not, because one explicit ID would then move all keys of the bucket ahead. They do not
// raise the limit either, because that would move all keys of the node ahead after a restart.
// Neither is needed for a stored message, whose ID the store remembers. But the ID of an unstored
// message is known only to the clients that received it. If it is ahead of the clock, the limit is
// raised above it first, and bucket.forget records it.

const (
	maxIDAhead = time.Hour // how far an explicit ID may be ahead of the clock
	// above this ID, a float64 represents only multiples of message.MidStep exactly
	maxExactID = 1 << 53
)

// newestID returns an upper bound for all IDs of the key that c knows.
func (c *Channel) newestID() int64 { return max(c.highWater, c.lastStored) }

// assign assigns p an ID above newest, the highest ID of its key. It fails with errIDLimit if the
// ID limit must be raised first, and with message.ErrMid or message.ErrMidAhead if an explicit ID
// is not acceptable. The bucket is locked.
func (k *idClock) assign(b *bucket, newest int64, p *pendingPush, now time.Time) error {
	if p.push.Mids != (message.Span{}) {
		return p.assignExplicit(newest, now)
	}
	if p.isStored() && k.inCluster && k.isLagging(now) {
		// Subscribers on other nodes may have started at a position that they took from the clock
		// (Moment), and would skip a lower ID. The message therefore follows the clock past the
		// limit, like a message of a key that is ahead. The store remembers its ID.
		k.requestRenewal()
		return k.assignAfter(max(newest, b.lastID, message.MidAt(now)), p)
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

// assignUnstored assigns an ID to the unstored push p. If c has no subscribers, the ID comes from
// assignWithoutSubscribers and ignores the key's own IDs. The message then does not block a later
// push with an explicit ID, and needs no ID limit ahead of the clock. The bucket is locked.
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
// key has an unknown outcome, the new ID is below the IDs of that append. The bucket is locked.
func (k *idClock) assignSubscribed(b *bucket, c *Channel, newest int64, p *pendingPush, now time.Time) error {
	if unknownID := c.lowestUnknownID(); unknownID > 0 && newest == c.newestID() {
		return k.assignBelow(unknownID, max(newest, k.floor.Load()), p)
	}
	return k.assignClaimed(b, c, newest, p, now)
}

// assignClaimed is like mint for a claimed key. It fails with errNotClaimed if the node is changing
// epochs.
func (k *idClock) assignClaimed(b *bucket, c *Channel, newest int64, p *pendingPush, now time.Time) error {
	err := k.assign(b, newest, p, now)
	if errors.Is(err, errIDLimit) && k.isChangingEpoch() {
		c.state |= notClaimed // Hub.invalidateClaims is about to set this bit in all channels.
		return errNotClaimed
	}
	return err
}

// assignBelow assigns the unstored push p the ID that follows newest. The argument doubt is the ID
// of a message whose append has an unknown outcome. If the new ID would not be lower than that,
// assignBelow returns errNoIDBelowUnknown: the message may turn out to be stored, and a subscriber
// that had seen a higher ID would never get it.
func (k *idClock) assignBelow(unknownID, newest int64, p *pendingPush) error {
	if alignID(newest+message.MidStep) >= unknownID {
		return errNoIDBelowUnknown
	}
	return k.assignAfter(newest, p)
}

// hideOvertaken is called when a later push has got the explicit ID mid. Waiting unstored pushes
// with the same or a higher ID would now be out of order, so overtake hides them from the key's
// subscribers. This is safe, because the key had no subscribers when those pushes got their IDs.
func hideOvertaken(waiting []*pendingPush, id int64) {
	for _, p := range waiting {
		if p.push.Expire == 0 && p.id >= id {
			p.isForPatternsOnly = true
		}
	}
}

// assignAfter assigns p the ID after newest, which may be ahead of the clock. For an unstored push,
// it fails with errIDLimit if that ID exceeds the limit.
func (k *idClock) assignAfter(newest int64, p *pendingPush) error {
	id := alignID(newest + message.MidStep)
	if p.push.Expire == 0 && id > k.limit.Load() {
		return errIDLimit
	}
	p.id = id
	return nil
}

// assignExplicit assigns p the lowest ID in its requested range that is above newest.
func (p *pendingPush) assignExplicit(newest int64, now time.Time) error {
	id := max(p.push.Mids.First, newest+1)
	if id > maxExactID {
		id = alignID(id + message.MidStep - 1)
	}
	switch {
	case id > p.push.Mids.Last:
		return fmt.Errorf("%w, which is %s", message.ErrMid, message.FormatID(newest))
	case id > maxExplicitID(now):
		return fmt.Errorf("%w: %s, more than %v", message.ErrMidAhead, message.FormatID(id), maxIDAhead)
	}
	p.id = id
	return nil
}

// maxExplicitID returns the highest ID that a push may request.
func maxExplicitID(now time.Time) int64 { return message.MidAt(now.Add(maxIDAhead)) }

// requiredLimit returns the ID limit that the channel's waiting pushes need, disregarding the
// clock. The bucket is locked.
func (at location) requiredLimit(now time.Time) int64 {
	need, keyID, limit := at.bucket.lastID, at.channel.newestID(), maxExplicitID(now)
	hasSubscribers := at.channel.receivers() > 0
	for _, p := range at.channel.extra.queue {
		need += message.MidStep
		keyID = max(keyID+message.MidStep, min(p.push.Mids.Last, limit))
		if p.push.Expire == 0 && hasSubscribers {
			need = max(need, keyID)
		}
	}
	return need
}

// assignWithoutSubscribers assigns an ID to an unstored message whose key has no subscribers, and
// reports whether it succeeded. At the ID limit, it fails only if a pattern matches the key.
// Otherwise nobody sees the message, so the bucket's last ID can be reused. The bucket is locked.
func (k *idClock) assignWithoutSubscribers(b *bucket, p *pendingPush, now time.Time) bool {
	id, ok := k.nextID(now, b.lastID)
	if ok {
		b.lastID = id
	}
	p.id = b.lastID
	return ok || !k.patterns.matches(p.push.Key)
}
