package webpush

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// A phone is a subscription without a key. It belongs to an app or to a browser, and gets the
// notifications of its user in all keys. All items about phones are in one set, so that one read
// answers whether a notification may be sent:
//
//	name          value
//	t PHONE       the subscription, whose user is the only owner of the token
//	i OWNER PHONE the index of a user's phones
//	u OWNER       the user may have phones; a wake-up reads these items in batches
//
// The item "t" is written last and deleted first, and an entry of the index counts only if that item
// agrees. The version of all three is the time of the registration. membership.go has further items.
const phoneSet = "phones"

const (
	// phoneKeep is how long a registration lasts. FCM also forgets a phone after this time.
	phoneKeep = 270 * 24 * time.Hour
	// maxPhones limits the phones of one user. A further phone replaces the oldest.
	maxPhones = 20
	// maxStoreCalls limits the concurrent calls of the store for one batch of users.
	maxStoreCalls = 32
)

// phoneID returns the ID of the phone with the given token or endpoint.
func phoneID(token string) string {
	hash := sha256.Sum256([]byte(token))
	return hex.EncodeToString(hash[:])
}

func userID(user string) string { return ownerID(message.Holder{User: user}) }

func (s *subscription) phoneItem(name string) store.Item {
	return store.Item{Set: phoneSet, Name: name, Version: s.renewed, Expires: s.expires}
}

func (id subscriptionID) tokenName() string { return "t" + id.device() }
func (id subscriptionID) indexName() string { return "i" + string(id) }

// decodePhone returns the phone in an item "t", or nil if the item is nil. A damaged phone has no
// user.
func (r registry) decodePhone(it *store.Item) *subscription {
	if it == nil {
		return nil
	}
	s := &subscription{renewed: it.Version, expires: it.Expires}
	if json.Unmarshal(it.Value, s) != nil {
		s.Credential = credential{}
		r.log(fmt.Errorf("the stored phone %.64q is damaged, and is skipped", it.Name[1:]))
	}
	s.id = subscriptionID(userID(s.Credential.User) + it.Name[1:])
	return s
}

// getPhone returns the phone with the given phoneID, or nil.
func (r registry) getPhone(ctx context.Context, id string) (*subscription, error) {
	found, err := r.items.GetItems(ctx, phoneSet, []string{"t" + id})
	if err != nil {
		return nil, err
	}
	return r.decodePhone(found[0]), nil
}

func (r registry) listPhoneItems(ctx context.Context, prefix string, limit int) ([]store.Item, error) {
	return r.items.ListItems(ctx, phoneSet, prefix, endOfPrefix(prefix), limit)
}

// phonesOf returns the phones of up to pageSize users, the most recently registered first.
func (r registry) phonesOf(ctx context.Context, users ...string) (phones []*subscription, err error) {
	names := make([]string, len(users))
	for i, user := range users {
		names[i] = "u" + userID(user)
	}
	owners, err := r.items.GetItems(ctx, phoneSet, names)
	if err != nil {
		return nil, err
	}
	owners = slices.DeleteFunc(owners, func(it *store.Item) bool { return it == nil })
	lists := make([][]store.Item, len(owners))
	err = parallel.Each(len(owners), maxStoreCalls, func(i int) (err error) {
		lists[i], err = r.listPhoneItems(ctx, "i"+owners[i].Name[1:], 0)
		return err
	})
	index := slices.DeleteFunc(slices.Concat(lists...), func(it store.Item) bool { return !subscriptionID(it.Name[1:]).isPhone() })
	if err != nil || len(index) == 0 {
		return nil, err
	}
	names = names[:0]
	for _, it := range index {
		names = append(names, subscriptionID(it.Name[1:]).tokenName())
	}
	found, err := r.items.GetItems(ctx, phoneSet, names)
	for i, it := range found {
		if p := r.decodePhone(it); p != nil && p.id.indexName() == index[i].Name {
			phones = append(phones, p)
		}
	}
	slices.SortFunc(phones, func(a, b *subscription) int { return cmp.Compare(b.renewed, a.renewed) })
	return phones, err
}

// putPhone stores p in the place of old, and completes p. If old is nil but the token has just been
// registered, it returns that rival instead.
func (r registry) putPhone(ctx context.Context, p, old *subscription) (rival *subscription, err error) {
	now := time.Now()
	p.renewed, p.expires, p.Secret = now.UnixMilli(), now.Add(phoneKeep).Truncate(time.Millisecond), rand.Text()
	if old != nil {
		p.renewed = max(p.renewed, old.renewed+1) // Another node's clock may be ahead.
	}
	if p.Since = p.renewed; old != nil && old.id == p.id {
		// A renewal keeps the secret, because the answer to this request may get lost.
		p.Since, p.Secret = old.Since, old.Secret
	}
	item, index := p.phoneItem(p.id.tokenName()), p.phoneItem(p.id.indexName())
	item.Value, _ = json.Marshal(p) // A subscription can always be encoded.
	if p.isCharged {
		r.quota.Charge(p.Credential.payer(), quota.Item(quota.WebPush, "", &item), quota.Item(quota.WebPush, "", &index))
	}
	if err := r.items.PutItems(ctx, []store.Item{p.phoneItem("u" + p.id.owner()), index}); err != nil {
		return nil, err
	}
	if old != nil {
		return nil, r.items.PutItems(ctx, []store.Item{item})
	}
	stored, isCreated, err := r.items.CreateItem(ctx, item)
	if err != nil || isCreated {
		return nil, err
	}
	return r.decodePhone(&stored), nil
}

// removePhones deletes the phones that find returns, and returns their number.
func (r registry) removePhones(ctx context.Context, find func() ([]*subscription, error)) (int, error) {
	return store.RemoveDurably(ctx, r.items, phoneSet, func() (int, error) {
		phones, err := find()
		if err != nil {
			return 0, err
		}
		return len(phones), r.remove(ctx, phones...)
	})
}

// removePhonesOf deletes the phone of user that has the given ID, or all if the ID is empty.
func (r registry) removePhonesOf(ctx context.Context, user, id string) (int, error) {
	return r.removePhones(ctx, func() ([]*subscription, error) {
		phones, err := r.phonesOf(ctx, user)
		return slices.DeleteFunc(phones, func(p *subscription) bool { return id != "" && p.id.device() != id }), err
	})
}

// EraseUser deletes what remains about the phones of user after RemoveUser.
func (s *Service) EraseUser(ctx context.Context, user string) error {
	for _, kind := range []string{"i", "m", "u"} {
		items, err := s.registry.listPhoneItems(ctx, kind+userID(user), 0)
		for page := range slices.Chunk(items, pageSize) {
			err = cmp.Or(err, s.cfg.Store.DeleteItems(ctx, page))
		}
		if err != nil {
			return fmt.Errorf("erase the phones of the user: %w", err)
		}
	}
	return nil
}
