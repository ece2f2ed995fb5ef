package storetest

import (
	"errors"
	"testing"

	"gopush/internal/store"
)

// CheckReserve checks that a full store accepts items only with store.WithReserve.
func CheckReserve(t *testing.T, full store.Items) {
	t.Helper()
	put := store.Item{Set: "reserve", Name: "put"}
	created := store.Item{Set: "reserve", Name: "created"}
	ctx := store.WithReserve(t.Context())
	if err := full.PutItems(ctx, []store.Item{put}); err != nil {
		t.Errorf("PutItems with the reserve: %v", err)
	}
	if _, isNew, err := full.CreateItem(ctx, created); err != nil || !isNew {
		t.Errorf("CreateItem with the reserve = %v, %v, want a new item", isNew, err)
	}
	err := full.PutItems(t.Context(), []store.Item{{Set: "reserve", Name: "refused"}})
	if !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("PutItems without the reserve = %v, want ErrUnavailable", err)
	}
	if n, err := full.CountItems(t.Context(), "reserve"); n != 2 || err != nil {
		t.Errorf("CountItems = %d, %v, want 2", n, err)
	}
}
