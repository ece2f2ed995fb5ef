package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/wire/resp"
)

// applyStep translates the step of a command into a step for the gateway.
func (p *Protocol) applyStep(s gateway.Session, c *client, sc *scratch, do *gateway.Step) {
	switch step := &sc.step; step.Kind {
	case command.Done:
		c.updateEncoding(s)
	case command.Close:
		do.Close = gateway.PeerClosed
	case command.Push:
		sc.push[0] = step.Push
		do.Push = sc.push[:]
		if !step.Mute {
			do.Answer = step.Answer
		}
	case command.Work, command.Check:
		if step.Ask != nil {
			p.scheduleAsk(s, c, step, do)
		} else {
			p.scheduleWork(c, step, do)
		}
	case command.Subscribe:
		p.subscribe(s, c, step, do)
	case command.Unsubscribe:
		unsubscribe(s, c, step, do)
	case command.Reset:
		s.UnsubscribeAll()
		s.SetIdentity(message.Identity{})
		s.SetStateSize(c.TokenBytes())
		c.Subscriptions = command.Subscriptions{}
		c.updateEncoding(s)
	case command.Wait:
		p.wait(s, c, step, do)
	}
}

// scheduleWork tells the gateway to run a command on a goroutine that may block.
func (p *Protocol) scheduleWork(c *client, step *command.Step, do *gateway.Step) {
	work, mute, isCheck := step.Work, step.Mute, step.Kind == command.Check
	do.Job.MaxReply, do.Job.Busy = step.MaxReplyBytes, p.busyReply
	if mute {
		do.Job.Busy = nil
	}
	do.Job.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		reply, then := work(ctx, dst)
		if mute {
			reply = dst
		}
		return reply, func(s gateway.Session) {
			user := s.User()
			if then != nil {
				then(c.Session)
				p.renewCredentials(s, c)
			}
			// The command may have been HELLO with AUTH, which can switch between RESP2 and RESP3.
			c.updateEncoding(s)
			p.resetDeadline(s, c)
			// A ban finds connections by their user. So a client that replaces the token of its user
			// must not keep the subscriptions that this token has opened.
			if (isCheck || s.User() != user) && p.hasRevokedSubscription(s, c) {
				s.Disconnect()
			}
		}
	}
	if !isCheck {
		p.requireGrants(step.Grants, !mute, do)
	}
}

// scheduleAsk tells the gateway to ask the backend about the keys of a command.
func (p *Protocol) scheduleAsk(s gateway.Session, c *client, step *command.Step, do *gateway.Step) {
	ask, from := step.Ask, hooks.Caller{Client: s.ClientID(), Transport: "redis", Address: s.Address()}
	do.Job.Busy = p.busyReply
	do.Job.Ask = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		then := ask(ctx, from)
		return dst, func(s gateway.Session) {
			user := s.User()
			then(c.Session)
			p.renewCredentials(s, c)
			if s.User() != user && p.hasRevokedSubscription(s, c) {
				s.Disconnect()
			}
		}
	}
}

// renewCredentials gives the gateway the latest verified token for each key that c subscribes to.
// Each subscription then lasts as long as that token is valid, instead of ending with an older
// token. It also gives the connection the user that the tokens name.
func (p *Protocol) renewCredentials(s gateway.Session, c *client) {
	s.SetIdentity(c.Identity())
	s.SetStateSize(c.TokenBytes())
	if !c.UsesTokens() {
		return
	}
	for _, key := range s.Names(gateway.Live | gateway.Shard) {
		if g, ok := p.server.RenewGrant(c.Session, s.User(), key); ok {
			s.Admit(g)
		}
	}
}

// hasRevokedSubscription reports whether c subscribes to a key that it may no longer access,
// because the key's token was revoked or replaced.
func (p *Protocol) hasRevokedSubscription(s gateway.Session, c *client) bool {
	return slices.ContainsFunc(s.Names(gateway.Live|gateway.Shard), func(key string) bool { return !p.server.MaySubscribe(c.Session, key) })
}

// updateEncoding tells the gateway to use a new encoding for the subscriptions of c if the
// session's message format has changed, for example from RESP2 to RESP3.
func (c *client) updateEncoding(s gateway.Session) {
	if format := c.MessageFormat(command.Channel); format != c.format {
		c.format = format
		s.Encode(c.encoding)
	}
}

// encoding returns the encoding for the messages of a subscription. The parameter "ways" is a bit
// set that says which of SUBSCRIBE, SSUBSCRIBE and PSUBSCRIBE the client used for the key or
// pattern.
func (c *client) encoding(ways gateway.Way) gateway.Encoding {
	switch ways {
	case gateway.Pattern:
		return c.MessageFormat(command.Pattern)
	case gateway.Shard:
		return c.MessageFormat(command.Shard)
	}
	// The format of SUBSCRIBE also applies if the client used both SUBSCRIBE and SSUBSCRIBE for the
	// key.
	return c.MessageFormat(command.Channel)
}

// toGatewayKind converts a kind of subscription to the gateway's type for it.
func toGatewayKind(kind command.SubscriptionKind) gateway.Way {
	switch kind {
	case command.Shard:
		return gateway.Shard
	case command.Pattern:
		return gateway.Pattern
	}
	return gateway.Live
}

func toCommandKind(way gateway.Way) command.SubscriptionKind {
	switch way {
	case gateway.Shard:
		return command.Shard
	case gateway.Pattern:
		return command.Pattern
	}
	return command.Channel
}

// subscribe executes SUBSCRIBE, SSUBSCRIBE and PSUBSCRIBE.
func (p *Protocol) subscribe(s gateway.Session, c *client, step *command.Step, do *gateway.Step) {
	way, limit := toGatewayKind(step.SubscriptionKind), s.Limits().MaxSubscriptions
	count := int(c.Subscriptions.Channels + c.Subscriptions.Shards + c.Subscriptions.Patterns)
	c.mute = step.Mute
	do.Join = make([]gateway.Join, len(step.Names))
	for i, name := range step.Names {
		j := &do.Join[i]
		*j = gateway.Join{
			Key:      string(name),
			Way:      way,
			Encoding: c.MessageFormat(step.SubscriptionKind),
			Relay:    true,
		}
		if step.Grants != nil {
			j.Admit(step.Grants[i])
		} else {
			j.Admit(grant.ForBackend(j.Key)) // The gateway refuses this on a public listener.
		}
		j.MarkReceiving()
		switch {
		case s.Subscribes(j.Key, way):
		case limit > 0 && count >= limit:
			j.Why, j.Err = gateway.SubscriberLimit, errSubscriptions
		default:
			count++
		}
	}
}

// errSubscriptions is the error for a subscription that exceeds the limit per connection.
var errSubscriptions = errors.New("max_subscriptions_per_connection reached: use another connection, or raise the setting")

// Joined appends a reply for each requested channel or pattern.
func (p *Protocol) Joined(s gateway.Session, dst []byte, joins []gateway.Join) (answer []byte, stays bool) {
	c := s.State().(*client)
	for i := range joins {
		j := &joins[i]
		switch {
		// The subscription succeeded. As in Redis, it is confirmed even after CLIENT REPLY OFF.
		case j.Why == 0:
			if !j.Again {
				*c.subscriptionCounter(toCommandKind(j.Way))++
			}
			dst = c.AppendSubscribed(dst, toCommandKind(j.Way), false, []byte(j.Key))
		case errors.Is(j.Err, grant.ErrRemoved): // This has the effect of Ended.
			return dst, false
		case c.mute:
		case j.Retry > 0:
			return appendTryAgain(dst, j.Retry, j.Why), true
		default:
			dst = p.server.AppendError(dst, cmp.Or(j.Err, error(message.ErrUnavailable)))
		}
	}
	if c.Subscriptions.Shards > 0 && c.Subscriptions.Channels > 0 {
		for i := range joins {
			s.Subscription(joins[i].Key).Encode(c.encoding)
		}
	}
	return dst, true
}

// appendTryAgain appends the error for a client that cannot subscribe now. Client libraries retry
// after a TRYAGAIN error.
func appendTryAgain(dst []byte, retry time.Duration, reason gateway.Reason) []byte {
	return resp.AppendError(dst, fmt.Sprintf("TRYAGAIN the node is %v, connect again in %d ms", reason, retry.Milliseconds()))
}

// subscriptionCounter returns a pointer to the counter for subscriptions of the given kind.
func (c *client) subscriptionCounter(kind command.SubscriptionKind) *int32 {
	n := &c.Subscriptions
	switch kind {
	case command.Shard:
		return &n.Shards
	case command.Pattern:
		return &n.Patterns
	}
	return &n.Channels
}

// unsubscribe executes UNSUBSCRIBE, SUNSUBSCRIBE and PUNSUBSCRIBE.
func unsubscribe(s gateway.Session, c *client, step *command.Step, do *gateway.Step) {
	names, way := step.Names, toGatewayKind(step.SubscriptionKind)
	hasBothKinds := c.Subscriptions.Shards > 0 && c.Subscriptions.Channels > 0
	if len(names) == 0 && *c.subscriptionCounter(step.SubscriptionKind) > 0 {
		for _, name := range s.Names(way) {
			names = append(names, []byte(name))
		}
	}
	if len(names) == 0 {
		names = [][]byte{nil}
	}
	for _, name := range names {
		if s.Unsubscribe(string(name), way) {
			*c.subscriptionCounter(step.SubscriptionKind)--
		}
		do.Reply = c.AppendSubscribed(do.Reply, step.SubscriptionKind, true, name)
		if hasBothKinds {
			s.Subscription(string(name)).Encode(c.encoding)
		}
	}
}

// wait executes a blocking read.
func (p *Protocol) wait(s gateway.Session, c *client, step *command.Step, do *gateway.Step) {
	if retry, draining := s.Draining(); draining {
		if !step.Mute {
			do.Reply = appendTryAgain(do.Reply, retry, gateway.Draining)
		}
		return
	}
	w := step.Wait
	if limit := s.Limits().MaxSubscriptions; limit > 0 && len(w.Keys) > limit {
		if !step.Mute {
			do.Reply = p.server.AppendError(do.Reply, errSubscriptions)
		}
		return
	}
	do.Wait = &gateway.Wait{
		Keys: w.Keys, After: w.After, Group: w.Group, Block: w.Block, Try: w.Try, Append: w.Append, Fail: p.server.AppendError, None: w.TimeoutReply,
		Mute: step.Mute, Size: w.Size, MaxReply: w.MaxReplyBytes, RepeatsKey: w.RepeatsKey, Grants: step.Grants, End: w.End,
	}
	if short, maxBytes := w.TrySmall, min(w.MaxReplyBytes, gateway.ShortReply); short != nil {
		do.Wait.Short = func(ctx context.Context, dst []byte, after []int64) ([]byte, bool, bool) {
			return short(ctx, dst, after, maxBytes)
		}
	}
}

// requireGrants makes do.Job.Work check the grants before and after it runs, as grant.Use does. If
// the work has exactly one reply, a refusal replaces that reply. Otherwise, and after a removal,
// the connection is closed, as it is when a subscription ends.
func (p *Protocol) requireGrants(grants []grant.Grant, hasOneReply bool, do *gateway.Step) {
	if len(grants) == 0 {
		return
	}
	work := do.Job.Work
	do.Job.Work = func(ctx context.Context, dst []byte) (reply []byte, then func(gateway.Session)) {
		err := checkAll(grants)
		if err == nil {
			reply, then = work(ctx, dst)
			err = checkAll(grants)
		}
		switch {
		case err == nil:
			return reply, then
		case hasOneReply && errors.Is(err, message.ErrToken):
			return p.server.AppendError(dst, err), then
		}
		return dst, gateway.Session.Disconnect
	}
}

// checkAll returns the error of the first grant that has ended. Package command has claimed the
// rights that its command needs.
func checkAll(grants []grant.Grant) error {
	for _, g := range grants {
		if err := g.Check(0); err != nil {
			return err
		}
	}
	return nil
}
