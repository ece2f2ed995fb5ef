package centrifuge

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"gopush/internal/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// pendingSubscription is a subscription that a client has asked for.
type pendingSubscription struct {
	id         uint32 // the command's ID; 0 for a server-side subscription
	isRefresh  bool   // the request only replaces the token of an existing subscription
	recovers   bool
	knownEpoch bool // the position that the client sent came from gopush; see isOurEpoch
	// wantsState means that the client wants an error if messages were lost, so that it can reload
	// its state from the application's backend.
	wantsState bool
	offset     int64
	expires    time.Time    // when the token expires
	endsAt     time.Time    // when a backend wants the subscription to end; zero means never
	data       []byte       // from the backend; sent to the client with the confirmation of the subscription
	info       string       // the subscriber's chan_info
	done       func(*Error) // called with the outcome of a subscription that Protocol.Subscribe started
}

// pendingBatch is a batch of subscriptions that are checked together.
type pendingBatch struct {
	subscriptions []pendingSubscription // in the same order as gateway.Step.Join
	// If a connect or refresh command started this batch, the field answer holds the reply to that
	// command until the batch is finished. Otherwise the field is nil.
	answer *reply
}

// These constants say whether the client or the server started a subscription. They are stored in
// gateway.Join.Ref.
const (
	byClient = iota // the client sent a subscribe command; the access rules apply
	byServer        // the server subscribed the client, because its connection token names the key
	byAPI           // a backend subscribed the client; see Protocol.Subscribe
)

// hasState is a bit in subscribeRequest.Flag. A client sets it if, after losing messages, it can
// reload the state of the channel from the application's backend.
const hasState = 1 << 1

// subscribe handles the subscribe command cmd, which occupies the first n bytes of in, and the
// subscribe commands that directly follow it. It returns the number of bytes consumed.
func (p *Protocol) subscribe(s gateway.Session, c *client, cmd *command, in []byte, n int, do *gateway.Step) int {
	c.pending = nil
	for used, commands := n, 1; ; commands++ {
		if f := p.requestSubscription(s, c, cmd.ID, cmd.Subscribe, do); f != nil {
			do.Reply = c.format.appendReply(do.Reply, &reply{ID: cmd.ID, Error: f})
		}
		if used == len(in) || commands == maxBatchSize {
			return used
		}
		next, size, err := c.parseNext(in[used:])
		if err != nil || next.Subscribe == nil {
			return used
		}
		cmd = &next
		used += size
	}
}

// maxBatchSize limits the number of subscriptions that are checked together, because one WebSocket
// message may request very many.
const maxBatchSize = 128

// requestSubscription asks the gateway for the subscription r, by adding it to do.Join. If the
// request is invalid, requestSubscription returns the error for the client instead.
func (p *Protocol) requestSubscription(s gateway.Session, c *client, id uint32, r *subscribeRequest, do *gateway.Step) *Error {
	key := r.Channel
	switch {
	case message.CheckKey(key, s.Limits().MaxKeyBytes) != nil, len(r.Filter) > 0 && string(r.Filter) != "null":
		return ErrBadRequest
	case r.Type != 0:
		return ErrNotAvailable
	case s.Subscribes(key, gateway.Live), containsKey(do.Join, key):
		return errSubscribed
	case atSubscriptionLimit(s, do):
		return ErrLimit
	}
	if r.JoinLeave {
		p.warnJoinsOnce.Do(func() {
			p.cfg.Log.Warn("a client asked for joins and leaves, which are not supported: it receives only messages", "key", key)
		})
	}
	j := gateway.Join{Key: key, Token: r.Token, Secret: true}
	rule := p.cfg.Rules().ForUser(key, s.User())
	switch {
	case !rule.Subscribe.Includes(s.User(), true):
		p.deny(c, &j, ErrRules, id, r, do)
		return nil
	case !rule.Subscribe.Includes(s.User(), r.Token != ""):
		p.deny(c, &j, message.ErrToken, id, r, do)
		return nil
	}
	if r.Token == "" || !rule.UsesToken() {
		j.Admit(message.VerifiedToken{})
		p.addJoin(c, &j, pendingSubscription{id: id}, r, do)
		return nil
	}
	claims, isJWT := p.peekClaims(r.Token)
	if isJWT && claims.User != s.User() {
		p.deny(c, &j, auth.ErrOtherUser, id, r, do)
		return nil
	}
	p.addJoin(c, &j, pendingSubscription{id: id, expires: claims.Expires}, r, do)
	return nil
}

// ErrRules is the error for a subscription that the access rules forbid, whatever token the client
// sends. It wraps message.ErrToken.
var ErrRules = fmt.Errorf("%w: the setting rules does not allow it", message.ErrToken)

// atSubscriptionLimit reports whether the connection's current subscriptions, together with those
// requested in do.Join, reach the limit of subscriptions.
func atSubscriptionLimit(s gateway.Session, do *gateway.Step) bool {
	limit := s.Limits().MaxSubscriptions
	return limit > 0 && s.Subscriptions()+len(do.Join) >= limit
}

// deny tells the gateway to refuse a subscription and to record the reason.
func (p *Protocol) deny(c *client, j *gateway.Join, reason error, id uint32, r *subscribeRequest, do *gateway.Step) {
	j.Why, j.Err = gateway.TokenRefused, reason
	p.addJoin(c, j, pendingSubscription{id: id}, r, do)
}

func containsKey(joins []gateway.Join, key string) bool {
	for i := range joins {
		if joins[i].Key == key {
			return true
		}
	}
	return false
}

// isAllowed reports whether c belongs to the class of clients that is allowed for key.
func (c *client) isAllowed(s gateway.Session, allowed auth.ClientClass, key string) bool {
	return allowed.Includes(s.User(), s.HasToken(key))
}

// isOurEpoch reports whether a client's position with the epoch e came from gopush, so that its
// offset is a message ID. Positions from other servers, such as Centrifugo, have other epochs.
func isOurEpoch(e string) bool { return e == "" || e == Epoch }

// addJoin asks the gateway to subscribe c. It saves the details of the request in c.pending, so
// that Joined can answer the request later.
func (p *Protocol) addJoin(c *client, j *gateway.Join, a pendingSubscription, r *subscribeRequest, do *gateway.Step) {
	a.recovers, a.offset, a.wantsState = r.Recover, int64(r.Offset), r.Flag&hasState != 0
	a.knownEpoch = isOurEpoch(r.Epoch)
	if c.pending == nil {
		c.pending = new(pendingBatch)
	}
	j.Encoding = c.format
	if a.recovers && a.knownEpoch {
		j.Resume, j.Check, j.After = true, true, a.offset
	}
	c.pending.subscriptions = append(c.pending.subscriptions, a)
	do.Join = append(do.Join, *j)
}

// peekClaims returns the claims of a JWT without checking its signature.
func (p *Protocol) peekClaims(token string) (claims auth.Subscription, isJWT bool) {
	if !p.cfg.JWT.Enabled() {
		return claims, false
	}
	return p.cfg.JWT.Peek(token)
}

func joinError(j *gateway.Join) *Error {
	switch j.Why {
	case gateway.SubscriberLimit:
		return ErrLimit
	case gateway.TokenRefused, gateway.KeyUnknown:
		return tokenError(j.Err)
	case gateway.Busy:
		return errBusy
	case gateway.WrongNode:
		// Another node owns the key, and this node does not relay the messages of other nodes. The
		// Centrifuge protocol cannot redirect the client to the owner.
		return ErrNotAvailable
	}
	return ErrInternal
}

// tokenError converts the error of a token check to a protocol error.
func tokenError(err error) *Error {
	switch {
	case errors.Is(err, auth.ErrExpired):
		return errExpired
	case errors.Is(err, message.ErrToken), errors.Is(err, message.ErrUnknownKey):
		return ErrDenied
	}
	return ErrInternal
}

// refreshSubscription handles a new token for a subscription. Some SDKs omit the channel from the
// command. In that case, the channel is taken from the token.
func (p *Protocol) refreshSubscription(s gateway.Session, c *client, cmd *command, do *gateway.Step) *reply {
	r := cmd.SubRefresh
	claims, isJWT := p.peekClaims(r.Token)
	key := cmp.Or(r.Channel, claims.Key)
	switch {
	case !s.Subscribes(key, gateway.Live):
		return &reply{Error: ErrBadRequest}
	case r.Token == "":
		s.ReportRefusal([]string{key}, "", gateway.TokenRefused, message.ErrToken)
		return &reply{Error: ErrDenied}
	case isJWT && claims.User != s.User():
		s.ReportRefusal([]string{key}, r.Token, gateway.TokenRefused, auth.ErrOtherUser)
		return &reply{Error: ErrDenied}
	}
	c.pending = &pendingBatch{subscriptions: []pendingSubscription{{id: cmd.ID, isRefresh: true, expires: claims.Expires}}}
	do.Join = []gateway.Join{{Key: key, Token: r.Token, Secret: true, Encoding: c.format}}
	return nil
}

func subRefreshReply(j *gateway.Join, a *pendingSubscription) *reply {
	if j.Why != 0 {
		return &reply{ID: a.id, Error: joinError(j)}
	}
	r := &refreshResult{}
	r.Expires, r.TTL = refreshTTL(a.expires)
	return &reply{ID: a.id, SubRefresh: r}
}

// Ended tells the client that its subscription to key has ended and that it should subscribe again.
// If the subscription's token is no longer valid or an admin has kicked the client, Ended uses the
// unsubscribe code 2501, which makes the client fetch a new token first.
func (*Protocol) Ended(s gateway.Session, dst []byte, key string, reason gateway.Reason) (notice []byte, keepOpen bool) {
	c, end := s.State().(*client), endInsufficientState
	if reason == gateway.TokenRefused || reason == gateway.KeyUnknown || reason == gateway.Kicked {
		end = endTokenExpired
	}
	c.forget(key)
	return c.format.appendReply(dst, &reply{Push: &push{Channel: key, Unsubscribe: end}}), true
}
