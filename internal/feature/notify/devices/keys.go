package devices

import (
	"context"
	"slices"
)

// KeysOf returns the keys for which user has a Web Push subscription.
func (s *Service) KeysOf(ctx context.Context, user string) (keys []string, err error) {
	index, err := s.registry.items.ListItems(ctx, ownerSetPrefix+UserID(user), "", "", 0)
	for _, it := range index {
		if len(it.Name) > browserBytes {
			keys = append(keys, it.Name[browserBytes:])
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), err
}
