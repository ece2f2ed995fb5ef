package gateway

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/fair"
)

func TestWorkIsLimitedAndWaitsForNoReply(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g, began := gatewayForPages(), time.Now()
		g.work.limit = g.memory.ReplyLimit
		g.replies.TryReserve(g.memory.ReplyLimit())
		var wg sync.WaitGroup
		for i := range 40 {
			wg.Go(func() {
				release, err := g.ReserveWork(t.Context(), fair.Address{}, fmt.Sprint(i), testPageBytes)
				if err != nil {
					t.Error(err)
					return
				}
				time.Sleep(time.Second)
				release()
			})
		}
		wg.Wait()
		if elapsed := time.Since(began); elapsed != 10*time.Second {
			t.Errorf("the work has taken %v, want ten rounds of four requests", elapsed)
		}
		if keys := len(g.keyQueues.byKey); keys != 0 || g.work.reserved != 0 {
			t.Errorf("%d keys and %d bytes remain", keys, g.work.reserved)
		}
	})
}
