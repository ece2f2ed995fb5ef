package devices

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
	// PhoneKeep is how long a registration lasts. FCM also forgets a phone after this time.
	PhoneKeep = 270 * 24 * time.Hour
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

// UserID returns the ID.Owner of the devices of user.
func UserID(user string) string { return ownerID(message.Holder{User: user}) }

func (s *Device) phoneItem(name string) store.Item {
	return store.Item{Set: phoneSet, Name: name, Version: s.Renewed, Expires: s.expires}
}

func (id ID) tokenName() string { return "t" + id.Hash() }
func (id ID) indexName() string { return "i" + string(id) }

// decodePhone returns the phone in an item "t", or nil if the item is nil. A damaged phone has no
// user.
func (r registry) decodePhone(it *store.Item) *Device {
	if it == nil {
		return nil
	}
	s := &Device{Renewed: it.Version, expires: it.Expires}
	if json.Unmarshal(it.Value, s) != nil {
		s.Credential = Credential{}
		r.log(fmt.Errorf("the stored phone %.64q is damaged, and is skipped", it.Name[1:]))
	}
	s.ID = ID(UserID(s.Credential.User) + it.Name[1:])
	return s
}

// getPhone returns the phone with the given phoneID, or nil.
func (r registry) getPhone(ctx context.Context, id string) (*Device, error) {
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
func (r registry) phonesOf(ctx context.Context, users ...string) (phones []*Device, err error) {
	names := make([]string, len(users))
	for i, user := range users {
		names[i] = "u" + UserID(user)
	}
	owners, err := r.items.GetItems(ctx, phoneSet, names)
	if err != nil {
		return nil, err
	}
	owners = slices.DeleteFunc(owners, func(it *store.Item) bool { return it == nil })
	if len(owners) == 0 {
		return nil, nil
	}
	spans := make([]store.Span, len(owners))
	for i, it := range owners {
		spans[i] = prefixSpan(phoneSet, "i"+it.Name[1:])
	}
	lists, err := r.items.ReadItems(ctx, spans)
	index := slices.DeleteFunc(slices.Concat(lists...), func(it store.Item) bool { return !ID(it.Name[1:]).IsPhone() })
	if err != nil || len(index) == 0 {
		return nil, err
	}
	names = names[:0]
	for _, it := range index {
		names = append(names, ID(it.Name[1:]).tokenName())
	}
	found, err := r.items.GetItems(ctx, phoneSet, names)
	for i, it := range found {
		if p := r.decodePhone(it); p != nil && p.ID.indexName() == index[i].Name {
			phones = append(phones, p)
		}
	}
	slices.SortFunc(phones, func(a, b *Device) int { return cmp.Compare(b.Renewed, a.Renewed) })
	return phones, err
}

// completePhone completes p, which takes the place of old unless that is nil. It returns the items
// "u", "i" and "t" of p.
func (r registry) completePhone(p, old *Device) (owner, index, item store.Item) {
	now := time.Now()
	p.Renewed, p.expires, p.Secret = now.UnixMilli(), now.Add(PhoneKeep).Truncate(time.Millisecond), rand.Text()
	if old != nil {
		p.Renewed = max(p.Renewed, old.Renewed+1) // Another node's clock may be ahead.
	}
	p.Since = p.Renewed
	if old != nil && old.ID == p.ID {
		// A renewal keeps the secret, because the answer to this request may get lost.
		p.Since, p.Secret = old.Since, old.Secret
	}
	item, index = p.phoneItem(p.ID.tokenName()), p.phoneItem(p.ID.indexName())
	item.Value, _ = json.Marshal(p) // A subscription can always be encoded.
	if p.isCharged {
		r.quota.Charge(p.Credential.Payer(), quota.Item(quota.WebPush, "", &item), quota.Item(quota.WebPush, "", &index))
	}
	return p.phoneItem("u" + p.ID.Owner()), index, item
}

// putPhone stores p in the place of old, and completes p. If old is nil but the token has just been
// registered, it returns that rival instead.
func (r registry) putPhone(ctx context.Context, p, old *Device) (rival *Device, err error) {
	owner, index, item := r.completePhone(p, old)
	if err := r.items.PutItems(ctx, []store.Item{owner, index}); err != nil {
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
func (r registry) removePhones(ctx context.Context, find func() ([]*Device, error)) (int, error) {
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
	return r.removePhones(ctx, func() ([]*Device, error) {
		phones, err := r.phonesOf(ctx, user)
		return slices.DeleteFunc(phones, func(p *Device) bool { return id != "" && p.ID.Hash() != id }), err
	})
}
