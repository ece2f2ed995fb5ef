package devices

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store"
)

// A subscription for one key is deleted when its user is removed from the key. A phone serves all
// keys and must stay, and neither a position nor the name of a key shows that a user has been
// removed. So phoneSet records each removal, and the user's return:
//
//	name            version
//	m OWNER e KEY   when the user was removed from the key, in Unix microseconds
//	m NOBODY e KEY  the same for all users
//	m OWNER e NONE  the same for all keys
//	m OWNER j KEY   the latest removal that the user has returned from
//
// KEY is a hash, because a key may contain the ID of an erased user. The value of the last item is
// the hash of the registered token on which the user's access depends, if there is one.

// A Membership holds the times at which a user was removed from a key, and the latest removal that
// the user has undone. They are the versions of the four items above, or 0 for an absent item.
// Package audience decides what they mean for a phone.
type Membership struct {
	Removed, RemovedWithAll, RemovedEverywhere, Returned int64

	TokenHash []byte
}

func memberName(owner, kind, key string) string {
	hash := sha256.Sum256([]byte(key))
	return "m" + owner + kind + hex.EncodeToString(hash[:16])
}

// LastRemoval returns the time of the latest removal of any kind, or 0.
func (m Membership) LastRemoval() int64 { return max(m.Removed, m.RemovedWithAll, m.RemovedEverywhere) }

// tracksMembers reports whether removals and returns are recorded. That continues while the apps
// are missing from the configuration, because their phones and jobs remain.
func (s *Service) tracksMembers() bool { return s.IsOn() || s.hadPhones.Load() }

// DetectPhones finds out whether the store has a phone. Call it when the node starts. It waits
// until the store answers.
func (s *Service) DetectPhones(ctx context.Context) {
	for ; !s.tracksMembers() && ctx.Err() == nil; sleep.For(ctx, time.Second) {
		readCtx, cancel := s.withStoreTimeout(ctx)
		index, err := s.registry.listPhoneItems(readCtx, "i", 1)
		cancel()
		if err == nil {
			s.hadPhones.CompareAndSwap(false, len(index) > 0)
			return
		}
	}
}

// memberItems is the number of items of a Membership.
const memberItems = 4

func appendMemberNames(names []store.ItemName, key, owner string) []store.ItemName {
	for _, name := range [memberItems]string{
		memberName(owner, "e", key), memberName(UserID(""), "e", key), memberName(owner, "e", ""), memberName(owner, "j", key),
	} {
		names = append(names, store.ItemName{Set: phoneSet, Name: name})
	}
	return names
}

// decodeMembership decodes the items that appendMemberNames has named.
func decodeMembership(items []*store.Item) Membership {
	at := func(i int) *store.Item { return cmp.Or(items[i], &store.Item{}) }
	return Membership{at(0).Version, at(1).Version, at(2).Version, at(3).Version, at(3).Value}
}

func (s *Service) readMembership(ctx context.Context, key, user string) (Membership, error) {
	items, err := store.LookUp(ctx, s.cfg.Store, appendMemberNames(nil, key, UserID(user)))
	if err != nil {
		return Membership{}, err
	}
	return decodeMembership(items), nil
}

// memberItem returns an item that outlasts the present phones and positions.
func (s *Service) memberItem(name string, version int64) store.Item {
	return store.Item{Set: phoneSet, Name: name, Version: version, Expires: time.Now().Add(PhoneKeep + s.cfg.Settings().PositionsKeep)}
}

// endMembership ends the notifications of key for the phones of user. One of the two may be empty,
// and then stands for all.
func (s *Service) endMembership(ctx context.Context, key, user string) error {
	if !s.tracksMembers() {
		return nil
	}
	m, err := s.readMembership(ctx, key, user)
	if err != nil {
		return err
	}
	version := max(time.Now().UnixMicro(), m.LastRemoval()+1) // Another node's clock may be ahead.
	return s.cfg.Store.PutItems(store.WithReserve(ctx), []store.Item{s.memberItem(memberName(UserID(user), "e", key), version)})
}

// MembershipNames returns the items that Join needs, so that a caller can read them together with
// other data. It returns no names if Join has nothing to do.
func (s *Service) MembershipNames(key, user string) (set string, names []string) {
	if !s.tracksMembers() || user == "" {
		return "", nil
	}
	for _, item := range appendMemberNames(nil, key, UserID(user)) {
		names = append(names, item.Name)
	}
	return phoneSet, names
}

// Join notes that user uses the key of g, which undoes an earlier removal. It rarely writes. It
// reads the items of MembershipNames, unless the caller passes them.
func (s *Service) Join(ctx context.Context, g grant.Grant, user string, items ...*store.Item) error {
	if !s.tracksMembers() || user == "" {
		return nil
	}
	// The grant is checked after the read, so that an old grant cannot undo a newer removal.
	m, err := grant.Use(g, grant.Subscribe, func(key string) (Membership, error) {
		if len(items) > 0 {
			return decodeMembership(items), nil
		}
		return s.readMembership(ctx, key, user)
	})
	tokenHash := s.neededToken(g)
	if err != nil || m.Returned >= m.LastRemoval() && subtle.ConstantTimeCompare(m.TokenHash, tokenHash) == 1 {
		return err
	}
	it, payer := s.memberItem(memberName(UserID(user), "j", g.Key()), max(m.Returned, m.LastRemoval())), quota.Owner{User: user}
	it.Value = tokenHash
	if s.cfg.Quota.Check(payer, quota.Positions) == nil {
		s.cfg.Quota.Charge(payer, quota.Item(quota.Positions, g.Key(), &it))
		// A full store must not keep a client from subscribing. Its next request tries again.
		err = s.cfg.Store.PutItems(ctx, []store.Item{it})
		if errors.Is(err, message.ErrUnavailable) {
			return nil
		}
	}
	return err
}
