package proof

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"gopush/internal/base/sleep"
)

var errNotSigned = errors.New("the backend no longer signs for the user")

// memberChannelProtocol returns the protocol of the members of a Pusher channel.
func memberChannelProtocol(name string) *subscriberProtocol {
	return &subscriberProtocol{name: name, listen: func(ctx context.Context, sub *subscriber, n *Node) error {
		if !sub.r.access.backend.isAdmitted(sub.member.user) {
			return errNotSigned
		}
		return (&channelClient{sub: sub, node: n, hasSnippet: true}).run(ctx)
	}}
}

// subscribeAsMember asks the backend for signatures, which takes a while, and subscribes. The
// client signs in for a private channel. For a presence channel it does not, like Laravel Echo.
func (c *channelClient) subscribeAsMember(ctx context.Context, socketID string) error {
	user, channel := c.sub.member.user, c.sub.key.channel
	if !c.sub.r.access.backend.isAdmitted(user) {
		return errNotSigned
	}
	sleep.For(ctx, randomDuration(c.sub.rng, maxHookDelay))
	id := strings.TrimPrefix(user, appPrefix)
	sign := func(subject string) string { return appKey + ":" + signForApp(socketID+":"+subject) }
	if strings.HasPrefix(channel, "presence-") {
		data := fmt.Sprintf(`{"user_id":%q}`, id)
		c.signedRequest = map[string]any{"channel": channel, "auth": sign(channel + ":" + data), "channel_data": data}
	} else {
		data := fmt.Sprintf(`{"id":%q}`, id)
		if err := c.send(ctx, "pusher:signin", map[string]any{"auth": sign(":user::" + data), "user_data": data}); err != nil {
			return err
		}
		c.signedRequest = map[string]any{"channel": channel, "auth": sign(channel)}
	}
	return c.send(ctx, "pusher:subscribe", c.signedRequest)
}

// reuseSignature subscribes again after a refusal, without asking the backend.
func (c *channelClient) reuseSignature(ctx context.Context) error {
	sleep.For(ctx, c.sub.member.retryPause(c.sub.rng))
	return c.send(ctx, "pusher:subscribe", c.signedRequest)
}
