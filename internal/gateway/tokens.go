package gateway

import (
	"context"
	"encoding/binary"
	"time"

	"gopush/internal/gateway/slab"
	"gopush/internal/message"
)

// Tokens are checked again from time to time, because they can expire, or be revoked without this
// node being notified. Each successful check returns a message.VerifiedToken, which says when the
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
// tokens are no longer valid. It owns the hashes of the tokens and the queue of due checks.
type tokenChecker struct {
	hashes  tokenHashes
	waiting []id // connections whose check waits because the limit on concurrent checks is reached
	running int  // number of checks in progress
}

const (
	maxTokenChecks = 16 // concurrent checks per loop; leaves workers for other jobs
	// tokenRetryDelay is the delay before a check that could not be completed is repeated.
	tokenRetryDelay = 5 * time.Second
)

// KeepPass stores the result of a token check, the argument "pass", in the subscription s of c. The
// subscription then ends when the token expires or is revoked.
func (tc *tokenChecker) KeepPass(l *loop, c *conn, s *subscription, pass message.VerifiedToken) {
	s.tag = pass.Tag()
	if pass.RecheckIn == 0 {
		tc.removeHash(c, s)
		return
	}
	tc.keepHash(c, s, pass.Hash)
	tc.checkWithin(l, c, pass.RecheckIn)
}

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
	name subscriptionName
	pass message.VerifiedToken
	err  error
}

// run checks the token again. It may block for up to store_timeout.
func (k *tokenCheck) run(cfg *Config, idle time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), cfg.StoreTimeout)
	defer cancel()
	pass, err := cfg.Access.Extend(ctx, k.name.name, k.pass, idle)
	k.err = err
	if err == nil {
		k.pass = pass
	}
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
		if hash, ok := tc.hashOf(c, s); ok {
			all = append(all, tokenCheck{name: l.subs.NameOf(s.ref), pass: message.VerifiedToken{Hash: hash}})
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
		case s == nil || s.tag != message.TagOf(k.pass.Hash):
		case k.err == nil:
			if k.pass.RecheckIn > 0 {
				tc.checkWithin(l, c, k.pass.RecheckIn)
			}
		case isRefusal(k.err):
			l.subs.End(l, c, s, refusalReason(k.err))
		default:
			l.g.cfg.Log.Debug("token could not be checked again", "peer", l.peers.AddrText(l, c), l.users.LogAttr(c), "key", k.name.name, "err", k.err)
			tc.checkWithin(l, c, tokenRetryDelay)
		}
	}
}

// EndRevoked calls isRevoked with the tag of each subscription's token, that is, the first 8 bytes
// of the token's hash. It ends the subscriptions for which isRevoked returns true, and returns
// their number. The event loops call isRevoked, so that function must not block.
func (g *Gateway) EndRevoked(ctx context.Context, isRevoked func(tag uint64) bool) (ended int) {
	return g.loops.Count(ctx, func(l *loop, c *conn) (n, work int) {
		work = c.numSubscriptions()
		return l.tokens.endRevoked(l, c, isRevoked), work
	})
}

func (tc *tokenChecker) endRevoked(l *loop, c *conn, isRevoked func(tag uint64) bool) int {
	var revoked []tokenCheck
	for s := range c.subscriptions() {
		if s.tag != 0 && isRevoked(s.tag) {
			pass := message.VerifiedToken{Hash: joinHash(s.tag, new([hashRestSize]byte))}
			revoked = append(revoked, tokenCheck{name: l.subs.NameOf(s.ref), pass: pass, err: message.ErrToken})
		}
	}
	tc.applyChecks(l, c.id, revoked)
	return len(revoked)
}

// tokenHashes stores, by connection index, the token hash of each connection's first subscription.
// It omits the first bytes of the hash, which are already in subscription.tag. It is separate from
// conn because only nodes that require tokens need it.
type tokenHashes struct {
	chunks []*[slab.ChunkSize][hashRestSize]byte // nil for a chunk without used entries
	used   []uint16                              // number of used entries in each chunk
}

const (
	hashTagSize  = 8 // number of leading bytes of a hash that are stored in subscription.tag
	hashRestSize = 32 - hashTagSize
)

// set stores the token hash of c's first subscription. The subscription's tag must equal the
// first bytes of the hash.
func (t *tokenHashes) set(c *conn, hash [32]byte) {
	t.remove(c)
	chunk := int(c.index / slab.ChunkSize)
	for chunk >= len(t.chunks) {
		t.chunks, t.used = append(t.chunks, nil), append(t.used, 0)
	}
	if t.chunks[chunk] == nil {
		t.chunks[chunk] = new([slab.ChunkSize][hashRestSize]byte)
	}
	c.flags |= tokenExpires
	t.used[chunk]++
	t.chunks[chunk][c.index%slab.ChunkSize] = [hashRestSize]byte(hash[hashTagSize:])
}

// get returns the token hash that the method set stored for c.
func (t *tokenHashes) get(c *conn) [32]byte {
	return joinHash(c.first.tag, &t.chunks[c.index/slab.ChunkSize][c.index%slab.ChunkSize])
}

func joinHash(tag uint64, rest *[hashRestSize]byte) (hash [32]byte) {
	binary.BigEndian.PutUint64(hash[:], tag)
	copy(hash[hashTagSize:], rest[:])
	return hash
}

// remove removes the token hash of c, if there is one.
func (t *tokenHashes) remove(c *conn) {
	if c.flags&tokenExpires == 0 {
		return
	}
	c.flags &^= tokenExpires
	chunk := c.index / slab.ChunkSize
	t.used[chunk]--
	if t.used[chunk] == 0 {
		t.chunks[chunk] = nil
	}
}

// keepHash stores the token hash of the subscription s of c. The tag of s must equal the first
// bytes of the hash.
func (tc *tokenChecker) keepHash(c *conn, s *subscription, hash [32]byte) {
	if s == &c.first {
		tc.hashes.set(c, hash)
		return
	}
	all := c.aux.subscriptions
	if all.hashRests == nil {
		all.hashRests = make([][hashRestSize]byte, len(all.list))
	}
	all.hashRests[indexOf(all.list, s)] = [hashRestSize]byte(hash[hashTagSize:])
}

// removeHash removes the token hash of the subscription s of c. It is called when s has no token
// that expires, so that the hash is not needed.
func (tc *tokenChecker) removeHash(c *conn, s *subscription) {
	if s == &c.first {
		tc.hashes.remove(c)
	} else if all := c.aux.subscriptions; all.hashRests != nil {
		all.hashRests[indexOf(all.list, s)] = [hashRestSize]byte{}
	}
}

// hashOf returns the token hash of the subscription s of c. The result ok is false if s has no
// token that expires.
func (tc *tokenChecker) hashOf(c *conn, s *subscription) (hash [32]byte, ok bool) {
	if s == &c.first {
		if c.flags&tokenExpires == 0 {
			return hash, false
		}
		return tc.hashes.get(c), true
	}
	if all := c.aux.subscriptions; all.hashRests != nil {
		rest := &all.hashRests[indexOf(all.list, s)]
		return joinHash(s.tag, rest), *rest != [hashRestSize]byte{}
	}
	return hash, false
}

// PassOf returns the hash of the token of the subscription s of c, as a pass that is due for its
// next check. If s has no token that expires or can be revoked, the pass has only the tag.
func (tc *tokenChecker) PassOf(c *conn, s *subscription) message.VerifiedToken {
	hash, ok := tc.hashOf(c, s)
	if !ok {
		return message.VerifiedToken{Hash: joinHash(s.tag, new([hashRestSize]byte))}
	}
	return message.VerifiedToken{Hash: hash, RecheckIn: tick}
}

// RemoveFirstHash removes the token hash of c's first subscription, if there is one.
func (tc *tokenChecker) RemoveFirstHash(c *conn) { tc.hashes.remove(c) }
