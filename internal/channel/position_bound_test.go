package channel_test

import (
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// HighestID is not below any ID that the node has assigned, even while its IDs are ahead of the
// clock after a restart.
func TestAssignedIDsDoNotExceedReportedBound(t *testing.T) {
	t.Parallel()
	clock, backend := newClock(), memory.New(memory.Config{})
	before, _ := openHub(t, backend, 1, clock.install)
	publish(t, before, push("k", "before", 0))
	// The second hub simulates a restart: its IDs start above the ID limit that the first hub has
	// saved in the store.
	h, sinks := openHub(t, backend, 1, func(c *channel.Config) { clock.install(c) })
	subscribe(t, h, sinks[0], "k", 1)
	for i := range 100 {
		r := publish(t, h, push("k", "x", 0))[0]
		if r.Err != nil || r.ID > h.HighestID() {
			t.Fatalf("push %d has ID %d, %v; the reported bound is %d", i, r.ID, r.Err, h.HighestID())
		}
		clock.advance(150 * time.Millisecond)
	}
}
