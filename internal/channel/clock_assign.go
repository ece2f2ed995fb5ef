package channel

import (
	"errors"
	"fmt"
	"time"

	"gopush/internal/message"
)

// The message IDs of a key always increase. A new ID comes from one of three sources:
//   - The clock. An ID from the clock is above all such IDs that the key's bucket has assigned, and
//     does not exceed the ID limit (the highest ID that the node may assign).
//   - The push, which can ask for an explicit ID. That ID must be above the key's newest ID. It may
//     be far behind the clock, or ahead of it.
//   - The key's newest ID. If that ID is ahead of both the clock and bucket.lastID, the new ID is
//     the next one after it. An unstored message also gets the next ID while the outcome of an
//     append is unknown, because its ID must be below the IDs of that append.
//
// IDs from the clock are recorded in bucket.lastID, so that no key gets the same ID twice. IDs
// ahead of the clock are not recorded there, because one explicit ID would then move the IDs of all
// keys in the bucket ahead. They do not raise the ID limit either, because that would move the IDs
// of all keys of the node ahead after a restart. For a stored message this is safe, because the
// store remembers its ID.
//
// The ID of an unstored message, however, is known only to the clients that received it. That ID
// never exceeds the ID limit: if necessary, the limit is raised first. bucket.saveHighWater records
// the ID when the channel is removed.

const (
	maxIDAhead = time.Hour // how far an explicit ID may be ahead of the clock
	// A float64, and thus JavaScript, represents every message ID up to maxExactID exactly. A
	// higher ID must be a multiple of message.IDStep to be exact.
	maxExactID = 1 << 53
)

// newestID returns an upper bound for all message IDs that c has emitted or knows to be stored.
func (c *Channel) newestID() int64 { return max(c.highWater, c.lastStored) }

// assign gives the push p a message ID. The ID is above the argument "newest", which is the highest
// ID of the key so far. assign fails with errIDLimit if the ID limit must be raised first, and with
// message.ErrIDTooLow or message.ErrIDAhead if an explicit ID is not acceptable. The caller holds
// the bucket's lock.
func (k *idClock) assign(b *bucket, newest int64, p *pendingPush, now time.Time) error {
	if p.push.IDs != (message.IDRange{}) {
		return p.assignExplicit(newest, now)
	}
	if p.isStored() && k.inCluster && k.isLagging(now) {
		// The ID limit (the highest ID that the node may assign) was not raised in time, so a
		// normal ID would lie in the past. Subscribers on other nodes could then skip the message,
		// because they may have started at an ID taken from the current time (Hub.RecentID). So
		// this message gets its ID from the current time, even if that exceeds the limit. This is
		// safe for a stored message: the store remembers its ID, so the ID is not assigned again
		// after a restart.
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

// assignUnstored assigns an ID to the unstored push p. The caller holds the bucket's lock.
//
// If c has no subscribers, the ID comes from the clock, even if the key already has higher IDs, and
// the channel does not remember the ID. This has two advantages. A later push may still ask for an
// explicit ID below this one. And for a key whose IDs are ahead of the clock, the node need not
// raise its ID limit (the highest ID that it may assign).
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

// assignClaimed is like assign, but is used when this node is the registered owner of the key. A
// new epoch ends that registration (see epoch.go). If no ID is available because the node is
// changing epochs, assignClaimed fails with errNotClaimed.
func (k *idClock) assignClaimed(b *bucket, c *Channel, newest int64, p *pendingPush, now time.Time) error {
	err := k.assign(b, newest, p, now)
	if errors.Is(err, errIDLimit) && k.isChangingEpoch() {
		// The node is changing epochs, which ends its registration as the owner of every key.
		// table.invalidateClaims is about to mark all channels as notClaimed, so it does no harm to
		// mark this channel now.
		c.state |= notClaimed
		return errNotClaimed
	}
	return err
}

// assignBelow gives the unstored push p the next ID after the argument "newest". unknownID is the
// ID of a message whose append has an unknown outcome. The new ID must be lower than unknownID, or
// assignBelow returns errNoIDBelowUnknown. The reason is that the message may turn out to be
// stored, and a subscriber that had already seen a higher ID would never get it.
func (k *idClock) assignBelow(unknownID, newest int64, p *pendingPush) error {
	if alignID(newest+message.IDStep) >= unknownID {
		return errNoIDBelowUnknown
	}
	return k.assignAfter(newest, p)
}

// hideOvertaken keeps a key's messages in ID order after a push has been given an explicit ID, the
// argument "id". The argument "waiting" holds the key's earlier pushes that have not been emitted
// yet.
//
// An unstored push among them can have the same or a higher ID if the key had no subscribers when
// that push got its ID. Emitting it first would break the order, so it is marked to be sent only to
// pattern subscribers. The key's own subscribers are not owed that message, because they subscribed
// after it got its ID.
func hideOvertaken(waiting []*pendingPush, id int64) {
	for _, p := range waiting {
		if p.push.Expire == 0 && p.id >= id {
			p.isForPatternsOnly = true
		}
	}
}

// assignAfter gives p the next ID after the argument "newest", even if that ID is ahead of the
// clock. For an unstored push, it fails with errIDLimit if the ID exceeds the node's ID limit.
func (k *idClock) assignAfter(newest int64, p *pendingPush) error {
	id := alignID(newest + message.IDStep)
	if p.push.Expire == 0 && id > k.limit.Load() {
		return errIDLimit
	}
	p.id = id
	return nil
}

// assignExplicit gives p the lowest ID in its requested range that is above the argument "newest",
// the key's highest ID so far.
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

// requiredLimit returns the lowest ID limit (the highest ID that the node may assign) that lets all
// waiting pushes of the channel get an ID. The result is based on the IDs that were already
// assigned and those that the pushes ask for. The caller must check separately that the limit also
// covers the current time, and holds the bucket's lock.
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
// reports whether it succeeded. The caller holds the bucket's lock.
//
// If no ID is left below the ID limit, the message reuses the bucket's last ID, which is harmless
// if nobody receives the message. But if a pattern subscriber would receive the reused ID, the
// result is false.
func (k *idClock) assignWithoutSubscribers(b *bucket, p *pendingPush, now time.Time) bool {
	id, ok := k.nextID(now, b.lastID)
	if ok {
		b.lastID = id
	}
	p.id = b.lastID
	return ok || !k.patterns.matches(p.push.Key)
}
