package schedule

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
)

func TestReminderPassesACampaignWithTheSameTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "memory")
		release := make(chan struct{})
		s := w.newService(w.store, 0, func(p message.Push) error {
			if p.Key == "0" {
				<-release
			}
			return w.append(p)
		})
		var campaign []message.Push
		for i := range 2000 {
			campaign = append(campaign, newPush(strconv.Itoa(i), "", "campaign"))
		}
		mustPublish(t, s, campaign[:1000]...)
		mustPublish(t, s, newPush("1500", "", "reminder"))
		mustPublish(t, s, campaign[1000:]...)
		mustPublish(t, s, newPush("1999", "", "reminder"))
		expect := func(key string, want ...string) {
			t.Helper()
			synctest.Wait()
			if got := w.stored(key); !slices.Equal(got, want) {
				t.Errorf("the key %s has %q, want %q", key, got, want)
			}
		}
		w.advance(time.Second)
		w.run(s)
		expect("1500", "reminder")
		expect("1999", "campaign", "reminder")
		close(release)
		expect("1500", "reminder", "campaign")
		expect("1999", "campaign", "reminder")
		if left := must(w.store.CountItems(t.Context(), EntrySet)); left != 0 || s.Stats.Pushed.Load() != 2002 {
			t.Errorf("%d entries are left after %d pushes, want 0 after 2002", left, s.Stats.Pushed.Load())
		}
	})
}

func TestCampaignOfSinglePushesHasNoReminders(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	s := w.newService(w.store, 0, w.append)
	for i := range maxReminders {
		mustPublish(t, s, newPush(strconv.Itoa(i), "", "single"))
	}
	for _, want := range []int{maxReminders, 0} {
		if got := len(must(s.findReminders(t.Context(), w.now.Add(time.Second)))); got != want {
			t.Errorf("found %d reminders, want %d", got, want)
		}
		mustPublish(t, s, newPush("k", "", "one too many"))
	}
}
