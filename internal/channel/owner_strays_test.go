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

// Strays reports every key, and does not return an empty result before its context ends.
func TestStraysAreToldOfUntilTheEnd(t *testing.T) {
	t.Parallel()
	b, _ := open(t, &shared{Store: memory.New(memory.Config{})}, 0, func(cfg *channel.Config) {
		cfg.StoreTimeout, cfg.Owns = time.Minute, func(string) bool { return false }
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
	told := map[string]bool{}
	for len(told) < keys {
		found := b.Strays(ctx)
		if len(found) == 0 {
			t.Fatalf("told of %d strays of %d, and then that there are no more: %v", len(told), keys, ctx.Err())
		}
		for _, key := range found {
			told[key] = true
		}
	}
}
