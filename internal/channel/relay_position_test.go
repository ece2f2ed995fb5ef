package channel_test

import (
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// A resuming client must get a gap notice for a deleted message, even on a node that cannot reach
// the key's owner and therefore stores and emits the messages itself.
//
// In this test, the key's only subscriber leaves and a new one arrives, which makes the node choose
// a new start ID for the key. A resuming client reads the store only up to that ID. If the node
// chose an ID below the deleted message, the gap would go unnoticed. The test checks this with a
// client that resumes during the next push.
func TestARelayWithoutAnOwnerReportsAGapDuringAPush(t *testing.T) {
	t.Parallel()
	var relay *member
	var after atomic.Int64
	pages := make(chan channel.Page, 1)
	// resumeIf returns a hook for the store to call. If the given flag is set, the hook clears it,
	// calls Resume as a client would, and sends the result to the Go channel "pages".
	resumeIf := func(armed *atomic.Bool) func() {
		return func() {
			if armed.Swap(false) {
				page, err := relay.Resume(t.Context(), "k", after.Load(), true)
				if err != nil {
					t.Error(err)
				}
				pages <- page
			}
		}
	}
	var whileOwning, whileAppending atomic.Bool
	backend := &sharedStore{Store: memory.New(memory.Config{}), beforeClaim: resumeIf(&whileOwning), afterAppend: resumeIf(&whileAppending)}
	hub, sinks := openHub(t, backend, 1, func(cfg *channel.Config) {
		cfg.StoreTimeout, cfg.Owns = time.Minute, func(string) bool { return false }
	})
	relay = &member{Hub: hub, sink: sinks[0]}
	push := func() int64 {
		r := relay.push(t, "k", "x", time.Minute)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		return r.ID
	}

	// Let a client resume during the first push, so that the channel learns the key's last stored
	// ID from the store. The test needs a channel that knows this ID, but has never heard from the
	// key's owner.
	c := relay.subscribe(t, "k")
	whileOwning.Store(true)
	after.Store(push())
	<-pages
	missed := push()
	if _, err := relay.Delete(t.Context(), "k", missed); err != nil {
		t.Fatal(err)
	}
	relay.Unsubscribe(relay.sink.id, c)

	relay.subscribe(t, "k")
	whileAppending.Store(true)
	push()
	if page := <-pages; !page.Gap {
		t.Errorf("a resume after %d returned %+v, want a gap, because %d is deleted", after.Load(), page, missed)
	}
}
