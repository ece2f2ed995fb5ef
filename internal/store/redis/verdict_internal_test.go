package redis

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOutageDoesNotCountAsWaitingForOtherNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := &guard{witness: &witness{}, waits: map[string]serverWait{}}
		s := &shard{server: &masterState{runID: "a"}}
		g.hasWaitedFor(s)
		time.Sleep(time.Minute) // The bubble's clock is simulated.
		recovered := time.Now()
		for !g.hasWaitedFor(s) {
			time.Sleep(confirmationInterval)
		}
		if waited := time.Since(recovered); waited <= confirmationWait || waited > 2*confirmationWait {
			t.Errorf("a new node waits for %v after an outage, want longer than the running nodes", waited)
		}
	})
}
