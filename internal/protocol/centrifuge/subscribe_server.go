package centrifuge

import (
	"crypto/sha256"
	"slices"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// A server-side subscription is one that the client has not asked for. The access rules do not
// apply to it. A client that reconnects sends its positions in these subscriptions with the connect
// command, and the parameter "positions" of the functions below holds them by key.

// addTokenSubscriptions subscribes c to the keys that its connection token or the connect hook
// names.
func (p *Protocol) addTokenSubscriptions(s gateway.Session, c *client, token string, v *credentials, positions map[string]*subscribeRequest, do *gateway.Step) {
	var pass message.VerifiedToken
	if len(v.Channels) > 0 && !v.byHook {
		pass.Hash = sha256.Sum256([]byte(token))
	}
	for _, key := range v.Channels {
		switch {
		case !s.Subscribes(key, gateway.Live):
			j := gateway.Join{Key: key, Ref: byToken}
			j.Admit(pass)
			p.addServerJoin(s, c, &j, pendingSubscription{Options: v.Subs[key]}, positions[key], do)
		case originOf(s.Ref(key)) == byToken:
			s.Admit(key, pass)
			s.SetKeyInfo(key, string(v.Subs[key].Info))
		}
	}
}

// endOmittedSubscriptions ends the subscriptions that the previous connection token named, unless
// they are among the sorted keys that the new token names.
func (c *client) endOmittedSubscriptions(s gateway.Session, named []string, do *gateway.Step) {
	for _, key := range s.Names(gateway.Live) {
		if _, isNamed := slices.BinarySearch(named, key); !isNamed && originOf(s.Ref(key)) == byToken {
			c.endSubscription(s, key, endUnsubscribed, do)
		}
	}
}

// addPersonalSubscription subscribes c to the personal key of its user, if there are such keys.
func (p *Protocol) addPersonalSubscription(s gateway.Session, c *client, positions map[string]*subscribeRequest, do *gateway.Step) {
	prefix := p.cfg.PersonalPrefix()
	if prefix == "" || s.User() == "" {
		return
	}
	key := prefix + s.User()
	if err := message.CheckKey(key, s.Limits().MaxKeyBytes); err != nil {
		p.warnPersonalOnce.Do(func() {
			p.cfg.Log.Warn("a user gets no personal key, because that key would be invalid", "user", s.User(), "err", err)
		})
		return
	}
	if !containsKey(do.Join, key) {
		j := gateway.Join{Key: key, Ref: byServer}
		j.Admit(message.VerifiedToken{})
		p.addServerJoin(s, c, &j, pendingSubscription{}, positions[key], do)
	}
}

// addServerJoin is addJoin for a server-side subscription. r may be nil.
func (p *Protocol) addServerJoin(s gateway.Session, c *client, j *gateway.Join, a pendingSubscription, r *subscribeRequest, do *gateway.Step) {
	if r == nil {
		r = &subscribeRequest{}
	}
	if atSubscriptionLimit(s, do) {
		j.Why = gateway.SubscriberLimit
	}
	a.device = c.deviceDefaults()
	p.applyOptions(j, &a.Options, r.JoinLeave, presenceRequest(s, j.Key, message.TokenProof))
	p.addJoin(c, j, a, r, do)
}

// answerAfterJoins returns the answer to a connect or refresh command if the command has started no
// subscriptions. Otherwise the result is nil, and Joined sends the answer later.
func (c *client) answerAfterJoins(answer *reply, do *gateway.Step) *reply {
	if len(do.Join) == 0 {
		return answer
	}
	c.pending.answer = answer
	return nil
}
