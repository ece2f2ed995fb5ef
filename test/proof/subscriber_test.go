package proof

import (
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/testkit/server"
)

func TestConnectionEndsOnlyBeforeProbes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRun(Config{Load: Load{}.withDefaults()})
		sub := r.addSubscriber(subscriberProtocols()[0], r.ledger.keys[0])
		for _, isProbing := range []bool{false, true} {
			connCtx, cancel := sub.connectionContext(t.Context())
			sub.recordSubscribed(&Node{Process: &server.Process{}})
			r.probing.Store(isProbing)
			time.Sleep(time.Hour)
			if lasts := connCtx.Err() == nil; lasts != isProbing || sub.isStablyConnected() != isProbing {
				t.Errorf("probing is %t: the connection lasts: %t, and the subscriber counts as connected: %t",
					isProbing, lasts, sub.isStablyConnected())
			}
			cancel()
		}
	})
}
