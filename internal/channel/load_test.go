package channel_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/store"
)

// slowInfoStore delays the answers of Info.
type slowInfoStore struct{ *faultyStore }

func (s slowInfoStore) Info(ctx context.Context, key string) (store.Info, error) {
	defer time.Sleep(time.Microsecond)
	return s.faultyStore.Info(ctx, key)
}

// When a node joins a busy cluster, it loads many keys while it is notified of many others.
func TestResyncOfOtherKeysCostsLoadNoRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys = 500
		s := slowInfoStore{newFaultyStore()}
		h, _ := openOwner(t, s, "a")
		var loads sync.WaitGroup
		for i := range keys {
			loads.Go(func() {
				if err := h.Load(t.Context(), fmt.Sprint("k", i)); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		for i := range keys {
			h.Resync(fmt.Sprint("other", i))
		}
		loads.Wait()
		time.Sleep(time.Minute)
		if got := s.infos.Load(); got != keys {
			t.Errorf("loading %d keys called Info %d times", keys, got)
		}
	})
}
