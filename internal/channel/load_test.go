package channel_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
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

// A read returns the key's last ID after a push has made it outdated, and after the channel has
// forgotten that push. A relay that follows the key must still learn of the message.
func TestSlowReadDoesNotHideLaterPush(t *testing.T) {
	t.Parallel()
	reads := map[string]func(context.Context, *channel.Hub){
		"load":         func(ctx context.Context, h *channel.Hub) { h.Load(ctx, "k") },
		"resume":       func(ctx context.Context, h *channel.Hub) { h.Resume(ctx, "k", 0) },
		"short resume": func(ctx context.Context, h *channel.Hub) { h.ResumeShort(ctx, "k", 0) },
	}
	forgets := map[string]func(*testing.T, *channel.Hub){
		"change of the ring": func(_ *testing.T, h *channel.Hub) { h.UpdateOwnership() },
		"eviction": func(t *testing.T, h *channel.Hub) {
			for i := 0; h.HasPosition("k"); i++ {
				publish(t, h, push(fmt.Sprint("other", i), "", time.Hour))
			}
		},
	}
	for readName, read := range reads {
		for forgetName, forget := range forgets {
			t.Run(readName+" and "+forgetName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h, s := openOwner(t, slowInfoStore{newFaultyStore()}, "a")
					publish(t, h, push("first", "", time.Hour)) // The hub enters an epoch.

					go read(t.Context(), h)
					synctest.Wait()
					r := publish(t, h, push("k", "hello", time.Hour))[0]
					synctest.Wait()
					forget(t, h)
					time.Sleep(time.Second)

					_, _, upTo, err := h.SubscribeNode(t.Context(), s.id, "k", 0, 1)
					if err != nil || r.Err != nil || upTo < r.ID {
						t.Errorf("the feed begins after %d (%v), want the ID of %+v", upTo, err, r)
					}
				})
			})
		}
	}
}
