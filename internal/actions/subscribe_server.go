package actions

import (
	"crypto/sha256"

	"gopush/internal/access/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// A server-side subscription is one that a backend has granted. The access rules do not apply to
// it.

// IsServerSide reports whether the client has a server-side subscription to key.
func IsServerSide(s gateway.Session, key string) bool {
	return s.Subscribes(key, gateway.Live) && originOf(s.Subscription(key).Ref()) != byClient
}

// AcknowledgeByCall sets Subscription.AcksByCall in the client's later server-side subscriptions.
func (c *Client) AcknowledgeByCall() { c.acksByCall = true }

// SubscribeGranted is like Subscribe, for a subscription that a backend has granted with the given
// options. A protocol that verifies a signature of its own calls it. The subscription uses the
// connection's device.
func (sv *Service) SubscribeGranted(s gateway.Session, sub *Subscription, options auth.Options, do *gateway.Step) error {
	return sv.subscribeListed(s, sub, options, sv.serverSideRequest(s, sub.Key), do)
}

// serverSideRequest describes a client that a backend subscribes to key now.
func (sv *Service) serverSideRequest(s gateway.Session, key string) grant.Request {
	request := sv.request(s, key, grant.Subscribe)
	request.Credential = message.Credential{}
	request.IsServerSide = true
	return request
}

func (sv *Service) subscribeListed(s gateway.Session, sub *Subscription, options auth.Options, request grant.Request, do *gateway.Step) error {
	err := sv.CheckSubscribe(s, sub.Key, do)
	if err == nil {
		sub.options = options
		sv.addServerJoin(s, sub, byServer, request, do)
	}
	return err
}

// addTokenSubscriptions subscribes the client to the keys that its connection token or the connect
// hook names.
func (sv *Service) addTokenSubscriptions(s gateway.Session, id *Identity, r *ConnectRequest, do *gateway.Step) {
	// The Client keeps the signer and the expiry. The hash lets the records name the token.
	var credential message.Credential
	if len(id.Channels) > 0 && id.Signer != 0 {
		credential = message.Credential{Kind: message.KeyJWT, Hash: sha256.Sum256([]byte(r.Token))}
	}

	for _, key := range id.Channels {
		request := sv.serverSideRequest(s, key)
		request.Credential = credential
		if id.ByHook {
			request.Since = id.askedAt
		}

		switch {
		case !s.Subscribes(key, gateway.Live):
			sv.addServerJoin(s, r.subscription(key, id.Subs[key]), byToken, request, do)
		case originOf(s.Subscription(key).Ref()) == byToken:
			// If there is no grant, the removal or reload that is the cause ends the subscription.
			if g, err := sv.guard.Grant(request); err == nil {
				s.Admit(g)
			}
			s.Subscription(key).SetInfo(string(id.Subs[key].Info))
		}
	}
}

// addPersonalSubscription subscribes the client to the personal key of its user, if there are such
// keys.
func (sv *Service) addPersonalSubscription(s gateway.Session, r *ConnectRequest, do *gateway.Step) {
	prefix := sv.guard.Access().PersonalPrefix
	if prefix == "" || s.User() == "" {
		return
	}
	key := prefix + s.User()
	if err := message.CheckKey(key, s.Limits().MaxKeyBytes); err != nil {
		sv.warnPersonalOnce.Do(func() {
			sv.cfg.Log.Warn("a user gets no personal key, because that key would be invalid", "user", s.User(), "err", err)
		})
	} else if !containsKey(do.Join, key) {
		sv.addServerJoin(s, r.subscription(key, auth.Options{}), byServer, sv.serverSideRequest(s, key), do)
	}
}

// subscription returns the server-side subscription to key that r starts.
func (r *ConnectRequest) subscription(key string, options auth.Options) *Subscription {
	wish := r.Subs[key]
	return &Subscription{Key: key, Note: r.Note, WantsNotices: wish.WantsNotices, Recovery: wish.Recovery, options: options}
}

func (sv *Service) addServerJoin(s gateway.Session, sub *Subscription, origin uint16, request grant.Request, do *gateway.Step) {
	j := gateway.Join{Key: sub.Key, Ref: origin}
	if sub.Roster.Member != nil {
		request.User = sub.Roster.Member.User
	}
	j.GrantRequest = request
	if atSubscriptionLimit(s, do) {
		j.Why = gateway.SubscriberLimit
	}
	sub.Device = clientOf(s).Device()
	sub.AcksByCall = clientOf(s).acksByCall
	sv.applyOptions(&j, sub, request)
	sv.addJoin(s, &j, sub, do)
}
