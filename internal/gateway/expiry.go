package gateway

import (
	"context"
	"errors"
	"time"

	"gopush/internal/message"
)

// A subscription ends when its token expires or is revoked where this node does not hear of it. A pass says when to look at the token again; the
// wheel keeps that second for each connection, beside its deadline.
//
//	wheel ─> lookAtTokens ─> pool: Extend ─┬─ good: the next look
//	                                       ├─ no good: a word in the client's protocol, and the end
//	                                       └─ not known: look again soon
//
// Only the store knows whether a token was used elsewhere. While it does not answer nobody is closed.

const (
	maxLooks  = 16              // of a loop at once: the pool has others to serve
	lookAgain = 5 * time.Second // after a look that failed
)

// looksAtOnce returns maxLooks, or the same share of a larger pool.
func (g *Gateway) looksAtOnce() int { return max(maxLooks, maxLooks*g.pool.most/poolWorkers) }

// expiring has the connections of a loop whose tokens have to be looked at.
type expiring struct {
	waits []id // until fewer looks are in progress
	looks int  // in progress
}

// keepPass has s, one of c's subscriptions, end with its token.
func (l *loop) keepPass(c *conn, s *subscription, pass message.Pass) {
	if s.tag = pass.Tag(); pass.Again == 0 {
		l.forgetHash(c, s)
		return
	}
	l.keepHash(c, s, pass.Hash)
	l.lookWithin(c, pass.Again)
}

// lookWithin has c's tokens looked at after d, or before.
func (l *loop) lookWithin(c *conn, d time.Duration) {
	if at := l.in(d); c.look == 0 || at < c.look {
		l.wheel.setLook(&l.conns, c, at)
	}
}

// lookAtTokens has those tokens of c looked at that may have expired.
func (l *loop) lookAtTokens(c *conn) {
	l.expiring.waits = append(l.expiring.waits, c.id)
	l.beginLooks()
}

// beginLooks begins as many looks as may be in progress.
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

// look is a look at the token of a subscription.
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

// tokensOf returns the tokens of c's subscriptions that expire: looking at one more costs less than to remember for each when.
func (l *loop) tokensOf(c *conn) (all []look) {
	for s := range c.subscriptions() {
		if hash, ok := l.hashOf(c, s); ok {
			all = append(all, look{name: l.nameOf(s.ref), pass: message.Pass{Hash: hash}})
		}
	}
	return all
}

// extend looks at a token. It may block, for store_timeout.
func (g *Gateway) extend(k *look, idle time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), g.cfg.StoreTimeout)
	defer cancel()
	pass, err := g.cfg.Extend(ctx, k.name.name, k.pass, idle)
	if k.err = err; err == nil {
		k.pass = pass
	}
}

// endLook ends the subscriptions whose tokens are no good any more.
func (l *loop) endLook(id id, looks []look) {
	for i := range looks {
		c, k := l.find(id), &looks[i]
		if c == nil || c.closing() {
			return
		}
		s := l.subscriptionTo(c, k.name)
		switch {
		case s == nil || s.tag != message.TagOf(k.pass.Hash): // it has ended meanwhile, or another one has begun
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

// refusedFor returns why a token is no good.
func refusedFor(err error) Reason {
	if errors.Is(err, message.ErrUnknownKey) {
		return KeyUnknown
	}
	return TokenRefused
}
