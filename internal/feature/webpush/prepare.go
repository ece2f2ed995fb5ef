package webpush

import (
	"context"
	"errors"
	"fmt"

	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// prepare returns the notification for j, or nil if all its messages are acknowledged or deleted.
func (s *Service) prepare(ctx context.Context, j *job, sub *subscription) (*notification, error) {
	to, err := s.services.parseEndpoint(sub.Endpoint)
	if err != nil {
		return nil, err
	}
	position, err := s.cfg.Acknowledged(ctx, j.Key, sub.Credential.owner())
	from := max(j.First, position+1)
	if err != nil || from > j.Last {
		return nil, err
	}
	g, maySeePayload, err := s.renewGrant(ctx, j.Key, &sub.Credential)
	if err != nil {
		return nil, err
	}
	s.readers <- struct{}{}
	defer func() { <-s.readers }()
	readCtx, cancel := s.withStoreTimeout(ctx)
	defer cancel()
	found, err := grant.Use(g, grant.Subscribe, func(key string) ([]message.Message, error) {
		return s.cfg.Store.Range(readCtx, key, from, j.Last, false, 1, 0)
	})
	if errors.Is(err, message.ErrToken) {
		// This must not remove the subscription, because the next attempt may get a new grant.
		return nil, fmt.Errorf("the grant has ended during the attempt: %v", err)
	}
	if err != nil || len(found) == 0 {
		return nil, err
	}
	n := &notification{to: to, keys: sub.Keys, key: j.Key, expires: found[0].Expires}
	n.content, n.hasMsg = encodeContent(&found[0], maySeePayload && !j.OmitsMsg)
	return n, nil
}

// encodeContent returns the JSON that the browser gets. It has the payload only if that fits.
func encodeContent(m *message.Message, withPayload bool) (content []byte, hasMsg bool) {
	head := message.AppendKey([]byte(`{"key":`), m.Key)
	head = append(message.AppendID(append(head, `,"id":"`...), m.ID), '"')
	// Encoding removes at most the white space of a payload. A payload that is far too large is
	// unlikely to fit afterwards, so it is not encoded at all.
	if withPayload && len(m.Payload) < 16*maxNotificationBytes {
		if whole := append(m.AppendMsg(append(head, `,"msg":`...)), '}'); len(whole) <= maxNotificationBytes {
			return whole, true
		}
	}
	return append(head, '}'), false
}
