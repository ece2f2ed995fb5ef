package gateway

import (
	"errors"
	"slices"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/message"
)

// Before a client subscribes, its tokens are checked, and the node starts receiving the messages of
// the keys. Both steps may block, so one pool job does them for all keys of a request.
//
//	Step.Join ─> Subscribe ─┬─ nothing to check ────────────┬─> joinAll ─┬─> Protocol.Joined
//	                        └─ pool: token, StartReceiving ─┘            └─> catch-up
//
// If a subscription depends on the application's backend, the backend is asked after the token
// check, and the node starts receiving only afterwards. See subscriptions_join_guard.go. The
// saved position of a device is read last; see devices.go.

// Subscribe subscribes c and answers the client, either now or when the checks are done.
func (ss *subscriptions) Subscribe(l *loop, c *conn, joins []Join) {
	l.requests.AddEffort(len(joins) * effortPerName)
	if c.kind() == Public && !c.hasSubscriptions() {
		if retry, why := l.g.admission.Refuses(l.peers.Address(l, c)); why != 0 {
			ss.refuseAll(l, c, joins, why, retry)
			return
		}
	}
	ss.CheckAndJoin(l, c, joins)
}

// CheckAndJoin starts any token checks and store reads that the requested subscriptions still need.
// If none are needed, it subscribes c.
func (ss *subscriptions) CheckAndJoin(l *loop, c *conn, joins []Join) {
	l.g.checker.BeginClaims(joins)
	switch {
	case !l.g.checker.AreChecked(joins):
		ss.checkInPool(l, c, joins, l.g.checker.Check)
	case ss.review(l, c, joins):
		ss.askBackend(l, c, joins)
	default:
		ss.grantAll(l, c, joins)
		ss.readAndJoin(l, c, joins)
	}
}

// readAndJoin starts the next read that the requested subscriptions need, or else subscribes c.
func (ss *subscriptions) readAndJoin(l *loop, c *conn, joins []Join) {
	switch {
	case l.devices.Prepare(l, c, joins):
		ss.checkInPool(l, c, joins, l.g.checker.ReadPosition)
	case slices.ContainsFunc(joins, needsFirstPage):
		l.catchUp.ReadFirstPages(l, c, joins)
	case l.rosters.MustSync(l, joins):
		l.rosters.SyncAndJoin(l, c, joins)
	default:
		ss.joinAll(l, c, joins)
	}
}

// checkInPool runs a check for each of the requested subscriptions in the worker pool, because it
// may block. The loop then continues with subscriptions.ContinueAfterCheck.
func (ss *subscriptions) checkInPool(l *loop, c *conn, joins []Join, check func(fair.Address, *Join)) {
	c.ensureRequestState().exclusive = true
	id, from := c.id, l.peers.Address(l, c)
	queued := l.jobs.RunSetup(l, c, func() jobResult {
		checkEach(from, joins, check)
		return continueJoins(id, joins)
	})
	if !queued {
		c.ensureRequestState().exclusive = false
		ss.refuseAll(l, c, joins, AuthFailed, 0)
	}
}

// continueJoins returns the result of a job after which a connection continues to subscribe.
func continueJoins(id id, joins []Join) jobResult {
	return jobResult{func(l *loop) {
		if c := l.find(id); c != nil && c.state == open {
			l.subs.ContinueAfterCheck(l, c, joins)
		}
	}, effortPerResult * len(joins)}
}

// ContinueAfterCheck continues subscribing c after the token checks or store reads have finished.
func (ss *subscriptions) ContinueAfterCheck(l *loop, c *conn, joins []Join) {
	c.ensureRequestState().exclusive = false
	from := len(l.requests.Answers)
	ss.CheckAndJoin(l, c, joins) // If any token was revoked meanwhile, this checks the tokens again.
	l.requests.SendAnswers(l, c, from)
	l.requests.Schedule(c, c.ensureRequestState())
}

// refuseAll refuses all joins with the same reason and retry time.
func (ss *subscriptions) refuseAll(l *loop, c *conn, joins []Join, why Reason, retry time.Duration) {
	for i := range joins {
		joins[i].Why, joins[i].Retry = why, retry
	}
	ss.answerJoins(l, c, joins)
}

// joinAll makes the requested subscriptions that have passed their checks, and answers the client.
func (ss *subscriptions) joinAll(l *loop, c *conn, joins []Join) {
	if l.drain.IsShuttingDown() {
		ss.refuseAll(l, c, joins, Shutdown, 0)
		return
	}
	if a := l.g.admission.Rejection(); a != nil {
		ss.refuseAll(l, c, joins, Draining, a.retryTime())
		return
	}
	if ss.identify(l, c, joins); c.exceedsUserLimit() {
		ss.refuseAll(l, c, joins, UserLimit, 0)
		return
	}
	had := c.hasSubscriptions()
	for i := range joins {
		if j := &joins[i]; j.Why == 0 {
			ss.joinOne(l, c, j)
		}
	}
	if !had && c.hasSubscriptions() {
		l.g.Stats.Subscribed.Add(1)
		l.peers.Prove(l, c)
	}
	ss.answerJoins(l, c, joins)
	l.memory.Update(c)
	l.catchUp.Advance(l, c)
}

func (ss *subscriptions) joinOne(l *loop, c *conn, j *Join) {
	way, name := kindSet(max(j.Way, Live)), subscriptionName{j.Key, j.Way == Pattern}
	s := ss.ByName(c, name)
	if j.Again = s != nil && s.kinds&way != 0; j.Again {
		l.tokens.KeepPass(l, c, s, j.Claim.Pass)
		ss.observe(l, c, s, j)
		return
	}
	if l.g.rosters.IsFull(j) {
		j.Why, j.Err = SubscriberLimit, ErrTooManyMembers
		return
	}
	s, _, _, err := ss.Add(l, c, name, way)
	if err != nil {
		j.Why, j.Err = SubscriberLimit, err
		return
	}
	if s.encoding = l.g.encodings.number(j.Encoding); s.kinds&follows == 0 {
		s.keyIndex = j.Ref
	}
	if j.Relay {
		s.kinds |= relayed
	}
	l.tokens.KeepPass(l, c, s, j.Claim.Pass)
	ss.observe(l, c, s, j)
	l.rosters.Join(l, c, s, j)
	switch {
	case j.Check:
		l.catchUp.StartAfterFirstPage(l, c, s, j)
	case j.Now:
		l.catchUp.Start(l, c, s, min(j.After, max(s.seen, l.g.cfg.Keys.HighestID())))
	case j.Resume:
		j.HasGap = l.catchUp.Start(l, c, s, j.After).isFutureID
	}
	j.From = s.seen
	l.devices.Join(l, c, s, j)
	l.views.Join(l, c, s, j)
}

// answerJoins answers the client of c, and closes c if its protocol wants that.
func (ss *subscriptions) answerJoins(l *loop, c *conn, joins []Join) {
	l.inspector.LogRefusals(l, c, joins)
	l.inspector.ReportJoins(l, c, joins)
	from := len(l.requests.Answers)
	answer, stays := l.protocolOf(c).Joined(Session{l, c}, l.requests.Answers, joins)
	if l.requests.Answers = l.encoder.Frame(c, answer, from); stays {
		l.catchUp.SkipAnswered(l, c, joins)
		return
	}
	p := c.ensureRequestState()
	for i := range joins {
		if j := &joins[i]; j.Why != 0 {
			p.why, p.retry, p.detail = j.Why, j.Retry, j.explanation()
			return
		}
	}
}

// isRefusal reports whether err means that a token is invalid, as opposed to a failure to check it.
func isRefusal(err error) bool {
	return errors.Is(err, message.ErrToken) || errors.Is(err, message.ErrUnknownKey)
}

// End ends the subscription s of c and notifies the client. It closes c if the protocol
// asks for that.
func (ss *subscriptions) End(l *loop, c *conn, s *subscription, why Reason) {
	name := ss.NameOf(s.ref)
	if read := c.blockedRead(); read != nil && s.kinds&follows != 0 {
		if read.state == following {
			l.blockedReads.Unfollow(l, c)
		} else {
			l.blockedReads.Answer(l, c, read, read.Fail(nil, message.ErrToken), true)
		}
		if c.state != open || ss.ByName(c, name) == nil {
			return // Ending the blocking read has already removed the subscription or closed c.
		}
	}
	notice, stays := l.protocolOf(c).Ended(Session{l, c}, nil, name.name, why)
	if len(notice) > 0 {
		l.sender.Send(l, c, l.encoder.Frame(c, notice, 0), 1)
	}
	if !stays {
		l.disconnect(c, why, 0)
		return
	}
	s = ss.ByName(c, name)
	l.inspector.ReportLeft(l, c, s, why)
	ss.Remove(l, c, s, allKinds)
	l.catchUp.Advance(l, c)
}
