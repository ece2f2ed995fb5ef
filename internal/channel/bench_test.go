package channel_test

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

// discardSink is a sink that discards all messages.
type discardSink struct{ sink }

func (*discardSink) Post(*channel.Channel, uint32, *message.Message) {}

// BenchmarkPublish pushes a message that is never stored to a key with 0, 1 or 10 subscribers.
func BenchmarkPublish(b *testing.B) {
	for _, n := range []int{0, 1, 10} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			h, pushes := openWithSubscribers(b, n)
			b.ReportAllocs()
			for b.Loop() {
				h.Publish(b.Context(), pushes)
			}
		})
	}
}

// openWithSubscribers starts a hub with n subscribers of one key, and makes the hub read the key's
// last ID from the store. It returns the hub and a slice with one push to that key. The pushed
// message needs no storing.
func openWithSubscribers(tb testing.TB, n int) (*channel.Hub, []message.Push) {
	tb.Helper()
	h, _ := openHub(tb, memory.New(memory.Config{}), 0, nil)
	id := h.Attach(new(discardSink))
	for range n {
		if _, _, _, err := h.Subscribe(id, "k", 1); err != nil {
			tb.Fatal(err)
		}
	}
	pushes := []message.Push{push("k", strings.Repeat("x", 128), 0)}
	if r := h.Publish(tb.Context(), pushes)[0]; r.Err != nil || r.Subscribers != n {
		tb.Fatalf("the first push returned %+v, want %d subscribers", r, n)
	}
	return h, pushes
}

// A push that is never stored allocates at most two objects: one that tracks the call of Publish,
// and the message if the key has subscribers.
func TestUnstoredPushAllocations(t *testing.T) {
	for n, limit := range map[int]float64{0: 1, 1: 2, 10: 2} {
		h, pushes := openWithSubscribers(t, n)
		if got := testing.AllocsPerRun(1000, func() { h.Publish(t.Context(), pushes) }); got > limit {
			t.Errorf("a push to %d subscribers: %v allocations, want at most %v", n, got, limit)
		}
	}
}
