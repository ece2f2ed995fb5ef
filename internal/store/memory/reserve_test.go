package memory_test

import (
	"errors"
	"strconv"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/storetest"
)

func TestFullStoreHasALimitedReserve(t *testing.T) {
	t.Parallel()
	s := memory.New(memory.Config{MaxBytes: 1 << 10})
	defer s.Close()
	large := store.Item{Set: "test", Value: make([]byte, store.MaxItemValue)}
	if err := s.PutItems(t.Context(), []store.Item{large}); err != nil {
		t.Fatal(err)
	}
	storetest.CheckReserve(t, s)

	var err error
	for i := 0; i < 1000 && err == nil; i++ {
		large.Name = strconv.Itoa(i)
		err = s.PutItems(store.WithReserve(t.Context()), []store.Item{large})
	}
	if !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("writing 250 MiB into the reserve = %v, want ErrUnavailable", err)
	}
}
