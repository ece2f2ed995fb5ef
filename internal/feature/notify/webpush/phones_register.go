package webpush

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/message"
	"gopush/internal/store"
)

// registerPhone stores or renews p. It takes the token away from any other user.
func (s *Service) registerPhone(ctx context.Context, p *subscription) error {
	old, err := s.registry.getPhone(ctx, p.id.device())
	if err != nil {
		return err
	}
	if p.isCharged && (old == nil || old.id != p.id) { // A renewal takes no more space.
		if err := s.cfg.Quota.Check(p.Credential.payer(), quota.WebPush); err != nil {
			return fmt.Errorf("%w: %w", errNoSpace, err)
		}
	}
	if old == nil {
		old, err = s.registry.putPhone(ctx, p, nil)
	}
	if old != nil {
		err = s.replacePhone(ctx, p, old)
	}
	if err != nil {
		return err
	}
	// Counting after the write keeps concurrent requests from exceeding the limit together.
	others, err := s.registry.phonesOf(ctx, p.Credential.User)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(other *subscription) bool { return other.id == p.id })
	return s.registry.remove(ctx, others[min(len(others), maxPhones-1):]...)
}

func (s *Service) replacePhone(ctx context.Context, p, old *subscription) error {
	hasMoved := old.id != p.id
	if hasMoved {
		if err := s.announce(ctx, "phone.moved", p, phoneEvent{PreviousUser: old.Credential.User, version: old.renewed}); err != nil {
			return err
		}
	}
	if _, err := s.registry.putPhone(ctx, p, old); err != nil || !hasMoved {
		return err
	}
	return s.cfg.Store.DeleteItems(ctx, []store.Item{old.phoneItem(old.id.indexName())})
}

var errTooManyPhones = fmt.Errorf("the user already has %d phones", maxPhones)

// importPhone stores p unless its token is registered, and reports whether it has done so.
func (s *Service) importPhone(ctx context.Context, p *subscription) (bool, error) {
	if old, err := s.registry.getPhone(ctx, p.id.device()); old != nil || err != nil {
		return false, err
	}
	if others, err := s.registry.phonesOf(ctx, p.Credential.User); len(others) >= maxPhones || err != nil {
		return false, cmp.Or(err, errTooManyPhones)
	}
	p.IsImported = true
	rival, err := s.registry.putPhone(ctx, p, nil)
	return rival == nil && err == nil, err
}

// removeGone removes a device that its service no longer knows, and sets sub.isRemoved. It keeps a
// phone that has been registered since.
func (s *Service) removeGone(ctx context.Context, sub *subscription, a provider.Answer) error {
	if !sub.id.isPhone() {
		err := s.registry.removeOfOwner(ctx, sub.id.owner(), sub.id.device())
		sub.isRemoved = err == nil
		return err
	}
	// The time of an import does not show that the app was still installed.
	if !a.GoneSince.IsZero() && sub.renewed > a.GoneSince.UnixMilli() && !sub.IsImported {
		return nil
	}
	current, err := s.registry.getPhone(ctx, sub.id.device())
	if current == nil || current.renewed != sub.renewed {
		return err
	}
	if err = s.announce(ctx, "phone.removed", sub, phoneEvent{Reason: a.Reason, version: sub.renewed}); err == nil {
		err = s.registry.remove(ctx, sub)
	}
	sub.isRemoved = err == nil
	return err
}

// phoneEvent has the members of an event about a phone.
type phoneEvent struct {
	Phone        string `json:"phone"`
	App          string `json:"app,omitempty"`
	Token        string `json:"token"`
	User         string `json:"user"`
	PreviousUser string `json:"previous_user,omitempty"`
	Reason       string `json:"reason,omitempty"`

	version int64 // of the registration that ends
}

// announce completes and stores an event about p. Call it before the change, so that a crash cannot
// lose the event. A repeated event has the same ID.
func (s *Service) announce(ctx context.Context, eventType string, p *subscription, e phoneEvent) error {
	if s.cfg.AppendEvents == nil {
		return nil
	}
	e.Phone, e.App, e.Token, e.User = p.id.device(), p.App, p.shortToken(), p.Credential.User
	if p.isCharged { // Otherwise two users could fill the store by passing a token back and forth.
		s.cfg.Quota.Charge(p.Credential.payer(), quota.Timed(quota.WebPush, "", resultBytes+len(e.User)+len(e.PreviousUser), wake.Retention))
	}
	id := events.NewID(eventType, string(p.id), strconv.FormatInt(e.version, 10))
	if err := s.cfg.AppendEvents(ctx, events.Event{ID: id, Type: eventType, Time: time.Now(), Fields: e}); err != nil {
		return fmt.Errorf("%w: %v", message.ErrUnavailable, err)
	}
	return nil
}
