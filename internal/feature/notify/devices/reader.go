package devices

import (
	"context"
	"fmt"
	"slices"

	"gopush/internal/store"
)

// A Reader reads the devices for a page of wake-ups or notifications in a few round trips. It
// limits the time of each call of the store itself.
type Reader struct {
	registry
	hasWebPush bool
}

func prefixSpan(set, prefix string) store.Span {
	return store.Span{Set: set, From: prefix, To: endOfPrefix(prefix)}
}

// PhonesOf returns the phones of the users, by user.
func (r *Reader) PhonesOf(ctx context.Context, users []string) (map[string][]*Device, error) {
	byUser := map[string][]*Device{}
	for part := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(users))), pageSize) {
		phones, err := r.phonesOf(ctx, part...)
		if err != nil {
			return nil, fmt.Errorf("read phones: %w", err)
		}
		for _, p := range phones {
			byUser[p.Credential.User] = append(byUser[p.Credential.User], p)
		}
	}
	return byUser, nil
}

// HadPhone reports whether user has registered a phone within PhoneKeep, even if it is gone.
func (r *Reader) HadPhone(ctx context.Context, user string) (bool, error) {
	found, err := r.items.GetItems(ctx, phoneSet, []string{"u" + UserID(user)})
	return err == nil && found[0] != nil, err
}

// A BrowserQuery selects subscriptions of a key.
type BrowserQuery struct {
	Key   string
	User  string // empty for all subscriptions
	From  string // BrowserPage.Next of the previous page, or empty
	Limit int    // 0 means no limit
}

// A BrowserPage has intact subscriptions. Those of one user follow each other.
type BrowserPage struct {
	Devices []*Device
	Next    string // empty on the last page
}

// Browsers returns a page for each query. All pages are empty while Web Push is off.
func (r *Reader) Browsers(ctx context.Context, queries []BrowserQuery) ([]BrowserPage, error) {
	pages := make([]BrowserPage, len(queries))
	if !r.hasWebPush || len(queries) == 0 {
		return pages, nil
	}
	spans := make([]store.Span, len(queries))
	for i, q := range queries {
		spans[i] = prefixSpan(keySetPrefix+q.Key, prefixOf(q.User))
		spans[i].From, spans[i].Limit = max(spans[i].From, q.From), q.Limit
	}
	found, err := r.items.ReadItems(ctx, spans)
	if err != nil {
		return nil, fmt.Errorf("read subscriptions: %w", err)
	}
	for i, items := range found {
		for n := range items {
			if d := r.decode(queries[i].Key, &items[n]); !d.isDamaged {
				pages[i].Devices = append(pages[i].Devices, d)
			}
			if n+1 == queries[i].Limit {
				pages[i].Next = store.NameAfter(items[n].Name)
			}
		}
	}
	return pages, nil
}

// EachBrowserPage calls visit with all intact subscriptions of key, in pages.
func (r *Reader) EachBrowserPage(ctx context.Context, key string, visit func([]*Device) error) error {
	for q := (BrowserQuery{Key: key, Limit: pageSize}); ; {
		pages, err := r.Browsers(ctx, []BrowserQuery{q})
		if err != nil {
			return err
		}
		if err := visit(pages[0].Devices); err != nil || pages[0].Next == "" {
			return err
		}
		q.From = pages[0].Next
	}
}

// A Ref names a device, and the key for which it is needed.
type Ref struct {
	Key string
	ID  ID
}

// Found is what the store has for a Ref.
type Found struct {
	Device     *Device    // nil if its owner no longer has it
	Membership Membership // only for a phone
}

// Find returns one result for each of the refs, in one round trip.
func (r *Reader) Find(ctx context.Context, refs []Ref) ([]Found, error) {
	var names []store.ItemName
	for _, ref := range refs {
		if ref.ID.IsPhone() {
			names = append(names, store.ItemName{Set: phoneSet, Name: ref.ID.tokenName()})
			names = appendMemberNames(names, ref.Key, ref.ID.Owner())
		} else {
			names = append(names, store.ItemName{Set: keySetPrefix + ref.Key, Name: string(ref.ID)})
		}
	}
	items, err := store.LookUp(ctx, r.items, names)
	if err != nil {
		return nil, fmt.Errorf("read devices: %w", err)
	}
	found := make([]Found, len(refs))
	for i, ref := range refs {
		var d *Device
		if ref.ID.IsPhone() {
			d, found[i].Membership = r.decodePhone(items[0]), decodeMembership(items[1:])
			items = items[memberItems:]
		} else if items[0] != nil {
			d = r.decode(ref.Key, items[0])
		}
		items = items[1:]
		if d != nil && d.ID == ref.ID && !d.isDamaged {
			found[i].Device = d
		}
	}
	return found, nil
}

// Memberships is like Find, for a caller that has already read the phones.
func (r *Reader) Memberships(ctx context.Context, refs []Ref) (all []Membership, _ error) {
	var names []store.ItemName
	for _, ref := range refs {
		names = appendMemberNames(names, ref.Key, ref.ID.Owner())
	}
	items, err := store.LookUp(ctx, r.items, names)
	if err != nil {
		return nil, fmt.Errorf("read removals from keys: %w", err)
	}
	for own := range slices.Chunk(items, memberItems) {
		all = append(all, decodeMembership(own))
	}
	return all, nil
}
