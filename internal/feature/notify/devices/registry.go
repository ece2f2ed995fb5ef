package devices

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/store"
)

// registry keeps the subscriptions in the store. Each has two items:
//
//	set                  name                     value
//	webpush:key:KEY      the subscription's ID    the subscription
//	webpush:owner:OWNER  the browser's hash, KEY  none
//
// The second item is an index, for the limit and for revocations. It is written first and deleted
// last, so that every subscription is in the index even after a crash. The version of both items is
// the time of the registration, so that a removal cannot undo a later registration.
type registry struct {
	items store.Items
	quota *quota.Limiter
	// pageTimeout limits the time for one page of subscriptions. The time for all pages has no
	// limit, because a key may have any number of them.
	pageTimeout time.Duration
	log         func(error) // reports a damaged subscription
}

const (
	keySetPrefix   = "webpush:key:"
	ownerSetPrefix = "webpush:owner:"

	// maxBrowsers limits the subscriptions of one user or token for one key. A further subscription
	// replaces the oldest, which most likely belongs to a browser that no longer exists.
	maxBrowsers = 10
	// pageSize is how many items are read or written in one call of the store.
	pageSize = 500
)

var (
	errTooManySubscriptions = errors.New("the user has as many subscriptions as webpush.max_per_user allows; remove one first")
	errNoSpace              = errors.New("there is no room for another subscription")
)

// item returns the item of s without its value.
func (s *Device) item() store.Item {
	return store.Item{Set: keySetPrefix + s.key, Name: string(s.ID), Version: s.Renewed, Expires: s.expires}
}

func (s *Device) indexItem() store.Item {
	return store.Item{Set: ownerSetPrefix + s.ID.Owner(), Name: s.ID.Hash() + s.key, Version: s.Renewed, Expires: s.expires}
}

// decode returns the subscription in an item. It returns a damaged subscription too, so that it can
// be removed, and so that it does not keep the other subscriptions of key from being read.
func (r registry) decode(key string, it *store.Item) *Device {
	s := &Device{key: key, ID: ID(it.Name), Renewed: it.Version, expires: it.Expires}
	if json.Unmarshal(it.Value, s) != nil || len(s.ID) != subscriptionIDBytes {
		s.isDamaged = true
		r.log(fmt.Errorf("the stored Web Push subscription %.64q of %q is damaged, and is skipped", s.ID, key))
	}
	return s
}

// put stores a new subscription or renews one. It sets s.Renewed.
func (r registry) put(ctx context.Context, s *Device, maxPerOwner int) error {
	others, err := r.list(ctx, s.key, s.ID.Owner(), "", 0)
	if err != nil {
		return err
	}
	s.Renewed = time.Now().UnixMilli()
	for _, other := range others {
		s.Renewed = max(s.Renewed, other.Renewed+1) // Another node's clock may be ahead.
	}
	before := len(others)
	others = slices.DeleteFunc(others, func(other *Device) bool { return other.ID == s.ID })
	isNew := len(others) == before
	slices.SortFunc(others, func(a, b *Device) int { return cmp.Compare(b.Renewed, a.Renewed) })
	replaced := others[min(len(others), maxBrowsers-1):]

	item, index := s.item(), s.indexItem()
	if item.Value, err = json.Marshal(s); err != nil {
		return err
	}
	// A renewal takes no more space, so it is not refused.
	if err := r.quota.Check(s.Credential.Payer(), quota.WebPush); err != nil && isNew {
		return fmt.Errorf("%w: %w", errNoSpace, err)
	}
	r.quota.Charge(s.Credential.Payer(), quota.Item(quota.WebPush, s.key, &item), quota.Item(quota.WebPush, s.key, &index))
	if err := r.items.PutItems(ctx, []store.Item{index}); err != nil {
		return err
	}
	if isNew && len(replaced) == 0 {
		// Counting after the write keeps concurrent requests from exceeding the limit together.
		count, err := r.items.CountItems(ctx, index.Set)
		if err == nil && count > maxPerOwner {
			err = cmp.Or(r.items.DeleteItems(ctx, []store.Item{index}), errTooManySubscriptions)
		}
		if err != nil {
			return err
		}
	}
	if err := r.items.PutItems(ctx, []store.Item{item}); err != nil {
		return err
	}
	return r.remove(ctx, replaced...)
}

// list returns the subscriptions of key whose IDs begin with prefix and are above the ID "after",
// in the order of their IDs. A limit of 0 means no limit.
func (r registry) list(ctx context.Context, key, prefix, after string, limit int) ([]*Device, error) {
	items, err := r.items.ListItems(ctx, keySetPrefix+key, max(prefix, store.NameAfter(after)), endOfPrefix(prefix), limit)
	if err != nil {
		return nil, err
	}
	found := make([]*Device, len(items))
	for i := range items {
		found[i] = r.decode(key, &items[i])
	}
	return found, nil
}

// endOfPrefix returns a name that is above all names that begin with prefix. Names are UTF-8.
func endOfPrefix(prefix string) string { return prefix + "\xff" }

// eachPage calls visit with all subscriptions of key whose IDs begin with prefix, in pages. The
// context of visit ends when the time for the page is up.
func (r registry) eachPage(ctx context.Context, key, prefix string, visit func(context.Context, []*Device) error) error {
	for after := ""; ; {
		pageCtx, cancel := context.WithTimeout(ctx, r.pageTimeout)
		page, err := r.list(pageCtx, key, prefix, after, pageSize)
		if len(page) > 0 {
			after, err = string(page[len(page)-1].ID), visit(pageCtx, page)
		}
		cancel()
		if err != nil || len(page) < pageSize {
			return err
		}
	}
}

// remove deletes subscriptions, except those that have been renewed since they were read.
func (r registry) remove(ctx context.Context, subscriptions ...*Device) error {
	if len(subscriptions) == 0 {
		return nil
	}
	var items, index []store.Item
	for _, s := range subscriptions {
		if s.ID.IsPhone() {
			items, index = append(items, s.phoneItem(s.ID.tokenName())), append(index, s.phoneItem(s.ID.indexName()))
		} else {
			items = append(items, s.item())
			if len(s.ID) == subscriptionIDBytes {
				index = append(index, s.indexItem())
			}
		}
	}
	if err := r.items.DeleteItems(ctx, items); err != nil {
		return err
	}
	return r.items.DeleteItems(ctx, index)
}

// removeOfKey deletes the subscriptions of key whose IDs begin with prefix, and returns their
// number.
func (r registry) removeOfKey(ctx context.Context, key, prefix string) (int, error) {
	return store.RemoveDurably(ctx, r.items, keySetPrefix+key, func() (count int, err error) {
		err = r.eachPage(ctx, key, prefix, func(ctx context.Context, page []*Device) error {
			count += len(page)
			return r.remove(ctx, page...)
		})
		return count, err
	})
}

// removeOfOwner deletes the subscriptions that an owner has with the given browser, for all keys.
// If browser is empty, it deletes those of all browsers. It needs no store.RemoveDurably, because
// an item leaves the index only after the deletion of its subscription has been confirmed.
func (r registry) removeOfOwner(ctx context.Context, owner, browser string) error {
	for from := browser; ; {
		index, err := r.items.ListItems(ctx, ownerSetPrefix+owner, from, endOfPrefix(browser), pageSize)
		if err != nil {
			return err
		}
		var page []*Device
		for _, it := range index {
			from = store.NameAfter(it.Name)
			if len(it.Name) > browserBytes {
				page = append(page, &Device{key: it.Name[browserBytes:], ID: ID(owner + it.Name[:browserBytes]), Renewed: it.Version})
			}
		}
		if err := r.remove(ctx, page...); err != nil || len(index) < pageSize {
			return err
		}
	}
}
