package memory_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// Items count towards MaxBytes, and free their memory when they are deleted or have expired.
func TestItemsFillTheStore(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := memory.New(memory.Config{MaxBytes: limit, Now: func() time.Time { return now }})
	var items []store.Item
	var err error
	for i := 0; err == nil && i <= limit/1000; i++ {
		items = append(items, store.Item{Set: fmt.Sprint("test:", i%10), Name: fmt.Sprint(i), Value: make([]byte, 1000), Expires: now.Add(time.Minute)})
		err = s.PutItems(t.Context(), items[i:])
	}
	if !errors.Is(err, store.ErrUnavailable) {
		t.Fatalf("PutItems after %d items = %v, want ErrUnavailable", len(items), err)
	}
	if _, created, err := s.CreateItem(t.Context(), items[0]); created || err != nil {
		t.Errorf("CreateItem of an existing item in a full store = %v, %v, want that item", created, err)
	}
	if err := errors.Join(s.DeleteItems(t.Context(), items[:5]), s.Healthy()); err != nil {
		t.Errorf("after items were deleted: %v", err)
	}
	now = now.Add(time.Minute)
	if free, _ := s.Space(); free != limit {
		t.Errorf("after all items have expired, %d bytes are free, want %d", free, limit)
	}
}

// A Meta counts towards MaxBytes. A full store does not apply its limit of messages to a key that
// has a limit of its own.
func TestFullStoreKeepsMessagesWithinTheirOwnLimit(t *testing.T) {
	t.Parallel()
	s := memory.New(memory.Config{MaxBytes: 100_000, MaxStoredPerKey: 2})
	meta := &message.Meta{Sender: &message.Sender{User: string(make([]byte, 10_000))}}
	for id := range int64(20) {
		m := message.Message{Key: "k", ID: id + 1, Prev: id, Expires: message.Never, Meta: meta}
		s.Append(t.Context(), []store.Entry{{Message: m, MaxStored: 100}})
	}
	if info, err := s.Info(t.Context(), "k"); info.First != 1 || info.Length != 10 || err != nil {
		t.Errorf("Info = %+v, %v, want the 10 messages that fit", info, err)
	}
}
