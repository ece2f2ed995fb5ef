package streams_test

import (
	"fmt"
	"testing"
	"time"

	"gopush/internal/feature/streams"
)

func TestStreamWithATTLCanBeReadInAFullStore(t *testing.T) {
	f := newFixture(t)
	c := plainStream()
	c.TTL, c.HasTTL, c.Payload = time.Hour, true, []byte("a")
	f.create("s", c, nil)
	f.store.isFull.Store(true)
	f.advance(30 * time.Minute)
	f.wantContent("s", "a")
}

func TestFullStoreLosesADeletedSourceWithItsLastFork(t *testing.T) {
	f := newFixture(t)
	f.create("source", plainStream(), nil)
	f.append("source", text("a"), nil)
	f.create("first", forkOf("source", streams.AtTail, 0), nil)
	f.create("second", forkOf("source", streams.AtTail, 0), nil)
	f.wantError("delete the source", f.Delete(f.ctx, "source"), nil)
	f.store.isFull.Store(true)
	f.wantError("delete the first fork", f.Delete(f.ctx, "first"), nil)
	f.wantContent("second", "a")
	f.wantError("delete the second fork", f.Delete(f.ctx, "second"), nil)
	f.wantNoKeys()
}

func TestSourceStaysDeletedWhenTheStoreHasRoomAgain(t *testing.T) {
	f := newFixture(t)
	f.create("source", plainStream(), nil)
	f.append("source", text("a"), nil)
	f.create("fork", forkOf("source", streams.AtTail, 0), nil)
	f.store.isFull.Store(true)
	f.wantError("delete the source", f.Delete(f.ctx, "source"), nil)
	_, err := f.State(f.ctx, "source")
	f.wantError("describe the source", err, streams.ErrDeleted)

	f.store.isFull.Store(false)
	f.append("source", text("b"), streams.ErrDeleted)
	if st, _, err := f.Check(f.ctx, "source", time.Time{}, nil); !st.IsDeleted || err != nil {
		t.Errorf("Check = %+v, %v, want a deleted stream", st, err)
	}
	f.wantContent("fork", "a")
	f.wantError("delete the fork", f.Delete(f.ctx, "fork"), nil)
	f.wantNoKeys()
	if n, err := f.store.CountItems(f.ctx, "streams:deleted"); n != 0 || err != nil {
		t.Errorf("%d notes are left (%v), want none", n, err)
	}
}

// The entries of the other streams come first in the schedule, and cannot be moved.
func TestFullStoreLosesAnExpiredStreamBehindManyOthers(t *testing.T) {
	runInBubble(t, "schedule", func(f *fixture) {
		var keys []string
		for i := range 300 {
			keys = append(keys, fmt.Sprint("kept", i))
			f.create(keys[i], withWriterTimeout(time.Hour), nil)
		}
		c := withWriterTimeout(2 * time.Second)
		c.ExpiresAt = f.now().Add(3 * time.Second)
		f.create("short", c, nil)
		f.startScheduler(f.Service, append(keys, "short")...)
		f.store.isFull.Store(true)
		time.Sleep(10 * time.Second)
		if info, err := f.store.Info(f.ctx, "short"); info.Exists || err != nil {
			f.t.Errorf("the expired stream has not been removed (%v)", err)
		}
	})
}
