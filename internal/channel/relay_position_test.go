package channel_test

import (
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// A node that cannot reach a key's owner stores the pushes itself. When all subscribers of the key
// leave that node and a new subscriber arrives, the node must not forget which messages it has
// emitted. Otherwise a client that resumes during a push would get no gap notice for a deleted
// message.
func TestARelayWithoutAnOwnerReportsAGapDuringAPush(t *testing.T) {
	t.Parallel()
	var relay *member
	var after atomic.Int64
	pages := make(chan channel.Page, 1)
	// resumeIf returns a store hook that resumes a client once, after the given flag has been set.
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

	// A resume during the first push makes the channel learn its last stored ID. The channel still
	// does not know after which ID the key's owner would send messages, because it never reached
	// the owner.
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
