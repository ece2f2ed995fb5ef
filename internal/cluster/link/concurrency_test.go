package link_test

import (
	"fmt"
	"sync/atomic"
	"testing"
)

// The peer may have to read the store for each call of Link.Follow. Many of these requests must be
// able to wait for the store at the same time.
func TestFollowsShareRoundTrips(t *testing.T) {
	t.Parallel()
	const follows = 300
	_, two, to := startPair(t, nil)
	var waiting atomic.Int64
	gate := make(chan struct{})
	defer close(gate)
	two.keys.beforeFollow = func(string) error {
		waiting.Add(1)
		<-gate
		return nil
	}
	for i := range follows {
		to.Follow(fmt.Sprint("k", i), 0)
	}
	waitFor(t, "all follows are in progress", func() bool { return waiting.Load() == follows })
}
