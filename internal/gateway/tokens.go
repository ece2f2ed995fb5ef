package gateway

import (
	"context"
	"time"

	"gopush/internal/message"
)

// Tokens are checked again from time to time, because they can expire, or be revoked without this
// node being notified. Each successful check returns a message.Credential, which says when the
// next check is due. The timing wheel keeps that time for each connection, next to the connection's
// deadline.
//
//	wheel ─> QueueCheck ─> pool: Extend ─┬─ valid: schedule the next check
//	                                     ├─ invalid: notify the client, end the subscription
//	                                     └─ unknown: check again soon
//
// Only the store knows whether a token was used elsewhere. So no subscription is ended while the
// store does not answer.

// tokenChecker is the part of a loop that checks tokens again and ends the subscriptions whose
// tokens are no longer valid. It owns the packed credentials and the queue of due checks.
type tokenChecker struct {
	rests   credentialRests
	waiting []id // connections whose check waits because the limit on concurrent checks is reached
	running int  // number of checks in progress
}

const (
	maxTokenChecks = 16 // concurrent checks per loop; leaves workers for other jobs
	// tokenRetryDelay is the delay before a check that could not be completed is repeated.
	tokenRetryDelay = 5 * time.Second
)

// Keep stores a credential in the subscription s of c. The subscription then ends when the
// credential expires or is revoked.
func (tc *tokenChecker) Keep(l *loop, c *conn, s *subscription, credential message.Credential) {
	packed := packCredential(credential, l.subs.NameOf(s.ref).name)
	s.tag = packed.tag
	tc.rests.set(c, s, packed.rest)

	if credential.RecheckIn > 0 {
		tc.checkWithin(l, c, credential.RecheckIn)
	}
}

// CredentialOf returns what the subscription s of c has kept of its credential.
func (tc *tokenChecker) CredentialOf(l *loop, c *conn, s *subscription) message.Credential {
	return packedCredential{s.tag, tc.rests.get(c, s)}.unpack(l.subs.NameOf(s.ref).name)
}

// ForgetFirst frees the memory for the credential of c's first subscription.
func (tc *tokenChecker) ForgetFirst(c *conn) { tc.rests.removeFirst(c) }

// checkWithin schedules a check of c's tokens after the duration d, unless an earlier check is
// scheduled.
func (tc *tokenChecker) checkWithin(l *loop, c *conn, d time.Duration) {
	if at := l.deadlineIn(d); c.tokenCheckAt == 0 || at < c.tokenCheckAt {
		l.wheel.setTokenCheck(&l.conns, c, at)
	}
}

// QueueCheck queues a check of those tokens of c that can expire.
func (tc *tokenChecker) QueueCheck(l *loop, c *conn) {
	tc.waiting = append(tc.waiting, c.id)
	tc.startChecks(l)
}

// startChecks starts queued checks, up to the limit on concurrent checks.
func (tc *tokenChecker) startChecks(l *loop) {
	// The limit grows in proportion if the pool has more than poolWorkers workers.
	limit := max(maxTokenChecks, maxTokenChecks*l.g.pool.MaxWorkers/poolWorkers)
	for len(tc.waiting) > 0 && tc.running < limit {
		if c := l.find(tc.waiting[0]); c != nil && !c.isClosing() {
			tc.startCheck(l, c)
		}
		tc.waiting = tc.waiting[1:]
	}
	if len(tc.waiting) == 0 {
		tc.waiting = nil
	}
}

// tokenCheck is one check of a subscription's token, with its result.
type tokenCheck struct {
	name       subscriptionName
	tag        uint64 // of the subscription when the check began
	credential message.Credential
	err        error
}

// run checks the token again. It may block for up to store_timeout.
func (k *tokenCheck) run(cfg *Config, idle time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), cfg.StoreTimeout)
	defer cancel()
	k.credential, k.err = cfg.Access.Extend(ctx, k.name.name, k.credential, idle)
}

func (tc *tokenChecker) startCheck(l *loop, c *conn) {
	checks := tc.expiringTokens(l, c)
	if len(checks) == 0 {
		return
	}

	id, from := c.id, l.peers.Address(l, c)
	idle := Session{l, c}.Idle() + tick // Idle counts whole seconds, so round it up.
	tc.running++
	queued := l.g.pool.Run(func() {
		for i := range checks {
			checks[i].run(&l.g.cfg, idle)
		}
		end := jobResult{func(l *loop) { l.tokens.applyChecks(l, id, checks) }, effortPerResult}
		l.do(func(l *loop) {
			l.tokens.running--
			l.tokens.startChecks(l)
			l.jobs.QueueResult(from, end)
		})
	})
	if !queued {
		tc.running--
		tc.checkWithin(l, c, tokenRetryDelay)
	}
}

// expiringTokens returns a check for each of c's tokens that can expire. Checking all of them
// together is cheaper than storing a due time for each token.
func (tc *tokenChecker) expiringTokens(l *loop, c *conn) (all []tokenCheck) {
	for s := range c.subscriptions() {
		if credential := tc.CredentialOf(l, c, s); credential.RecheckIn > 0 {
			all = append(all, tokenCheck{name: l.subs.NameOf(s.ref), tag: s.tag, credential: credential})
		}
	}
	return all
}

// applyChecks applies the results of checks. It ends the subscriptions whose tokens are no longer
// valid, and schedules the next check for the others.
func (tc *tokenChecker) applyChecks(l *loop, id id, checks []tokenCheck) {
	for i := range checks {
		c, k := l.find(id), &checks[i]
		if c == nil || c.isClosing() {
			return
		}

		s := l.subs.ByName(c, k.name)
		switch {
		// The subscription has ended or got another token meanwhile.
		case s == nil || s.tag != k.tag:
		case k.err == nil:
			tc.checkWithin(l, c, k.credential.RecheckIn)
		case isRefusal(k.err):
			l.subs.End(l, c, s, refusalReason(k.err))
		default:
			l.g.cfg.Log.Debug("token could not be checked again", "peer", l.peers.AddrText(l, c), l.users.LogAttr(c), "key", k.name.name, "err", k.err)
			tc.checkWithin(l, c, tokenRetryDelay)
		}
	}
}

// CheckRegisteredTokens queues a check for each connection with a registered token, and does not
// wait for the results. A node calls it when it may have missed a revocation.
func (g *Gateway) CheckRegisteredTokens(ctx context.Context) {
	g.loops.Count(ctx, func(l *loop, c *conn) (n, work int) {
		if l.tokens.hasRegistered(l, c) {
			l.tokens.QueueCheck(l, c)
		}
		return 0, c.numSubscriptions()
	})
}

// hasRegistered reports whether a subscription of c has a registered token.
func (tc *tokenChecker) hasRegistered(l *loop, c *conn) bool {
	for s := range c.subscriptions() {
		if tc.CredentialOf(l, c, s).IsRegistered() {
			return true
		}
	}
	return false
}

// EndWithdrawn ends the subscriptions for whose signer isWithdrawn returns true, and returns their
// number. The event loops call isWithdrawn, so that function must not block.
func (g *Gateway) EndWithdrawn(ctx context.Context, isWithdrawn func(message.Signer) bool) (ended int) {
	return g.loops.Count(ctx, func(l *loop, c *conn) (n, work int) {
		work = c.numSubscriptions()
		return l.tokens.endWithdrawn(l, c, isWithdrawn), work
	})
}

func (tc *tokenChecker) endWithdrawn(l *loop, c *conn, isWithdrawn func(message.Signer) bool) int {
	var failed []tokenCheck
	for s := range c.subscriptions() {
		if isWithdrawn(tc.CredentialOf(l, c, s).Signer) {
			failed = append(failed, tokenCheck{name: l.subs.NameOf(s.ref), tag: s.tag, err: message.ErrToken})
		}
	}
	tc.applyChecks(l, c.id, failed)
	return len(failed)
}
