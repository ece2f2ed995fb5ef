package devices

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/events"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
	"gopush/internal/store"
)

// registerPhone stores or renews p. It takes the token away from any other user.
func (s *Service) registerPhone(ctx context.Context, p *Device) error {
	if err := s.cfg.RenewEnrolments(ctx, p.Credential.User); err != nil {
		return err
	}
	old, err := s.registry.getPhone(ctx, p.ID.Hash())
	if err != nil {
		return err
	}
	if p.isCharged && (old == nil || old.ID != p.ID) { // A renewal takes no more space.
		if err := s.cfg.Quota.Check(p.Credential.Payer(), quota.WebPush); err != nil {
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
	others = slices.DeleteFunc(others, func(other *Device) bool { return other.ID == p.ID })
	return s.registry.remove(ctx, others[min(len(others), maxPhones-1):]...)
}

func (s *Service) replacePhone(ctx context.Context, p, old *Device) error {
	hasMoved := old.ID != p.ID
	if hasMoved {
		if err := s.announce(ctx, "phone.moved", p, phoneEvent{PreviousUser: old.Credential.User, version: old.Renewed}); err != nil {
			return err
		}
	}
	if _, err := s.registry.putPhone(ctx, p, old); err != nil || !hasMoved {
		return err
	}
	return s.cfg.Store.DeleteItems(ctx, []store.Item{old.phoneItem(old.ID.indexName())})
}

// RemoveGone removes a device that its service no longer knows, and reports whether it has done so.
// It keeps a phone that has been registered since.
func (s *Service) RemoveGone(ctx context.Context, sub *Device, a provider.Answer) (bool, error) {
	ctx, cancel := s.withStoreTimeout(ctx)
	defer cancel()
	if !sub.ID.IsPhone() {
		err := s.registry.removeOfOwner(ctx, sub.ID.Owner(), sub.ID.Hash())
		return err == nil, err
	}
	// The time of an import does not show that the app was still installed.
	if !a.GoneSince.IsZero() && sub.Renewed > a.GoneSince.UnixMilli() && !sub.IsImported {
		return false, nil
	}
	current, err := s.registry.getPhone(ctx, sub.ID.Hash())
	if current == nil || current.Renewed != sub.Renewed {
		return false, err
	}
	err = s.announce(ctx, "phone.removed", sub, phoneEvent{Reason: a.Reason, version: sub.Renewed})
	if err == nil {
		err = s.registry.remove(ctx, sub)
	}
	return err == nil, err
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
func (s *Service) announce(ctx context.Context, eventType string, p *Device, e phoneEvent) error {
	if s.cfg.AppendEvents == nil {
		return nil
	}
	e.Phone, e.App, e.Token, e.User = p.ID.Hash(), p.App, p.shortToken(), p.Credential.User
	if p.isCharged { // Otherwise two users could fill the store by passing a token back and forth.
		s.cfg.Quota.Charge(p.Credential.Payer(), quota.Timed(quota.WebPush, "", notify.ResultBytes+len(e.User)+len(e.PreviousUser), notify.Retention))
	}
	id := events.NewID(eventType, string(p.ID), strconv.FormatInt(e.version, 10))
	if err := s.cfg.AppendEvents(ctx, events.Event{ID: id, Type: eventType, Time: time.Now(), Fields: e}); err != nil {
		return fmt.Errorf("%w: %v", message.ErrUnavailable, err)
	}
	return nil
}
