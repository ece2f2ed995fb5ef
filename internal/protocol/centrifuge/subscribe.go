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
	id         uint32 // of the command; 0: the token of the connection has it
	refreshes  bool   // it subscribes already, and has sent a new token
	recovers   bool
	known      bool // the epoch is ours
	wantsState bool // the client gets its state elsewhere if messages are gone
	offset     int64
	expires    time.Time       // of the token
	data       json.RawMessage // for the answer, from the claim subs of the connection token
}

// asking is what a client has asked for together.
type asking struct {
	all    []asked // in the order of the joins
	answer *reply  // to connect or refresh, which waits for the subscriptions; nil: there is none
}

// The values of gateway.Join.Ref say who made a subscription.
const (
	byClient = iota // with the command subscribe, which the rules have to allow
	byServer        // because the connection token names the key
)

// hasState is the bit of subscribeRequest.Flag of clients that can fetch the state of a channel.
const hasState = 1 << 1

// subscribe takes the command cmd, of n bytes, and those behind it in in that subscribe, too. It returns their length.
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

// maxTogether is how many subscriptions are checked together: a message may ask for very many.
const maxTogether = 128

// ask adds a subscription to those of do, or returns why the client cannot have it.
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

// ErrRules is what a subscription fails with that is not allowed with any token. It wraps message.ErrToken.
var ErrRules = fmt.Errorf("%w: the setting rules does not allow it", message.ErrToken)

// isFull reports whether the connection's current subscriptions, together with those requested in
// do.Join, reach the limit of subscriptions.
func isFull(s gateway.Session, do *gateway.Step) bool {
	most := s.Limits().MaxSubscriptions
	return most > 0 && s.Subscriptions()+len(do.Join) >= most
}

// deny has the gateway refuse a subscription, and remember why.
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

// may reports whether c is one of who, for a key.
func (c *client) may(s gateway.Session, who auth.Who, key string) bool {
	return who.Has(c.user, s.HasToken(key))
}

// isOurEpoch reports whether a position with this epoch is the ID of a message. Positions from
// another server have another epoch.
func isOurEpoch(e string) bool { return e == "" || e == epoch }

// add has the gateway subscribe c.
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

// claimsOf returns what a JWT says. Its signature is not checked.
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
		return errNotAvailable // relay = off, and these clients cannot be sent elsewhere
	}
	return errInternal
}

// failureOf returns how a client is told of an error.
func failureOf(err error) *failure {
	switch {
	case errors.Is(err, auth.ErrExpired):
		return errExpired
	case errors.Is(err, message.ErrToken), errors.Is(err, message.ErrUnknownKey):
		return errDenied
	}
	return errInternal
}

// refreshSubscription takes a new token for a subscription. Some SDKs leave out the channel.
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

// Ended has the client subscribe again: with a new token, if the one that it had was no good any more.
func (*Protocol) Ended(s gateway.Session, dst []byte, key string, why gateway.Reason) (notice []byte, stays bool) {
	end := &ending{2500, "insufficient state"}
	if why == gateway.TokenRefused || why == gateway.KeyUnknown || why == gateway.Kicked {
		end = &ending{2501, "expired"}
	}
	return s.State().(*client).form.append(dst, &reply{Push: &push{Channel: key, Unsubscribe: end}}), true
}
