package channel_test

import (
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

// Hub.HighestID is at least as high as every message ID that the node has assigned. This also holds
// just after a restart, when the IDs, which are timestamps, lie in the future.
func TestAssignedIDsDoNotExceedReportedBound(t *testing.T) {
	t.Parallel()
	clock, backend := newClock(), memory.New(memory.Config{})
	before, _ := openHub(t, backend, 1, clock.install)
	publish(t, before, push("k", "before", 0))
	// The second hub simulates a restart. Its message IDs, which are timestamps, start in the
	// future: they must be above the highest ID that the first hub had reserved in the store.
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

// A live page resumes from a time. If that time were above HighestID, it would get a gap notice.
func TestPastTimeIsNoFutureIDOnAnIdleNode(t *testing.T) {
	t.Parallel()
	clock := newClock()
	h, _ := openHub(t, memory.New(memory.Config{}), 1, clock.install)
	clock.advance(time.Hour)

	past := h.RecentID()
	if highest := h.HighestID(); highest < past {
		t.Errorf("HighestID is at %v, want at least %v", message.IDTime(highest), message.IDTime(past))
	}
	if r := publish(t, h, push("k", "x", 0))[0]; r.Err != nil || r.ID <= past {
		t.Errorf("the next push has the ID %d, %v; want one above %d", r.ID, r.Err, past)
	}
}
