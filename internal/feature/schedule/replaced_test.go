package schedule

import (
	"context"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

const oneMonth = 30 * 24 * time.Hour

// newAgeingWorld returns a world whose items expire by its own clock.
func newAgeingWorld(t *testing.T) *world {
	w := &world{t: t, now: time.Now().Truncate(time.Second)}
	w.store = memory.New(memory.Config{Now: w.readClock})
	t.Cleanup(func() { w.store.Close() })
	return w
}

func newDistantReminder(idemKey string) message.Push {
	p := newPush("k", "come back", "1")
	p.IdemKey, p.Schedule.Delay = []byte(idemKey), oneMonth
	return p
}

func TestMovedReminderLeavesOnlyRecentOutcomes(t *testing.T) {
	t.Parallel()
	w, pushes := newAgeingWorld(t), 0
	s := w.newService(w.store, 0, func(message.Push) error { pushes++; return nil })
	for range 100 {
		w.advance(6 * time.Hour)
		mustPublish(t, s, newDistantReminder(w.readClock().String()))
	}
	if n := must(w.store.CountItems(t.Context(), outcomeSet)); n != 4 {
		t.Errorf("%d outcomes remain, want the 4 of the last day", n)
	}
	w.advance(oneMonth)
	must(0, s.fireDue(t.Context()))
	if pushes != 1 {
		t.Errorf("%d reminders were pushed, want 1", pushes)
	}
}

// failingConfirmations fails in the last step of a request, when its job is already stored.
type failingConfirmations struct{ store.Items }

func (f failingConfirmations) PutItems(ctx context.Context, items []store.Item) error {
	if len(items) > 0 && items[0].Set == requestSet {
		return store.ErrUnavailable
	}
	return f.Items.PutItems(ctx, items)
}

func TestRepeatDoesNotReviveReplacedReminder(t *testing.T) {
	t.Parallel()
	w := newAgeingWorld(t)
	push := func(message.Push) error { t.Error("a reminder was pushed"); return nil }
	s, failing := w.newService(w.store, 0, push), w.newService(failingConfirmations{w.store}, 0, push)
	if failing.Publish(t.Context(), []message.Push{newDistantReminder("first")})[0].Err == nil {
		t.Fatal("the first attempt has succeeded")
	}
	mustPublish(t, s, newDistantReminder("second"))
	must(s.Cancel(t.Context(), "k", ""))
	w.advance(23 * time.Hour)
	mustPublish(t, s, newDistantReminder("first"))
	w.advance(oneMonth)
	must(0, s.fireDue(t.Context()))
}
