package devices

import (
	"context"
	"slices"
	"time"
)

// KeysOf returns the keys for which user has a Web Push subscription.
func (s *Service) KeysOf(ctx context.Context, user string) (keys []string, _ error) {
	browsers, err := s.browsersOf(ctx, user)
	for _, b := range browsers {
		keys = append(keys, b.key)
	}
	slices.Sort(keys)
	return slices.Compact(keys), err
}

// browsersOf returns the Web Push subscriptions of user, with only the fields that the index has.
func (s *Service) browsersOf(ctx context.Context, user string) (browsers []*Device, _ error) {
	owner := UserID(user)
	index, err := s.registry.items.ListItems(ctx, ownerSetPrefix+owner, "", "", 0)
	for _, it := range index {
		if len(it.Name) > browserBytes {
			browsers = append(browsers, &Device{key: it.Name[browserBytes:], ID: ID(owner + it.Name[:browserBytes]), Renewed: it.Version})
		}
	}
	return browsers, err
}

// BrowsersIn returns the Web Push subscriptions of user for key.
func (s *Service) BrowsersIn(ctx context.Context, key, user string) ([]*Device, error) {
	return s.registry.list(ctx, key, UserID(user), "", 0)
}

// Expiry returns when the registration ends unless it is renewed.
func (s *Device) Expiry() time.Time { return s.expires }
