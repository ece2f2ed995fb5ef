package wake_test

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// The record of the first attempt names the user. It must bring the user back neither into the
// repeated event, nor into the event for a later message that is handled together with it.
func TestRecordedWakeUpDoesNotBringBackARemovedUser(t *testing.T) {
	run(t, []string{"removed", "stays"}, func(f *fixture) {
		f.locked(func() { f.failure = errors.New("the events cannot be stored") })
		f.push("")
		time.Sleep(delay + time.Second)
		f.locked(func() { delete(f.positions, "removed") })
		time.Sleep(time.Second)
		f.locked(func() { f.events = nil })
		f.push("")
		time.Sleep(delay + time.Second)
		f.locked(func() { f.failure = nil })
		time.Sleep(time.Minute)
		f.mu.Lock()
		defer f.mu.Unlock()
		messages := map[string]bool{}
		for _, e := range f.events {
			messages[e.Message] = true
			if !slices.Equal(e.Users, []string{"stays"}) {
				t.Fatalf("an event names %q, want only the user who stays", e.Users)
			}
		}
		if len(messages) != 2 {
			t.Errorf("the events are for %d messages, want 2", len(messages))
		}
	})
}
