package actions

import (
	"context"
	"errors"
	"math"
	"time"

	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
)

// A connection expires at the time that its token or a backend has set. Either the client sends a
// new token before that, or the server asks the refresh hook. In the same way, the server asks the
// sub_refresh hook about a subscription for which a backend has set an end.
//
// A connection has one timer, gateway.Session.SetDue. It is set for the next ping, or for the next
// expiry if that comes first. The time of the next ping is kept in gateway.Session.Period.

const (
	refreshGracePeriod = 25 * time.Second // extra time to refresh a token that has expired
	// refreshRetryDelay is how long a connection or subscription continues if its hook fails. An
	// outage of the backend then disconnects nobody.
	refreshRetryDelay = time.Minute
	// maxSubRefreshes limits the calls of the sub_refresh hook that a connection starts per second.
	maxSubRefreshes = 16
)

// Due handles whatever has expired, and reports whether the protocol must now send a ping and call
// SchedulePing. It closes the connection if the client has not identified itself.
func (sv *Service) Due(s gateway.Session, do *gateway.Step) (mustPing bool) {
	c := clientOf(s)
	if !c.isIdentified {
		do.Close = gateway.FirstPacketTimeout
		return false
	}
	sv.expire(s, c, do)
	if do.Close != 0 {
		return false
	}
	mustPing = s.Now() >= s.Period()
	if !mustPing {
		c.schedule(s)
	}
	return mustPing
}

// SchedulePing sets the time after which Service.Due asks for the next ping. The protocol must also
// call it after Service.Identify.
func (c *Client) SchedulePing(s gateway.Session, after time.Duration) {
	s.SetPeriod(s.Now() + uint32(after/time.Second))
	c.schedule(s)
}

// PostponePing adds d to the time that SchedulePing has set. The timer stays as it is, because
// Service.Due sets it again if it fires early.
func (*Client) PostponePing(s gateway.Session, d time.Duration) {
	s.SetPeriod(s.Period() + uint32(d/time.Second))
}

// schedule sets the connection's timer.
func (c *Client) schedule(s gateway.Session) {
	wait := time.Duration(int64(s.Period())-int64(s.Now())) * time.Second
	if next := c.nextExpiry(); next != math.MaxInt64 {
		wait = min(wait, time.Until(time.Unix(next, 0)))
	}
	if wait > 0 {
		s.SetDue(wait)
	} else {
		s.SetOverdue()
	}
}

// nextExpiry returns the earliest Unix time at which the connection or one of its subscriptions
// expires, or math.MaxInt64.
func (c *Client) nextExpiry() int64 {
	next := c.deadline()
	if c.extra != nil {
		for _, expires := range c.extra.expiries {
			next = min(next, expires)
		}
	}
	return next
}

var _ gateway.Expiring = (*Client)(nil)

// HasExpired implements gateway.Expiring.
func (c *Client) HasExpired() bool { return time.Now().Unix() >= c.nextExpiry() }

// expireAt sets the time at which the connection expires. The zero time, or a time too far in the
// future, means never.
func (c *Client) expireAt(s gateway.Session, t time.Time) {
	c.expires = 0
	if !t.IsZero() && t.Unix() <= math.MaxUint32 {
		c.expires = uint32(max(t.Unix(), 1))
	}
	c.schedule(s)
}

// deadline returns the Unix time at which the server must act on the expiry of the connection, or
// math.MaxInt64 if it does not expire.
func (c *Client) deadline() int64 {
	switch {
	case c.expires == 0:
		return math.MaxInt64
	case c.serverRefreshes:
		return int64(c.expires)
	}
	return int64(c.expires) + int64(refreshGracePeriod/time.Second)
}

// refreshTime returns when a client should replace a token with the given expiry, or the zero time
// for never. The result lies before the expiry, because the client only then starts to fetch a new
// token.
func refreshTime(expires time.Time) time.Time {
	if expires.IsZero() {
		return expires
	}
	return expires.Add(-min(refreshGracePeriod, time.Until(expires)/3))
}

// expire refreshes or ends the connection and its subscriptions if they have expired.
func (sv *Service) expire(s gateway.Session, c *Client, do *gateway.Step) {
	now := time.Now()
	if now.Unix() >= c.deadline() {
		if !c.serverRefreshes || !sv.guard.Hooks.Has(hooks.Refresh) {
			c.close(ErrExpired, gateway.TokenRefused, do)
			return
		}
		sv.refreshByHook(s, c, now.Add(refreshRetryDelay))
	}
	if c.extra == nil {
		return
	}
	started := 0
	for key, expires := range c.extra.expiries {
		switch {
		case now.Unix() < expires:
		case !sv.guard.Hooks.HasFor(hooks.SubRefresh, key):
			sv.expireSubscription(s, key, do)
		case started < maxSubRefreshes:
			started++
			sv.refreshSubscriptionByHook(s, c, key, now.Add(refreshRetryDelay))
		}
	}
}

// refreshByHook asks the backend whether the connection may stay. If the backend does not answer,
// it is asked again at the time "retry".
func (sv *Service) refreshByHook(s gateway.Session, c *Client, retry time.Time) {
	c.expireAt(s, retry)
	from := sv.caller(s, "")
	callHook(s, s.Defer(0), func(ctx context.Context) step {
		result, err := sv.guard.Hooks.Refresh(ctx, from)
		return func(s gateway.Session, do *gateway.Step) {
			switch cause := disconnectOf(err); {
			case cause != nil:
				c.close(cause, gateway.Disconnected, do)
			case hasExpired(&result, err), c.failsAlone("", err):
				c.close(ErrExpired, gateway.TokenRefused, do)
			case err == nil:
				c.applyRefresh(s, &result)
			}
		}
	}, doNothing)
}

func (c *Client) applyRefresh(s gateway.Session, result *hooks.Refreshed) {
	if result.Info != nil {
		identity := s.Identity()
		identity.Info = string(result.Info)
		s.SetIdentity(identity)
	}
	if result.Meta != nil {
		c.setMeta(result.Meta)
		s.SetStateSize(len(result.Meta))
	}
	c.expireAt(s, result.Expires)
}

// refreshSubscriptionByHook is like refreshByHook, but for the subscription to key.
func (sv *Service) refreshSubscriptionByHook(s gateway.Session, c *Client, key string, retry time.Time) {
	c.setExpiry(key, retry)
	from := sv.caller(s, key)
	callHook(s, s.Defer(len(key)), func(ctx context.Context) step {
		result, err := sv.guard.Hooks.SubRefresh(ctx, from, key)
		return func(s gateway.Session, do *gateway.Step) {
			switch cause := disconnectOf(err); {
			case cause != nil:
				c.close(cause, gateway.Disconnected, do)
			case c.extra.expiries[key] != retry.Unix(): // The subscription has ended meanwhile.
			case hasExpired(&result, err), c.failsAlone(key, err):
				sv.expireSubscription(s, key, do)
			case err == nil:
				if result.Info != nil {
					s.Subscription(key).SetInfo(string(result.Info))
				}
				c.setExpiry(key, result.Expires)
				c.schedule(s)
			}
		}
	}, doNothing)
}

func doNothing(gateway.Session, *gateway.Step) {}

// hasExpired reports whether the answer of a refresh hook means that the connection or subscription
// has expired. After an expiry, the client connects or subscribes again, so a backend that answers
// 401 by mistake does not sign the user out.
func hasExpired(result *hooks.Refreshed, err error) bool {
	if refusal, ok := errors.AsType[*hooks.Refusal](err); ok {
		return !refusal.Temporary
	}
	return errors.Is(err, hooks.ErrUnauthorized) || err == nil && result.Expired
}

// failsAlone records the outcome of a refresh of key, which is empty for the connection. It reports
// whether the hook has crashed twice, although it has served other users in between. That is no
// outage, so the client must not keep its access.
func (c *Client) failsAlone(key string, err error) bool {
	if err == nil {
		c.forgetCrash(key)
	}
	crash := hooks.CrashOf(err)
	if crash == nil {
		return false
	}

	if c.ensureExtra().crashes == nil {
		c.extra.crashes = map[string]time.Time{}
	}
	previous, isRepeated := c.extra.crashes[key]
	c.extra.crashes[key] = crash.At
	return isRepeated && crash.OthersServedAt.After(previous)
}

func (c *Client) forgetCrash(key string) {
	if c.extra != nil {
		delete(c.extra.crashes, key)
	}
}

// expireSubscription ends the subscription to key so that the client tries to get it again. A
// client gets the subscriptions that the server starts only when it connects, so for these the
// connection is closed.
func (sv *Service) expireSubscription(s gateway.Session, key string, do *gateway.Step) {
	if originOf(s.Subscription(key).Ref()) == byClient {
		sv.endSubscription(s, key, ErrExpired, do)
	} else {
		clientOf(s).close(ErrSubscriptionExpired, gateway.TokenRefused, do)
	}
}
