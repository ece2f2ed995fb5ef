package webpush

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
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

// A membership holds the versions of these items for one user in one key. They are 0 if absent.
type membership struct {
	removed, removedWithAll, removedEverywhere, returned int64

	tokenHash []byte
}

func memberName(owner, kind, key string) string {
	hash := sha256.Sum256([]byte(key))
	return "m" + owner + kind + hex.EncodeToString(hash[:16])
}

func (m membership) lastRemoval() int64 { return max(m.removed, m.removedWithAll, m.removedEverywhere) }

// tracksMembers reports whether removals and returns are recorded. That continues while the apps
// are missing from the configuration, because their phones and jobs remain.
func (s *Service) tracksMembers() bool { return s.IsOn() || s.hadPhones.Load() }

// detectPhones sets s.hadPhones if the store has a phone. It waits until the store answers.
func (s *Service) detectPhones(ctx context.Context) {
	for ; !s.tracksMembers() && ctx.Err() == nil; sleep.For(ctx, pollInterval) {
		readCtx, cancel := s.withStoreTimeout(ctx)
		index, err := s.registry.listPhoneItems(readCtx, "i", 1)
		if cancel(); err == nil {
			s.hadPhones.CompareAndSwap(false, len(index) > 0)
			return
		}
	}
}

// readMembership reads the membership of the user with the given ownerID, together with the further
// items of phoneSet that "more" names.
func (s *Service) readMembership(ctx context.Context, key, owner string, more ...string) (m membership, _ []*store.Item, _ error) {
	names := []string{memberName(owner, "e", key), memberName(userID(""), "e", key), memberName(owner, "e", ""), memberName(owner, "j", key)}
	found, err := s.cfg.Store.GetItems(ctx, phoneSet, append(names, more...))
	if err != nil {
		return m, nil, err
	}
	at := func(i int) *store.Item { return cmp.Or(found[i], &store.Item{}) }
	return membership{at(0).Version, at(1).Version, at(2).Version, at(3).Version, at(3).Value}, found[len(names):], nil
}

// memberItem returns an item that outlasts the present phones and positions.
func (s *Service) memberItem(name string, version int64) store.Item {
	return store.Item{Set: phoneSet, Name: name, Version: version, Expires: time.Now().Add(phoneKeep + s.cfg.Settings().PositionsKeep)}
}

// endMembership ends the notifications of key for the phones of user. One of the two may be empty,
// and then stands for all.
func (s *Service) endMembership(ctx context.Context, key, user string) error {
	if !s.tracksMembers() {
		return nil
	}
	m, _, err := s.readMembership(ctx, key, userID(user))
	if err != nil {
		return err
	}
	version := max(time.Now().UnixMicro(), m.lastRemoval()+1) // Another node's clock may be ahead.
	err = s.cfg.Store.PutItems(ctx, []store.Item{s.memberItem(memberName(userID(user), "e", key), version)})
	if errors.Is(err, message.ErrUnavailable) {
		// A full store must still allow the removals that concern no phone, because they make room.
		if index, listErr := s.registry.listPhoneItems(ctx, "i"+prefixOf(user), 1); len(index) == 0 {
			return listErr
		}
	}
	return err
}

// Join notes that user uses the key of g, which undoes an earlier removal. It usually only reads.
func (s *Service) Join(ctx context.Context, g grant.Grant, user string) error {
	if !s.tracksMembers() || user == "" {
		return nil
	}
	// The grant is checked after the read, so it cannot undo a removal that is newer than itself.
	m, err := grant.Use(g, grant.Subscribe, func(key string) (membership, error) {
		m, _, err := s.readMembership(ctx, key, userID(user))
		return m, err
	})
	tokenHash := s.neededToken(g)
	if err != nil || m.returned >= m.lastRemoval() && subtle.ConstantTimeCompare(m.tokenHash, tokenHash) == 1 {
		return err
	}
	it, payer := s.memberItem(memberName(userID(user), "j", g.Key()), max(m.returned, m.lastRemoval())), quota.Owner{User: user}
	if it.Value = tokenHash; s.cfg.Quota.Check(payer, quota.Positions) == nil {
		s.cfg.Quota.Charge(payer, quota.Item(quota.Positions, g.Key(), &it))
		// A full store must not keep a client from subscribing. Its next request tries again.
		if err = s.cfg.Store.PutItems(ctx, []store.Item{it}); errors.Is(err, message.ErrUnavailable) {
			return nil
		}
	}
	return err
}

var errRemovedFromKey = fmt.Errorf("%w: the user was removed from the key", message.ErrToken)

// findPhone returns the phone of j, or nil if its user no longer has it. If the user is removed from
// the key, it returns the phone together with errRemovedFromKey.
func (s *Service) findPhone(ctx context.Context, j *job) (*subscription, error) {
	m, found, err := s.readMembership(ctx, j.Key, j.Subscription.owner(), j.Subscription.tokenName())
	if err != nil {
		return nil, err
	}
	p := s.registry.decodePhone(found[0])
	if p == nil || p.id != j.Subscription || p.Since != j.PhoneSince {
		return nil, nil
	}
	p.Credential.TokenHash = m.tokenHash
	removal := m.lastRemoval()
	// Registering restores the keys that the user owns. After a removal from all keys, a renewal is
	// enough. After the removal of all users, which is part of an erasure, the phone must be new.
	isRegisteredAgain := p.renewed*1000 > m.removedEverywhere && max(p.Since*1000, m.returned) >= m.removedWithAll && !p.IsImported
	if isRegisteredAgain && slices.Contains(s.cfg.Authority.Access().ReservedFor(j.Key), p.Credential.User) {
		removal = m.removed
	}
	if m.returned < removal || j.Created.UnixMicro() < m.lastRemoval() {
		return p, errRemovedFromKey
	}
	return p, nil
}

// findPhoneFor is like findPhone, for a new notification of key to p.
func (s *Service) findPhoneFor(ctx context.Context, key string, p *subscription) (*subscription, error) {
	return s.findPhone(ctx, &job{Key: key, Subscription: p.id, PhoneSince: p.Since, Created: time.Now()})
}

// ownersWithPhones returns the users for whom key is reserved, if they have a phone for it.
func (s *Service) ownersWithPhones(ctx context.Context, key string) (users []string, err error) {
	owners := s.cfg.Authority.Access().ReservedFor(key)
	if len(owners) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.registry.pageTimeout)
	defer cancel()
	phones, err := s.registry.phonesOf(ctx, owners...)
	for _, p := range phones {
		if slices.Contains(users, p.Credential.User) {
			continue
		}
		if _, err := s.findPhoneFor(ctx, key, p); err == nil {
			users = append(users, p.Credential.User)
		} else if !errors.Is(err, errRemovedFromKey) {
			return nil, err
		}
	}
	return users, err
}
