package pebble

import (
	"cmp"
	"context"
	"time"

	"gopush/internal/message"
)

// candidate is a pending message that looked claimable when it was read. The commit checks it
// again.
type candidate struct {
	id      int64
	message *message.Message // nil if the message has expired or was deleted
}

// ClaimPending implements store.Groups.
func (s *groupStore) ClaimPending(ctx context.Context, claim message.PendingClaim, ids []int64) ([]message.Message, error) {
	var all []candidate
	err := s.readGroup(ctx, claim.Key, claim.Group, func(in *instance, g *group) (err error) {
		all, err = in.findCandidates(ctx, g, &claim, ids, s.cfg.Now())
		return err
	})
	if err != nil {
		return nil, err
	}
	found, err := s.claimAll(ctx, &claim, all)
	return found.claimed, err
}

// claimResult is the result of a claim: the claimed messages, and the IDs of pending messages that
// no longer exist.
type claimResult struct {
	claimed []message.Message
	dropped []int64
}

// claimAll claims, in one commit, the candidates that are still claimable.
func (s *groupStore) claimAll(ctx context.Context, claim *message.PendingClaim, all []candidate) (claimResult, error) {
	return s.doGroupWithResult(ctx, claim.Key, claim.Group, &op{entries: len(all), noSync: true}, func(c *commit, g *group) (found claimResult, err error) {
		if err := s.checkConsumerLimit(c, g, claim.Consumer); err != nil {
			return found, err
		}
		if claim.Last > g.last {
			g.last, g.changed = claim.Last, true
		}
		if found.claimed, found.dropped, err = c.claim(g, claim, all); err != nil {
			return found, err
		}
		return found, s.recordDelivery(c, g, claim.Consumer, len(found.claimed))
	})
}

// findCandidates returns those of the messages with the given IDs that can be claimed, up to a
// total size of claim.MaxBytes.
func (in *instance) findCandidates(ctx context.Context, g *group, claim *message.PendingClaim, ids []int64, now time.Time) ([]candidate, error) {
	if err := in.prefetch(g.consumerKey(claim.Consumer)); err != nil {
		return nil, err
	}
	found := candidateCollector{in: in, g: g, claim: claim, now: now}
	taken := map[int64]bool{}
	for _, id := range ids {
		value, err := get(in.db, g.pendingKey(id))
		if err != nil {
			return nil, unavailable(err)
		}
		if value == nil && !claim.Force {
			continue
		}
		var p pendingEntry
		if value != nil {
			if _, err := p.decode(value); err != nil {
				return nil, unavailable(err)
			}
		}
		// If an ID is listed twice, its first claim has already reset the idle time.
		if taken[id] {
			p.delivered = cmp.Or(claim.Delivered, now).UnixMilli()
		}
		before := len(found.list)
		if fits, err := found.add(ctx, id, &p); !fits || err != nil {
			return found.list, err
		}
		taken[id] = taken[id] || len(found.list) > before
	}
	return found.list, nil
}

// candidateCollector collects the candidates of one claim.
type candidateCollector struct {
	in    *instance
	g     *group
	claim *message.PendingClaim
	now   time.Time

	list  []candidate
	bytes int
}

// add adds the message with the given ID and the pending entry p to the candidates, if it has been
// idle long enough or no longer exists. It returns false if the message would exceed the byte limit
// of the claim.
func (f *candidateCollector) add(ctx context.Context, id int64, p *pendingEntry) (fits bool, err error) {
	m, err := f.in.message(ctx, f.g.key, id, f.now.UnixMilli())
	if err != nil {
		return false, unavailable(err)
	}
	if m != nil {
		if !p.isIdle(f.now, f.claim.MinIdle) {
			return true, nil
		}
		if f.claim.JustID {
			m = &message.Message{Key: f.g.key, ID: id}
		}
		if f.claim.MaxBytes > 0 && f.bytes > 0 && f.bytes+m.Size() > f.claim.MaxBytes {
			return false, nil
		}
		f.bytes += m.Size()
	}
	f.list = append(f.list, candidate{id, m})
	return true, nil
}

// claim assigns the candidates that are still pending and idle to claim.Consumer, and returns their
// messages. It also removes and returns the pending IDs whose messages no longer exist.
func (c *commit) claim(g *group, claim *message.PendingClaim, all []candidate) (claimed []message.Message, dropped []int64, err error) {
	for _, a := range all {
		p, err := c.getPending(g, a.id)
		switch {
		case err != nil:
			return nil, nil, err
		case a.message == nil && p != nil:
			dropped = append(dropped, a.id)
			if err := c.dropPending(g, a.id); err != nil {
				return nil, nil, err
			}
			continue
		case a.message == nil, p == nil && !claim.Force, p != nil && !p.isIdle(c.now, claim.MinIdle):
			continue
		}
		claimed = append(claimed, *a.message)
		if err := c.putPending(g, a.id, c.reassign(claim, p), p != nil); err != nil {
			return nil, nil, err
		}
	}
	return claimed, dropped, nil
}

// reassign returns the pending entry that replaces p after the given claim. p is nil if the message
// was not pending.
func (c *commit) reassign(claim *message.PendingClaim, p *pendingEntry) *pendingEntry {
	next := pendingEntry{delivered: claim.Delivered.UnixMilli(), count: 1, consumer: claim.Consumer}
	if claim.Delivered.IsZero() {
		next.delivered = c.now.UnixMilli()
	}
	if p != nil {
		next.count = p.count
	}
	switch {
	case claim.Count >= 0:
		next.count = claim.Count
	case !claim.JustID:
		next.count++
	}
	return &next
}

// autoClaimScanFactor is the number of pending entries that AutoClaim examines per requested
// message.
const autoClaimScanFactor = 10

// AutoClaim implements store.Groups.
func (s *groupStore) AutoClaim(ctx context.Context, claim message.PendingClaim, from int64, count int) ([]message.Message, []int64, int64, error) {
	claim.Count, claim.Force, claim.Last = -1, false, 0
	var all []candidate
	var next int64
	err := s.readGroup(ctx, claim.Key, claim.Group, func(in *instance, g *group) (err error) {
		all, next, err = in.findAutoCandidates(ctx, g, &claim, from, count, s.cfg.Now())
		return err
	})
	if err != nil {
		return nil, nil, 0, err
	}
	found, err := s.claimAll(ctx, &claim, all)
	if err != nil {
		return nil, nil, 0, err
	}
	return found.claimed, found.dropped, next, nil
}

// findAutoCandidates returns up to count candidates with ID >= from. It also returns the ID at
// which the next call should continue, or 0 at the end.
func (in *instance) findAutoCandidates(ctx context.Context, g *group, claim *message.PendingClaim, from int64, count int, now time.Time) (all []candidate, next int64, err error) {
	if err := in.prefetch(g.consumerKey(claim.Consumer)); err != nil {
		return nil, 0, err
	}
	found, examined := candidateCollector{in: in, g: g, claim: claim, now: now}, 0
	var addErr error
	err = g.scanPending(in.db, from, never, func(id int64, p pendingEntry, _ []byte) bool {
		fits := len(found.list) < count && examined < autoClaimScanFactor*count
		if fits {
			fits, addErr = found.add(ctx, id, &p)
		}
		if !fits {
			next = id
		}
		examined++
		return fits
	})
	if addErr != nil {
		return nil, 0, addErr
	}
	if err != nil {
		return nil, 0, unavailable(err)
	}
	return found.list, next, nil
}
