package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/message"
	"gopush/internal/message/tagfilter"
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

// Join is a subscription that a client asks for.
type Join struct {
	Key    string // a key, or a pattern if Way is Pattern
	Token  string // "" if the client sent none
	Secret bool   // Token is required even if subscribers normally need none
	// Request is the HTTP request that asks for the subscription, or nil. Only Config.Guard uses it.
	Request *http.Request
	// Ask replaces the token check. It runs on a goroutine of its own, and may wait for the
	// application's backend. It may change the Join. Unless it calls Admit, the subscription gets
	// message.BackendProof and never expires. An error that wraps message.ErrToken refuses the
	// subscription with TokenRefused, and any other error with AuthFailed.
	Ask func(context.Context, *Join) error

	Way      Way // 0 means Live
	Encoding Encoding
	Ref      uint16 // chosen by the protocol; the index that Session.Positions uses
	Note     any    // the protocol's own data about the request; the gateway does not use it

	// Filter selects the messages that the client gets, live and in a catch-up. Its position moves
	// past the others, so they cause no gap. It is nil if the client gets all messages, and must be
	// nil for a pattern. The protocol must have checked that the key's namespace allows filters.
	Filter *tagfilter.Filter

	// Notices means that the client gets the joins and leaves of the key, if Encoding is a
	// NoticeEncoding. The protocol must have checked that the client has the right to presence.
	Notices     bool
	Info        string // compact JSON that describes the client to the key's other members, or ""
	Unlisted    bool   // the client is left out of the key's presence
	Unannounced bool   // the client's join and leave are not sent to anybody

	// Member makes the client a member of the key's roster, and sends it the other members' joins
	// and leaves. The protocol must be a RosterProtocol; see rosters.go.
	Member *Member
	// MaxMembers refuses a Member whose user is new if the key has this many users. The reason is
	// SubscriberLimit with ErrTooManyMembers. 0 means no limit.
	MaxMembers int
	// Counted makes the subscription count in the key's CountRoster, and sends the client that
	// count after the answer and when it changes. The protocol must be a RosterProtocol.
	Counted  bool
	Observer SubscriptionObserver // is notified when the subscription starts and stops; may be nil

	Resume bool  // the client gets all stored messages with an ID above After
	After  int64 // with Resume: the ID of the last message that the client has
	Relay  bool  // the subscription stays when another node owns the key, even with relay = off
	Check  bool  // with Resume: set HasGap and Missed before Protocol.Joined is called
	// With Check, AssumeGap sets HasGap even if no stored message is missing.
	AssumeGap bool
	Now       bool // the ID in After stands for the present moment, so no gap is reported
	// Watch means that the client is an administrator who only observes. The subscription is not
	// reported to package records.
	Watch bool

	// Device names the client's device, and must pass message.CheckDevice. If Resume is not set, or
	// Now is, the gateway sets Resume and After from the device's saved position. Check may then be
	// set without Resume. An anonymous client is refused with an error that wraps
	// message.ErrAnonymous.
	Device string
	// DefaultDevice means that a client without Device acknowledges as message.DefaultDevice, unless
	// it is anonymous. The subscription does not start from that position.
	DefaultDevice bool
	Pongs         bool // the client's pongs move the position of its device; see Pinging

	// The following fields hold the result when Protocol.Joined is called.
	Why    Reason        // why the subscription was refused; 0 if it succeeded
	Err    error         // details for Why; may be nil
	Retry  time.Duration // time until the client may try again; 0 if unknown
	Again  bool          // the client already had this kind of subscription to Key
	HasGap bool          // with Check: some messages with IDs above After no longer exist
	From   int64         // the client is sent all messages with IDs above this one

	Restored bool // After is the saved position of Device
	// With Member, and unless Again is set, Members holds the key's users on all nodes, including
	// the client's own, in no particular order. The client is then sent each change of this list.
	Members []Member

	// If Check is set, Missed holds the first stored messages with IDs above From, and the answer
	// must contain them. More reports whether other stored messages follow the answer.
	Missed []message.Message
	More   bool

	holder *message.Holder // whose position the subscription uses; nil if it uses none
	first  firstPage
	pass   message.VerifiedToken
	// admitted means that the token check is skipped. Either no token is needed, or the field
	// "pass" holds the result of the protocol's own check.
	admitted bool
	checked  bool // all checks have been made
	reviewed bool // Config.Guard has seen the subscription
	asked    bool // Ask has been called
	// revocations detects tokens that are revoked after their check. It is 1 plus the value that
	// Config.Revocations returned at the time of the check, or 0 if the protocol checked the token.
	revocations uint64
	removals    uint64 // the count of Config.Removals when the subscription was requested
}

// Admit tells the gateway to skip the token check, because no token is needed or the protocol has
// already checked it. The argument is the result of the protocol's check.
func (j *Join) Admit(pass message.VerifiedToken) { j.pass, j.admitted = pass, true }

// MarkReceiving tells the gateway that the node already receives the messages of the key, or soon
// will, so that no further check is needed.
func (j *Join) MarkReceiving() { j.checked = true }

// Subscribe subscribes c and answers the client, either now or when the checks are done.
func (ss *subscriptions) Subscribe(l *loop, c *conn, joins []Join) {
	l.requests.AddEffort(len(joins) * effortPerName)
	if c.kind() == Public && !c.hasSubscriptions() {
		if retry, why := l.g.admission.Refuses(l.peers.Address(l, c)); why != 0 {
			ss.refuseAll(l, c, joins, why, retry)
			return
		}
	}
	for i := range joins {
		joins[i].removals = l.g.cfg.Removals.Count()
	}
	ss.CheckAndJoin(l, c, joins)
}

// CheckAndJoin starts any token checks and store reads that the requested subscriptions still need.
// If none are needed, it subscribes c.
func (ss *subscriptions) CheckAndJoin(l *loop, c *conn, joins []Join) {
	switch {
	case !l.g.checker.AreChecked(joins):
		ss.checkInPool(l, c, joins, l.g.checker.Check)
	case ss.review(l, c, joins):
		ss.askBackend(l, c, joins)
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
	ss.refuseSealed(l, c, joins)
	l.refuseRemoved(c, joins)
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
		l.tokens.KeepPass(l, c, s, j.pass)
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
	l.tokens.KeepPass(l, c, s, j.pass)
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
			l.blockedReads.Answer(l, c, read, read.Fail(nil, message.ErrToken), false)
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
