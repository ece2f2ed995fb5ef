package gateway

import (
	"context"

	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// StopAcknowledging stops pongs from acknowledging messages in the present subscriptions of user to
// key, or to all keys if key is empty. The subscriptions stay. It also calls NoteRemoval, so that
// requests in progress create no position. It fails only if ctx ends.
func (g *Gateway) StopAcknowledging(ctx context.Context, key, user string) error {
	if err := g.NoteRemoval(ctx, grant.Removal{User: user, Key: key}); err != nil {
		return err
	}
	return g.VisitUser(ctx, user, func(s Session) {
		keys := []string{key}
		if key == "" {
			keys = s.Names(Live)
		}
		for _, key := range keys {
			if sub := s.Subscription(key).findLive(); sub != nil {
				s.l.devices.forgetHolder(s.c, sub)
			}
		}
	})
}

// forgetHolder stops pongs from moving the position of the user of c in the subscription s. They
// still move the position of a temporary device.
func (d *devices) forgetHolder(c *conn, s *subscription) {
	if sub := d.subs[subscriptionID{c.index, s.ref}]; sub != nil && sub.temporary != nil {
		sub.holder = message.Holder{}
	} else {
		d.Leave(c, s)
	}
}
