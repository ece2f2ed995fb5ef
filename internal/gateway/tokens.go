package gateway

import (
	"context"
	"errors"
	"time"

	"gopush/internal/message"
)

// Tokens are checked again from time to time, because they can expire, or be revoked without this
// node being notified. Each successful check returns a message.Pass, which says when the next check
// is due. The timing wheel keeps that time for each connection, next to the connection's deadline.
//
//	wheel ─> lookAtTokens ─> pool: Extend ─┬─ valid: schedule the next check
//	                                       ├─ invalid: notify the client, end the subscription
//	                                       └─ unknown: check again soon
//
// Only the store knows whether a token was used elsewhere. So no subscription is ended while the
// store does not answer.

const (
	maxLooks  = 16              // concurrent checks per loop; leaves workers for other jobs
	lookAgain = 5 * time.Second // delay after a check that failed
)

// looksAtOnce returns how many token checks a loop may run at once. That is maxLooks, scaled up in
// proportion if the pool has more than poolWorkers workers.
func (g *Gateway) looksAtOnce() int { return max(maxLooks, maxLooks*g.pool.most/poolWorkers) }

// expiring tracks the connections of a loop whose tokens are due for a check.
type expiring struct {
	waits []id // connections that wait until fewer checks are in progress
	looks int  // number of checks in progress
}

// keepPass stores the result of a token check in s, a subscription of c, so that s ends when the
// token expires or is revoked.
func (l *loop) keepPass(c *conn, s *subscription, pass message.Pass) {
	if s.tag = pass.Tag(); pass.Again == 0 {
		l.forgetHash(c, s)
		return
	}
	l.keepHash(c, s, pass.Hash)
	l.lookWithin(c, pass.Again)
}

// lookWithin schedules a check of c's tokens after d, unless an earlier one is scheduled.
func (l *loop) lookWithin(c *conn, d time.Duration) {
	if at := l.in(d); c.look == 0 || at < c.look {
		l.wheel.setLook(&l.conns, c, at)
	}
}

// lookAtTokens queues a check of those tokens of c that can expire.
func (l *loop) lookAtTokens(c *conn) {
	l.expiring.waits = append(l.expiring.waits, c.id)
	l.beginLooks()
}

// beginLooks starts queued checks, up to the limit on concurrent checks.
func (l *loop) beginLooks() {
	e := &l.expiring
	for len(e.waits) > 0 && e.looks < l.g.looksAtOnce() {
		if c := l.find(e.waits[0]); c != nil && !c.closing() {
			l.beginLook(c)
		}
		e.waits = e.waits[1:]
	}
	if len(e.waits) == 0 {
		e.waits = nil
	}
}

// look is one check of a subscription's token, with its result.
type look struct {
	name subscriptionName
	pass message.Pass
	err  error
}

func (l *loop) beginLook(c *conn) {
	id, from, looks, idle := c.id, l.address(c), l.tokensOf(c), Session{l, c}.Idle()+tick // rounded up
	if len(looks) == 0 {
		return
	}
	l.expiring.looks++
	queued := l.g.pool.run(func() {
		for i := range looks {
			l.g.extend(&looks[i], idle)
		}
		end := joined{func(l *loop) { l.endLook(id, looks) }, effortToJoin}
		l.do(func(l *loop) {
			l.expiring.looks--
			l.beginLooks()
			l.joins.Add(from, end)
		})
	})
	if !queued {
		l.expiring.looks--
		l.lookWithin(c, lookAgain)
	}
}

// tokensOf returns a check for each of c's tokens that can expire. Checking all of them together is
// cheaper than storing a due time for each token.
func (l *loop) tokensOf(c *conn) (all []look) {
	for s := range c.subscriptions() {
		if hash, ok := l.hashOf(c, s); ok {
			all = append(all, look{name: l.nameOf(s.ref), pass: message.Pass{Hash: hash}})
		}
	}
	return all
}

// extend checks a token again. It may block for up to store_timeout.
func (g *Gateway) extend(k *look, idle time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), g.cfg.StoreTimeout)
	defer cancel()
	pass, err := g.cfg.Extend(ctx, k.name.name, k.pass, idle)
	if k.err = err; err == nil {
		k.pass = pass
	}
}

// endLook applies the results of checks. It ends the subscriptions whose tokens are no longer
// valid, and schedules the next check for the others.
func (l *loop) endLook(id id, looks []look) {
	for i := range looks {
		c, k := l.find(id), &looks[i]
		if c == nil || c.closing() {
			return
		}
		s := l.subscriptionTo(c, k.name)
		switch {
		// The subscription has ended or got another token meanwhile.
		case s == nil || s.tag != message.TagOf(k.pass.Hash):
		case k.err == nil:
			if k.pass.Again > 0 {
				l.lookWithin(c, k.pass.Again)
			}
		case isRefusal(k.err):
			l.endSubscription(c, s, refusedFor(k.err))
		default:
			l.g.cfg.Log.Debug("token not looked at again", "peer", l.peer(c), "key", k.name.name, "err", k.err)
			l.lookWithin(c, lookAgain)
		}
	}
}

// EndWithdrawn calls isWithdrawn with the tag of each subscription's token, and ends the
// subscriptions for which it returns true. It returns the number of ended subscriptions. The event
// loops call isWithdrawn, so that function must not block.
func (g *Gateway) EndWithdrawn(ctx context.Context, isWithdrawn func(tag uint64) bool) (ended int) {
	for _, l := range g.loops {
		n, _ := ask(ctx, l, func(l *loop, done chan<- int) {
			n := 0
			l.through(func(c *conn) int {
				work := c.count()
				n += l.endWithdrawn(c, isWithdrawn)
				return work
			}, func() { done <- n })
		})
		ended += n
	}
	return ended
}

func (l *loop) endWithdrawn(c *conn, isWithdrawn func(tag uint64) bool) int {
	var withdrawn []look
	for s := range c.subscriptions() {
		if s.tag != 0 && isWithdrawn(s.tag) {
			pass := message.Pass{Hash: hashWith(s.tag, new([hashRest]byte))}
			withdrawn = append(withdrawn, look{name: l.nameOf(s.ref), pass: pass, err: message.ErrToken})
		}
	}
	l.endLook(c.id, withdrawn)
	return len(withdrawn)
}

// refusedFor returns the Reason for an error that rejects a token.
func refusedFor(err error) Reason {
	if errors.Is(err, message.ErrUnknownKey) {
		return KeyUnknown
	}
	return TokenRefused
}
