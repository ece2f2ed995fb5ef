package channel_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// AwaitNonOwnerWrites reports every key that the hub has appended to without owning it. Each call
// blocks until it has a key to report, or its context ends.
func TestAllNonOwnerWritesAreReported(t *testing.T) {
	t.Parallel()
	b, _ := openHub(t, &sharedStore{Store: memory.New(memory.Config{})}, 0, func(cfg *channel.Config) {
		cfg.Owns = func(string) bool { return false }
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var pushing sync.WaitGroup
	defer pushing.Wait()
	const keys = 2000
	pushing.Go(func() {
		for i := range keys {
			if r := publish(t, b, push(fmt.Sprint("k", i), "x", time.Minute))[0]; r.Err != nil {
				t.Errorf("push %d: %v", i, r.Err)
			}
		}
	})
	reported := map[string]bool{}
	for len(reported) < keys {
		found := b.AwaitNonOwnerWrites(ctx)
		if len(found) == 0 {
			t.Fatalf("got an empty result after %d of %d keys: %v", len(reported), keys, ctx.Err())
		}
		for _, key := range found {
			reported[key] = true
		}
	}
}
