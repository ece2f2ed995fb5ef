package centrifuge

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"gopush/internal/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// verifiedToken is the result of checking a connection token.
type verifiedToken struct {
	auth.Connection
	err error
}

// connect answers the first command of a client.
func (p *Protocol) connect(s gateway.Session, c *client, cmd *command, do *gateway.Step) (answer *reply, ok bool) {
	if c.isConnected {
		do.Close = gateway.BadCommand
		return nil, true
	}
	v, ok := p.verify(s, c, cmd.Connect.Token, do)
	switch {
	case !ok:
		return nil, false
	case v.err != nil:
		return refuseToken(s, v, cmd.Connect.Token, do), true
	}
	s.SetIdentity(message.Identity{User: v.User, Info: string(v.Info)})
	c.isConnected, c.signer, c.expires = true, v.Signer, unixSeconds(v.Expires)
	if s.SetListenOnly(); v.Signer != 0 {
		s.Prove()
	}
	setNextPing(s, rand.N(p.cfg.Ping)+time.Second) // The random delay spreads pings over time.
	c.schedule(s)
	r := &connectResult{Client: s.ClientID(), Version: serverVersion, Ping: uint32(p.cfg.Ping / time.Second), Pong: c.format.isFrame()}
	r.Expires, r.TTL = refreshTTL(v.Expires)
	if c.stream != nil {
		r.Session, r.Node = c.stream.session(s), p.cfg.Node
	}
	return p.syncServerSubscriptions(s, c, cmd.Connect.Token, v, cmd.Connect.Subs, &reply{ID: cmd.ID, Connect: r}, do), true
}

// refresh replaces the connection token. The client keeps only those server-side subscriptions that
// the new token names.
func (p *Protocol) refresh(s gateway.Session, c *client, cmd *command, do *gateway.Step) (answer *reply, ok bool) {
	token := cmd.Refresh.Token
	if token == "" {
		return &reply{Error: ErrBadRequest}, true
	}
	v, ok := p.verify(s, c, token, do)
	switch {
	case !ok:
		return nil, false
	case v.err != nil:
		return refuseToken(s, v, token, do), true
	case v.User != s.User():
		s.ReportRefusal(v.Channels, token, gateway.TokenRefused, auth.ErrOtherUser)
		return &reply{Error: ErrDenied}, true
	}
	c.signer, c.expires = v.Signer, unixSeconds(v.Expires)
	r := &refreshResult{Client: s.ClientID(), Version: serverVersion}
	r.Expires, r.TTL = refreshTTL(v.Expires)
	return p.syncServerSubscriptions(s, c, token, v, nil, &reply{ID: cmd.ID, Refresh: r}, do), true
}

// verify checks a connection token. The check may block, so the first call starts it and returns
// false. The gateway then passes the same command again, and the second call returns the result.
func (p *Protocol) verify(s gateway.Session, c *client, token string, do *gateway.Step) (v *verifiedToken, ok bool) {
	v, c.verified = c.verified, nil
	switch {
	case v != nil && v.err != nil:
		return v, true
	// This case accepts a finished token check only if the token's signer is still trusted. If the
	// JWT keys changed during the check and the signer is no longer trusted, the code below checks
	// the token again.
	case v != nil && p.cfg.JWT.Trusts(v.Signer):
		v.err = checkChannels(v.Channels, s.Limits())
		return v, true
	case token == "" || !p.cfg.JWT.Enabled():
		return &verifiedToken{}, true
	}
	do.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		found := new(verifiedToken)
		found.Connection, found.err = p.cfg.JWT.Connection(ctx, token)
		return dst, func(gateway.Session) { c.verified = found }
	}
	return nil, false
}

// checkChannels returns an error if a connection token names more channels than a connection may
// subscribe to, or a channel that is not a valid key.
func checkChannels(channels []string, limits *gateway.Limits) error {
	if limit := limits.MaxSubscriptions; limit > 0 && len(channels) > limit {
		return fmt.Errorf("%w: it names %d channels, and max_subscriptions_per_connection is %d", auth.ErrMalformed, len(channels), limit)
	}
	for _, key := range channels {
		if err := message.CheckKey(key, limits.MaxKeyBytes); err != nil {
			return fmt.Errorf("%w: claim channels or subs: %v", auth.ErrMalformed, err)
		}
	}
	return nil
}

// refuseToken answers a client whose connection token was not accepted, and records the cause. If
// the answer is error 109 (token expired), the client fetches a new token.
func refuseToken(s gateway.Session, v *verifiedToken, token string, do *gateway.Step) *reply {
	f, reason := tokenError(v.err), gateway.TokenRefused
	if f.Temporary {
		reason = gateway.AuthFailed
	}
	s.ReportRefusal(v.Channels, token, reason, v.err)
	if f == ErrDenied {
		do.Close = gateway.TokenRefused
		return nil
	}
	return &reply{Error: f}
}

// syncServerSubscriptions subscribes c to the keys that its connection token names (server-side
// subscriptions), and ends the server-side subscriptions to all other keys. The token grants access
// to its keys, so the access rules are not checked. New subscriptions start at the positions that
// the client has sent.
//
// The parameter "answer" is the reply to the connect or refresh command. If there are no new
// subscriptions, that reply is returned. Otherwise the result is nil, and Joined sends the reply
// later.
func (p *Protocol) syncServerSubscriptions(s gateway.Session, c *client, token string, v *verifiedToken, positions map[string]*subscribeRequest, answer *reply, do *gateway.Step) *reply {
	for _, key := range s.Names(gateway.Live) {
		if _, isNamed := slices.BinarySearch(v.Channels, key); !isNamed && s.Ref(key) == byServer {
			c.endSubscription(s, key, endUnsubscribed, do)
		}
	}
	if len(v.Channels) == 0 {
		return answer
	}
	c.pending = &pendingBatch{answer: answer}
	pass := message.VerifiedToken{Hash: sha256.Sum256([]byte(token))}
	for _, key := range v.Channels {
		if s.Subscribes(key, gateway.Live) {
			if s.Ref(key) == byServer {
				s.Admit(key, pass)
			}
			continue
		}
		r := positions[key]
		if r == nil {
			r = &subscribeRequest{}
		}
		j := gateway.Join{Key: key, Ref: byServer}
		j.Admit(pass)
		if atSubscriptionLimit(s, do) {
			j.Why = gateway.SubscriberLimit
		}
		p.addJoin(c, &j, pendingSubscription{data: v.Data[key]}, r, do)
	}
	if len(do.Join) == 0 {
		c.pending = nil
		return answer
	}
	return nil
}

// unixSeconds returns t in Unix seconds, or 0 if t is zero or too far in the future.
func unixSeconds(t time.Time) uint32 {
	if t.IsZero() || t.Unix() > math.MaxUint32 {
		return 0
	}
	return uint32(max(t.Unix(), 1))
}

// refreshTTL returns the number of seconds after which a client should send a new token. The result
// is shorter than the remaining lifetime of the current token, because clients start to fetch a new
// token only when all these seconds have passed.
func refreshTTL(expires time.Time) (doesExpire bool, seconds uint32) {
	if expires.IsZero() {
		return false, 0
	}
	left := time.Until(expires)
	left -= min(refreshGracePeriod, left/3)
	return true, uint32(max(left/time.Second, 1))
}
