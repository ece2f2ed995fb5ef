package centrifuge

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"gopush/internal/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// asked is a subscription that a client has asked for.
type asked struct {
	id         uint32 // the command's ID; 0 for a server-side subscription
	refreshes  bool   // the request only replaces the token of an existing subscription
	recovers   bool
	known      bool // the client's position has this server's epoch
	wantsState bool // the client reloads its state elsewhere if messages are lost
	offset     int64
	expires    time.Time       // when the token expires
	data       json.RawMessage // data for the answer, from the connection token's subs claim
}

// asking is a batch of subscriptions that are checked together.
type asking struct {
	all    []asked // in the order of the joins
	answer *reply  // the connect or refresh answer that waits for this batch, or nil
}

// The values of gateway.Join.Ref say who made a subscription.
const (
	byClient = iota // with the command subscribe, which the rules have to allow
	byServer        // because the connection token names the key
)

// hasState is the bit in subscribeRequest.Flag that a client sets if it can fetch the state of a
// channel by itself.
const hasState = 1 << 1

// subscribe handles the subscribe command cmd, which occupies the first n bytes of in, and the
// subscribe commands that directly follow it. It returns the number of bytes consumed.
func (p *Protocol) subscribe(s gateway.Session, c *client, cmd *command, in []byte, n int, do *gateway.Step) int {
	c.asking = nil
	for used, commands := n, 1; ; commands++ {
		if f := p.ask(s, c, cmd.ID, cmd.Subscribe, do); f != nil {
			do.Reply = c.form.append(do.Reply, &reply{ID: cmd.ID, Error: f})
		}
		if used == len(in) || commands == maxTogether {
			return used
		}
		next, size, err := c.next(in[used:])
		if err != nil || next.Subscribe == nil {
			return used
		}
		cmd = &next
		used += size
	}
}

// maxTogether limits the number of subscriptions that are checked together, because one WebSocket
// message may request very many.
const maxTogether = 128

// ask adds the requested subscription to do.Join, or returns the reason why the request is invalid.
func (p *Protocol) ask(s gateway.Session, c *client, id uint32, r *subscribeRequest, do *gateway.Step) *failure {
	key := r.Channel
	switch {
	case message.CheckKey(key, s.Limits().MaxKeyBytes) != nil, len(r.Filter) > 0 && string(r.Filter) != "null":
		return errBadRequest
	case r.Type != 0:
		return errNotAvailable
	case s.Subscribes(key, gateway.Live), asksFor(do.Join, key):
		return errSubscribed
	case isFull(s, do):
		return errLimit
	}
	if r.JoinLeave {
		p.warnJoins.Do(func() {
			p.cfg.Log.Warn("a client asked for joins and leaves, which are not supported: it receives only messages", "key", key)
		})
	}
	j := gateway.Join{Key: key, Token: r.Token, Secret: true}
	rule := p.cfg.Rules().ForUser(key, c.user)
	switch {
	case !rule.Subscribe.Has(c.user, true):
		p.deny(c, &j, ErrRules, id, r, do)
		return nil
	case !rule.Subscribe.Has(c.user, r.Token != ""):
		p.deny(c, &j, message.ErrToken, id, r, do)
		return nil
	}
	if r.Token == "" || !rule.UsesToken() {
		j.Admit(message.Pass{})
		p.add(c, &j, asked{id: id}, r, do)
		return nil
	}
	claims, isJWT := p.claimsOf(r.Token)
	if isJWT && claims.User != c.user {
		p.deny(c, &j, auth.ErrOtherUser, id, r, do)
		return nil
	}
	p.add(c, &j, asked{id: id, expires: claims.Expires}, r, do)
	return nil
}

// ErrRules is the error for a subscription that the rules forbid, whatever token the client sends.
// It wraps message.ErrToken.
var ErrRules = fmt.Errorf("%w: the setting rules does not allow it", message.ErrToken)

// isFull reports whether the connection's current subscriptions, together with those requested in
// do.Join, reach the limit of subscriptions.
func isFull(s gateway.Session, do *gateway.Step) bool {
	most := s.Limits().MaxSubscriptions
	return most > 0 && s.Subscriptions()+len(do.Join) >= most
}

// deny tells the gateway to refuse a subscription and to record the reason.
func (p *Protocol) deny(c *client, j *gateway.Join, why error, id uint32, r *subscribeRequest, do *gateway.Step) {
	j.Why, j.Err = gateway.TokenRefused, why
	p.add(c, j, asked{id: id}, r, do)
}

func asksFor(joins []gateway.Join, key string) bool {
	for i := range joins {
		if joins[i].Key == key {
			return true
		}
	}
	return false
}

// may reports whether c belongs to the clients that who allows for key.
func (c *client) may(s gateway.Session, who auth.Who, key string) bool {
	return who.Has(c.user, s.HasToken(key))
}

// isOurEpoch reports whether a position with this epoch is the ID of a message. Positions from
// another server have another epoch.
func isOurEpoch(e string) bool { return e == "" || e == epoch }

// add asks the gateway to subscribe c, and remembers the request for the answer.
func (p *Protocol) add(c *client, j *gateway.Join, a asked, r *subscribeRequest, do *gateway.Step) {
	a.recovers, a.offset, a.wantsState = r.Recover, int64(r.Offset), r.Flag&hasState != 0
	a.known = isOurEpoch(r.Epoch)
	if c.asking == nil {
		c.asking = new(asking)
	}
	j.Encoding = c.form
	if a.recovers && a.known {
		j.Resume, j.Check, j.After = true, true, a.offset
	}
	c.asking.all = append(c.asking.all, a)
	do.Join = append(do.Join, *j)
}

// claimsOf returns the claims of a JWT without checking its signature.
func (p *Protocol) claimsOf(token string) (claims auth.Subscription, isJWT bool) {
	if !p.cfg.JWT.Enabled() {
		return claims, false
	}
	return p.cfg.JWT.Peek(token)
}

func failureOfJoin(j *gateway.Join) *failure {
	switch j.Why {
	case gateway.SubscriberLimit:
		return errLimit
	case gateway.TokenRefused, gateway.KeyUnknown:
		return failureOf(j.Err)
	case gateway.Busy:
		return errBusy
	case gateway.WrongNode:
		return errNotAvailable // Relaying is off, and these clients cannot be redirected.
	}
	return errInternal
}

// failureOf converts the error of a token check to a protocol error.
func failureOf(err error) *failure {
	switch {
	case errors.Is(err, auth.ErrExpired):
		return errExpired
	case errors.Is(err, message.ErrToken), errors.Is(err, message.ErrUnknownKey):
		return errDenied
	}
	return errInternal
}

// refreshSubscription handles a new token for a subscription. Some SDKs omit the channel, which is
// then taken from the token.
func (p *Protocol) refreshSubscription(s gateway.Session, c *client, cmd *command, do *gateway.Step) *reply {
	r := cmd.SubRefresh
	claims, isJWT := p.claimsOf(r.Token)
	key := cmp.Or(r.Channel, claims.Key)
	switch {
	case !s.Subscribes(key, gateway.Live):
		return &reply{Error: errBadRequest}
	case r.Token == "":
		s.ReportRefusal([]string{key}, "", gateway.TokenRefused, message.ErrToken)
		return &reply{Error: errDenied}
	case isJWT && claims.User != c.user:
		s.ReportRefusal([]string{key}, r.Token, gateway.TokenRefused, auth.ErrOtherUser)
		return &reply{Error: errDenied}
	}
	c.asking = &asking{all: []asked{{id: cmd.ID, refreshes: true, expires: claims.Expires}}}
	do.Join = []gateway.Join{{Key: key, Token: r.Token, Secret: true, Encoding: c.form}}
	return nil
}

func refreshed(j *gateway.Join, a *asked) *reply {
	if j.Why != 0 {
		return &reply{ID: a.id, Error: failureOfJoin(j)}
	}
	r := &refreshResult{}
	r.Expires, r.TTL = ttl(a.expires)
	return &reply{ID: a.id, SubRefresh: r}
}

// Ended tells the client to subscribe again. If the old token is no longer valid or the client was
// kicked, the code makes the client fetch a new token first.
func (*Protocol) Ended(s gateway.Session, dst []byte, key string, why gateway.Reason) (notice []byte, stays bool) {
	end := &ending{2500, "insufficient state"}
	if why == gateway.TokenRefused || why == gateway.KeyUnknown || why == gateway.Kicked {
		end = &ending{2501, "expired"}
	}
	return s.State().(*client).form.append(dst, &reply{Push: &push{Channel: key, Unsubscribe: end}}), true
}
