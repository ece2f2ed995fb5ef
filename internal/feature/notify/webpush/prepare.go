package webpush

import (
	"context"
	"time"

	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
)

// prepare returns the notification for j, or nil if it is no longer needed.
func (s *Service) prepare(ctx context.Context, j *job, sub *subscription) (*provider.Notification, error) {
	n, err := s.newNotification(sub, nil), error(nil)
	if !j.IsBadge {
		if n, err = s.prepareMessage(ctx, j, sub); n == nil {
			return nil, err
		}
	}
	if n.Badge, err = s.readBadge(ctx, sub); err != nil || j.IsBadge && n.Badge == nil {
		return nil, err
	}
	return n, nil
}

// newNotification returns the notification about m, which may be nil.
func (s *Service) newNotification(sub *subscription, m *message.Message) *provider.Notification {
	settings := s.cfg.Settings()
	ttl := settings.TTL
	if m != nil && !m.Expires.IsZero() {
		ttl = min(ttl, time.Until(m.Expires))
	}
	return &provider.Notification{
		Token: sub.Endpoint, PublicKey: sub.Keys.Public, AuthSecret: sub.Keys.Auth, Message: m, TTL: max(ttl, minTTL), Urgency: settings.Urgency,
	}
}

// A notification keeps its payload in memory until the service has answered, so it omits one that
// is larger than this. A browser gets the whole payload, which would hardly fit even without its
// white space. An app gets only a part.
const (
	maxBrowserPayload = 16 * maxNotificationBytes
	maxAppPayload     = 1 << 20
)

func (s *Service) prepareMessage(ctx context.Context, j *job, sub *subscription) (*provider.Notification, error) {
	position, err := s.cfg.Acknowledged(ctx, j.Key, sub.Credential.owner())
	if err != nil || position >= j.Last {
		return nil, err
	}
	g, maySeePayload, err := s.renewGrant(ctx, j.Key, &sub.Credential, sub.id.isPhone())
	if err != nil {
		return nil, err
	}
	found, err := s.findMessage(ctx, g, j, sub.Credential.owner(), position)
	if err != nil || found == nil {
		return nil, err
	}
	m := *found
	n := s.newNotification(sub, &m)
	if !maySeePayload || j.OmitsMsg || len(m.Payload) > maxAppPayload || sub.App == "" && len(m.Payload) > maxBrowserPayload {
		n.OmitsContent, m.Payload = true, nil
	} else if m.Meta != nil && m.Meta.Phone != "" {
		n.Options = []byte(m.Meta.Phone)
	}
	return n, nil
}

// encodeContent returns the JSON that the browser gets. It has the payload only if that fits.
func encodeContent(m *message.Message, withPayload bool) (content []byte, hasMsg bool) {
	head := message.AppendKey([]byte(`{"key":`), m.Key)
	head = append(message.AppendID(append(head, `,"id":"`...), m.ID), '"')
	if withPayload {
		if whole := append(m.AppendMsg(append(head, `,"msg":`...)), '}'); len(whole) <= maxNotificationBytes {
			return whole, true
		}
	}
	return append(head, '}'), false
}
