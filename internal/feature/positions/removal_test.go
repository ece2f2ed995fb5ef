package positions

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"gopush/internal/store"
)

func TestErasureCoversAllKeysAndWaitingPositions(t *testing.T) {
	f := newFixture(t)
	const keys = 10_000
	var items []store.Item
	for i := range keys {
		items = f.service.registry.appendItems(items, slot{fmt.Sprint(i), device("bob", "phone")}, position{}, f.now())
	}
	if err := f.PutItems(t.Context(), items); err != nil {
		t.Fatal(err)
	}
	f.expectPosition("0", device("ann", "phone"), 0)
	f.failsWrites.Store(true)
	f.service.Confirm("waiting", device("bob", "phone"), 1)
	if deleted, _, err := f.service.Erase(t.Context(), "bob"); deleted != keys || err != nil {
		t.Fatalf("Erase deleted %d positions, error %v; want %d", deleted, err, keys)
	}
	f.failsWrites.Store(false)
	f.expectList("waiting", "")
	f.expectList("0", "ann/phone=0")
	if deleted, _, err := f.service.Erase(t.Context(), "bob"); deleted != 0 || err != nil {
		t.Errorf("a second Erase deleted %d positions, error %v; want 0", deleted, err)
	}
}

func TestRemovalWaitsForOperationsInProgress(t *testing.T) {
	f := newFixture(t)
	release := f.service.Hold("k", "bob")
	if _, err := f.service.stopWrites(t.Context(), "other", "bob"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := f.service.stopWrites(ctx, "k", "bob"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a removal during a hold returned %v, want it to wait", err)
	}
	release()
	if _, err := f.service.stopWrites(t.Context(), "k", "bob"); err != nil {
		t.Error(err)
	}
}

func TestPositionsOutliveALoweredSetting(t *testing.T) {
	f := newFixture(t)
	later := f.now().Add(testKeep)
	if err := f.PutItems(t.Context(), f.service.registry.appendItems(nil, slot{"k", device("bob", "")}, position{}, later)); err != nil {
		t.Fatal(err)
	}
	if got, err := f.service.KeptUntil(t.Context(), "bob"); got.Before(later.Add(testKeep)) || err != nil {
		t.Errorf("KeptUntil = %v, %v; want at least %v", got, err, later.Add(testKeep))
	}
}
