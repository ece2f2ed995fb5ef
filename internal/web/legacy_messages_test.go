package web

import (
	"slices"
	"testing"

	"gopush/internal/message"
)

// TestMergeLegacyMessages reads a history page by page. gopush-cluster has messages before, between
// and after those of this node, and some messages are stored in both places.
func TestMergeLegacyMessages(t *testing.T) {
	t.Parallel()
	own := []int64{8, 16, 24, 32, 40}
	for _, row := range []struct{ remote, want []int64 }{
		{nil, own},
		{[]int64{3, 16, 17, 24, 33, 50, 51}, []int64{3, 8, 16, 17, 24, 32, 33, 40, 50, 51}},
		// The message from gopush-cluster lies above the requested range of IDs.
		{[]int64{100}, []int64{8, 16, 24, 32, 40}},
	} {
		var got []int64
		for from := int64(1); ; {
			var page []message.Message
			for _, id := range own {
				if id >= from && len(page) < 2 {
					page = append(page, message.Message{ID: id})
				}
			}
			var legacy []message.Message
			for _, id := range row.remote {
				legacy = append(legacy, message.Message{ID: id})
			}
			to := int64(60)
			if len(page) == 2 {
				to = page[1].ID
			}
			page = mergeLegacyMessages(page, legacy, from, to)
			if len(page) == 0 {
				break
			}
			for _, m := range page {
				got = append(got, m.ID)
			}
			from = got[len(got)-1] + 1
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("with %d legacy messages: %d, want %d", row.remote, got, row.want)
		}
	}
}
