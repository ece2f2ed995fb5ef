package positions

import (
	"cmp"
	"context"
	"slices"

	"gopush/internal/message"
)

// ReceiptsOf returns the stored positions of user in key, without marks, beginning with the read
// marker. Call Sync first to include the positions that wait to be written.
func (s *Service) ReceiptsOf(ctx context.Context, key, user string) (receipts []Receipt, _ error) {
	owned, err := s.registry.loadOwned(ctx, slot{key, message.Holder{User: user}})
	for h, r := range owned {
		receipts = append(receipts, newReceipt(h, r.position, nil))
	}
	slices.SortFunc(receipts, func(a, b Receipt) int { return cmp.Compare(a.Device, b.Device) })
	return receipts, err
}
