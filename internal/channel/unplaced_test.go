package channel_test

import (
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// A relay that cannot follow the owner stores pushes itself. Its next first subscriber must not
// make it forget what it has emitted, or a client that resumes during a push gets no gap notice.
func TestARelayWithoutAnOwnerReportsAGapDuringAPush(t *testing.T) {
	t.Parallel()
	var relay *member
	var after atomic.Int64
	pages := make(chan channel.Page, 1)
	// resumeIf returns a hook of the store that resumes once, after the hook has been armed.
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
	store := &shared{Store: memory.New(memory.Config{}), owning: resumeIf(&whileOwning), stored: resumeIf(&whileAppending)}
	hub, sinks := open(t, store, 1, func(cfg *channel.Config) {
		cfg.StoreTimeout, cfg.Owns = time.Minute, func(string) bool { return false }
	})
	relay = &member{Hub: hub, sink: sinks[0]}
	push := func() int64 {
		r := relay.push(t, "k", "x", time.Minute)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		return r.Mid
	}

	// A resume during the first push loads the channel without giving it a place in the order.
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
