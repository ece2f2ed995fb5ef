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
// IDs from the clock are recorded in bucket.last, so that no key gets one twice. IDs ahead of the
// clock are not, because one explicit ID would then move all keys of the bucket ahead. They do not
// raise the limit either, because that would move all keys of the node ahead after a restart.
// Neither is needed for a stored message, whose ID the store remembers. But the ID of an unstored
// message is known only to the clients that received it. If it is ahead of the clock, the limit is
// raised above it first, and bucket.forget records it.

const (
	maxAhead = time.Hour // how far an explicit ID may be ahead of the clock
	// above this ID, a float64 represents only multiples of message.MidStep exactly
	exactMids = 1 << 53
)

// newest returns an upper bound for all IDs of the key that c knows.
func (c *Channel) newest() int64 { return max(c.released, c.stored) }

// mint assigns p an ID above newest, the highest ID of its key. It fails with errLimit if the ID
// limit must be raised first, and with message.ErrMid or message.ErrMidAhead if an explicit ID is
// not acceptable. The bucket is locked.
func (k *clock) mint(b *bucket, newest int64, p *pending, now time.Time) error {
	if p.push.Mids != (message.Span{}) {
		return p.mintExplicit(newest, now)
	}
	if p.stored() && k.inCluster && k.lags(now) {
		// Subscribers on other nodes may have started at a position that they took from the clock
		// (Moment), and would skip a lower ID. The message therefore follows the clock past the
		// limit, like a message of a key that is ahead. The store remembers its ID.
		k.requestRenewal()
		return k.mintAhead(max(newest, b.last, message.MidAt(now)), p)
	}
	if newest > b.last && newest > k.time(now) {
		return k.mintAhead(newest, p)
	}
	mid, ok := k.next(now, max(newest, b.last))
	if !ok {
		return errLimit
	}
	p.mid, b.last = mid, mid
	return nil
}

// mintLive assigns an ID to the unstored push p. If c has no subscribers, the ID comes from
// mintUnseen and ignores the key's own IDs. The message then does not block a later push with an
// explicit ID, and needs no ID limit ahead of the clock. The bucket is locked.
func (k *clock) mintLive(b *bucket, c *Channel, newest int64, p *pending, now time.Time) error {
	if c.subscribers() > 0 {
		p.unseen = false
		if c.state&unowned != 0 {
			return errUnowned
		}
		return k.mintHeard(b, c, newest, p, now)
	}
	if !k.mintUnseen(b, p, now) {
		return errLimit
	}
	p.unseen = p.mid <= newest
	return nil
}

// mintHeard assigns an ID to an unstored push whose key has subscribers. If an append to the key
// has an unknown outcome, the new ID is below the IDs of that append. The bucket is locked.
func (k *clock) mintHeard(b *bucket, c *Channel, newest int64, p *pending, now time.Time) error {
	if doubt := c.doubt(); doubt > 0 && newest == c.newest() {
		return k.mintBelow(doubt, max(newest, k.floor.Load()), p)
	}
	return k.mintOwned(b, c, newest, p, now)
}

// mintOwned is like mint for a claimed key. It fails with errUnowned if the node is changing
// epochs.
func (k *clock) mintOwned(b *bucket, c *Channel, newest int64, p *pending, now time.Time) error {
	err := k.mint(b, newest, p, now)
	if errors.Is(err, errLimit) && k.entering() {
		c.state |= unowned // Hub.disown is about to set this bit in all channels.
		return errUnowned
	}
	return err
}

// mintBelow assigns the unstored push p the ID that follows newest. The argument doubt is the ID of
// a message whose append has an unknown outcome. If the new ID would not be lower than that,
// mintBelow returns errDoubt: the message may turn out to be stored, and a subscriber that had seen
// a higher ID would never get it.
func (k *clock) mintBelow(doubt, newest int64, p *pending) error {
	if align(newest+message.MidStep) >= doubt {
		return errDoubt
	}
	return k.mintAhead(newest, p)
}

// overtake is called when a later push has got the explicit ID mid. Waiting unstored pushes with
// the same or a higher ID would now be out of order, so overtake hides them from the key's
// subscribers. This is safe, because the key had no subscribers when those pushes got their IDs.
func overtake(waiting []*pending, mid int64) {
	for _, p := range waiting {
		if p.push.Expire == 0 && p.mid >= mid {
			p.unseen = true
		}
	}
}

// mintAhead assigns p the ID after newest, which may be ahead of the clock. For an unstored push,
// it fails with errLimit if that ID exceeds the limit.
func (k *clock) mintAhead(newest int64, p *pending) error {
	mid := align(newest + message.MidStep)
	if p.push.Expire == 0 && mid > k.limit.Load() {
		return errLimit
	}
	p.mid = mid
	return nil
}

// mintExplicit assigns p the lowest ID in its requested range that is above newest.
func (p *pending) mintExplicit(newest int64, now time.Time) error {
	mid := max(p.push.Mids.First, newest+1)
	if mid > exactMids {
		mid = align(mid + message.MidStep - 1)
	}
	switch {
	case mid > p.push.Mids.Last:
		return fmt.Errorf("%w, which is %s", message.ErrMid, message.FormatID(newest))
	case mid > mostAhead(now):
		return fmt.Errorf("%w: %s, more than %v", message.ErrMidAhead, message.FormatID(mid), maxAhead)
	}
	p.mid = mid
	return nil
}

// mostAhead returns the highest ID that a push may request.
func mostAhead(now time.Time) int64 { return message.MidAt(now.Add(maxAhead)) }

// mostMid returns the ID limit that the channel's waiting pushes need, disregarding the clock. The
// bucket is locked.
func (at place) mostMid(now time.Time) int64 {
	need, own, most := at.bucket.last, at.channel.newest(), mostAhead(now)
	heard := at.channel.subscribers() > 0
	for _, p := range at.channel.extra.queue {
		need += message.MidStep
		own = max(own+message.MidStep, min(p.push.Mids.Last, most))
		if p.push.Expire == 0 && heard {
			need = max(need, own)
		}
	}
	return need
}

// mintUnseen assigns an ID to an unstored message whose key has no subscribers, and reports whether
// it succeeded. At the ID limit, it fails only if a pattern matches the key. Otherwise nobody sees
// the message, so the bucket's last ID can be reused. The bucket is locked.
func (k *clock) mintUnseen(b *bucket, p *pending, now time.Time) bool {
	mid, ok := k.next(now, b.last)
	if ok {
		b.last = mid
	}
	p.mid = b.last
	return ok || !k.patterns.matches(p.push.Key)
}
