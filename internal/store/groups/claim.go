package groups

import (
	"context"

	"gopush/internal/message"
)

// autoClaimScanFactor is how many pending entries AutoClaim examines for each one that it may
// claim.
const autoClaimScanFactor = 10

// claimer is the state of one call of ClaimPending or AutoClaim.
type claimer struct {
	message.PendingClaim
	group *Group

	claimed []message.Message
	dropped []int64 // IDs of the entries that were removed because their messages no longer exist
	bytes   int     // payload size of claimed
	isFull  bool    // the last message was not claimed because it would have exceeded MaxBytes
}

// ClaimPending implements store.Groups.
func (r Rules) ClaimPending(ctx context.Context, claim message.PendingClaim, ids []int64) ([]message.Message, error) {
	return r.run(ctx, claim.Key, claim.Group, func(g *Group) ([]message.Message, error) {
		if err := g.checkConsumerLimit(claim.Consumer); err != nil {
			return nil, err
		}
		g.Position.Last = max(g.Position.Last, claim.Last)
		c := claimer{PendingClaim: claim, group: g}
		for i := 0; i < len(ids) && !c.isFull; i++ {
			if err := c.claimEntry(ids[i]); err != nil {
				return nil, err
			}
		}
		return c.claimed, g.recordDelivery(c.Consumer, len(c.claimed))
	})
}

// AutoClaim implements store.Groups.
func (r Rules) AutoClaim(ctx context.Context, claim message.PendingClaim, from int64, count int) (claimed []message.Message, gone []int64, next int64, err error) {
	claim.Count, claim.Force = -1, false
	var c claimer
	next, err = r.run(ctx, claim.Key, claim.Group, func(g *Group) (int64, error) {
		if err := g.checkConsumerLimit(claim.Consumer); err != nil {
			return 0, err
		}
		c = claimer{PendingClaim: claim, group: g}
		next, err := c.claimFrom(from, count)
		if err != nil {
			return 0, err
		}
		return next, g.recordDelivery(c.Consumer, len(c.claimed))
	})
	if err != nil {
		return nil, nil, 0, err
	}
	return c.claimed, c.dropped, next, nil
}

// claimFrom claims or drops up to count pending entries with ID >= from. It returns the ID of the
// first entry that it has not handled, or 0 if there is none.
func (c *claimer) claimFrom(from int64, count int) (next int64, err error) {
	var ids []int64 // collected first, because the entries must not change during a scan
	for p, err := range c.group.Tx.ScanPending(from) {
		if err != nil {
			return 0, err
		}
		if len(ids) >= autoClaimScanFactor*count {
			next = p.ID
			break
		}
		ids = append(ids, p.ID)
	}
	for _, id := range ids {
		if len(c.claimed)+len(c.dropped) >= count {
			return id, nil
		}
		if err := c.claimEntry(id); err != nil || c.isFull {
			return id, err
		}
	}
	return next, nil
}

// claimEntry transfers the pending entry id to c.Consumer, if it meets the conditions of the claim.
// If the message no longer exists, claimEntry drops the entry instead.
func (c *claimer) claimEntry(id int64) error {
	tx := c.group.Tx
	m, err := tx.Message(id)
	if err != nil {
		return err
	}
	if m == nil {
		n, err := tx.DropPending(id)
		if n > 0 {
			c.dropped = append(c.dropped, id)
		}
		return err
	}
	p, found, err := tx.Pending(id)
	if err != nil || found && !c.group.isIdle(&p, c.MinIdle) || !found && !c.Force {
		return err
	}
	if !found {
		p = message.Pending{ID: id, Count: 1}
	}
	if c.JustID {
		m = &message.Message{Key: c.Key, ID: id}
	}
	c.isFull = c.MaxBytes > 0 && c.bytes > 0 && c.bytes+m.Size() > c.MaxBytes
	if c.isFull {
		return nil
	}
	c.claimed, c.bytes = append(c.claimed, *m), c.bytes+m.Size()
	return tx.PutPending(c.reassign(p))
}

// reassign returns p as updated by the claim.
func (c *claimer) reassign(p message.Pending) message.Pending {
	p.Consumer, p.Delivered = c.Consumer, c.Delivered
	if p.Delivered.IsZero() {
		p.Delivered = c.group.Now
	}
	switch {
	case c.Count >= 0:
		p.Count = c.Count
	case !c.JustID:
		p.Count++
	}
	return p
}
