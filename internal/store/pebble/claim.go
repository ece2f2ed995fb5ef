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
	mid     int64
	message *message.Message // nil if the message has expired or was deleted
}

// Claim implements store.Groups.
func (s *Store) Claim(ctx context.Context, cl message.Claim, mids []int64) ([]message.Message, error) {
	var all []candidate
	err := s.readGroup(ctx, cl.Key, cl.Group, func(in *instance, g *group) (err error) {
		all, err = in.candidates(ctx, g, &cl, mids, s.cfg.Now())
		return err
	})
	if err != nil {
		return nil, err
	}
	found, err := s.claimAll(ctx, &cl, all)
	return found.claimed, err
}

// claims is the result of a claim: the claimed messages, and the IDs of pending messages that no
// longer exist.
type claims struct {
	claimed []message.Message
	gone    []int64
}

// claimAll claims, in one commit, the candidates that are still claimable.
func (s *Store) claimAll(ctx context.Context, cl *message.Claim, all []candidate) (claims, error) {
	return fromGroup(ctx, s, cl.Key, cl.Group, &op{entries: len(all), lazy: true}, func(c *commit, g *group) (found claims, err error) {
		if err := s.room(c, g, cl.Consumer); err != nil {
			return found, err
		}
		if cl.Last > g.last {
			g.last, g.changed = cl.Last, true
		}
		if found.claimed, found.gone, err = c.claim(g, cl, all); err != nil {
			return found, err
		}
		return found, s.given(c, g, cl.Consumer, len(found.claimed))
	})
}

// candidates reads the claimable messages among mids, up to cl.MaxBytes.
func (in *instance) candidates(ctx context.Context, g *group, cl *message.Claim, mids []int64, now time.Time) ([]candidate, error) {
	if err := in.warm(g.consumerKey(cl.Consumer)); err != nil {
		return nil, err
	}
	found := candidates{in: in, g: g, cl: cl, now: now}
	taken := map[int64]bool{}
	for _, mid := range mids {
		value, err := get(in.db, g.pendingKey(mid))
		if err != nil {
			return nil, unavailable(err)
		}
		if value == nil && !cl.Force {
			continue
		}
		var p pending
		if value != nil {
			if _, err := p.decode(value); err != nil {
				return nil, unavailable(err)
			}
		}
		// If an ID is listed twice, its first claim has already reset the idle time.
		if taken[mid] {
			p.delivered = cmp.Or(cl.Delivered, now).UnixMilli()
		}
		before := len(found.all)
		if fits, err := found.add(ctx, mid, &p); !fits || err != nil {
			return found.all, err
		}
		taken[mid] = taken[mid] || len(found.all) > before
	}
	return found.all, nil
}

// candidates collects the candidates of one claim.
type candidates struct {
	in  *instance
	g   *group
	cl  *message.Claim
	now time.Time

	all   []candidate
	bytes int
}

// add adds the message with the ID mid and the pending entry p to the candidates, if it has been
// idle long enough or no longer exists. It returns false if the message would exceed the byte limit
// of the claim.
func (f *candidates) add(ctx context.Context, mid int64, p *pending) (fits bool, err error) {
	m, err := f.in.message(ctx, f.g.key, mid, f.now.UnixMilli())
	if err != nil {
		return false, unavailable(err)
	}
	if m != nil {
		if !p.idle(f.now, f.cl.MinIdle) {
			return true, nil
		}
		if f.cl.JustID {
			m = &message.Message{Key: f.g.key, Mid: mid}
		}
		if f.cl.MaxBytes > 0 && f.bytes > 0 && f.bytes+len(m.Payload) > f.cl.MaxBytes {
			return false, nil
		}
		f.bytes += len(m.Payload)
	}
	f.all = append(f.all, candidate{mid, m})
	return true, nil
}

// claim assigns the candidates that are still pending and idle to cl.Consumer, and returns their
// messages. It also removes and returns the pending IDs whose messages no longer exist.
func (c *commit) claim(g *group, cl *message.Claim, all []candidate) (claimed []message.Message, gone []int64, err error) {
	for _, a := range all {
		p, err := c.pendingAt(g, a.mid)
		switch {
		case err != nil:
			return nil, nil, err
		case a.message == nil && p != nil:
			gone = append(gone, a.mid)
			if err := c.endPending(g, a.mid); err != nil {
				return nil, nil, err
			}
			continue
		case a.message == nil, p == nil && !cl.Force, p != nil && !p.idle(c.now, cl.MinIdle):
			continue
		}
		claimed = append(claimed, *a.message)
		if err := c.putPending(g, a.mid, c.claimedBy(cl, p), p != nil); err != nil {
			return nil, nil, err
		}
	}
	return claimed, gone, nil
}

// claimedBy returns the pending entry that replaces p after the claim cl. p is nil if the message
// was not pending.
func (c *commit) claimedBy(cl *message.Claim, p *pending) *pending {
	next := pending{delivered: cl.Delivered.UnixMilli(), count: 1, consumer: cl.Consumer}
	if cl.Delivered.IsZero() {
		next.delivered = c.now.UnixMilli()
	}
	if p != nil {
		next.count = p.count
	}
	switch {
	case cl.Count >= 0:
		next.count = cl.Count
	case !cl.JustID:
		next.count++
	}
	return &next
}

// autoLook is the number of pending entries that AutoClaim examines per requested message.
const autoLook = 10

// AutoClaim implements store.Groups.
func (s *Store) AutoClaim(ctx context.Context, cl message.Claim, from int64, count int) ([]message.Message, []int64, int64, error) {
	cl.Count, cl.Force, cl.Last = -1, false, 0
	var all []candidate
	var next int64
	err := s.readGroup(ctx, cl.Key, cl.Group, func(in *instance, g *group) (err error) {
		all, next, err = in.autoCandidates(ctx, g, &cl, from, count, s.cfg.Now())
		return err
	})
	if err != nil {
		return nil, nil, 0, err
	}
	found, err := s.claimAll(ctx, &cl, all)
	if err != nil {
		return nil, nil, 0, err
	}
	return found.claimed, found.gone, next, nil
}

// autoCandidates returns up to count candidates with ID >= from. It also returns the ID at which
// the next call should continue, or 0 at the end.
func (in *instance) autoCandidates(ctx context.Context, g *group, cl *message.Claim, from int64, count int, now time.Time) (all []candidate, next int64, err error) {
	if err := in.warm(g.consumerKey(cl.Consumer)); err != nil {
		return nil, 0, err
	}
	found, looked := candidates{in: in, g: g, cl: cl, now: now}, 0
	var failed error
	err = g.scan(in.db, from, never, func(mid int64, p pending, _ []byte) bool {
		fits := len(found.all) < count && looked < autoLook*count
		if fits {
			fits, failed = found.add(ctx, mid, &p)
		}
		if !fits {
			next = mid
		}
		looked++
		return fits
	})
	if failed != nil {
		return nil, 0, failed
	}
	if err != nil {
		return nil, 0, unavailable(err)
	}
	return found.all, next, nil
}
