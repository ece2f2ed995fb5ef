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

// A campaign of single pushes needs a priority, or else the reminder does.
func TestStatedPriorityDecidesWhatIsFiredFirst(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		campaign, reminder message.Priority
		isFirst            bool
	}{{message.Low, message.Normal, true}, {message.Normal, message.High, true}, {message.Normal, message.Normal, false}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "memory")
			var fired []message.Push
			s := w.newService(w.store, 0, func(p message.Push) error {
				fired = append(fired, p)
				return w.append(p)
			})
			schedule := func(key string, priority message.Priority) {
				p := newPush(key, "", "text")
				p.Priority = priority
				mustPublish(t, s, p)
			}
			for i := range maxReminders {
				schedule(strconv.Itoa(i), c.campaign)
			}
			schedule("reminder", c.reminder)
			w.advance(time.Second)
			w.run(s)
			synctest.Wait()
			at := slices.IndexFunc(fired, func(p message.Push) bool { return p.Key == "reminder" })
			if at < 0 || (at == 0) != c.isFirst || fired[at].Priority != c.reminder || fired[1].Priority != c.campaign {
				t.Errorf("%+v: the reminder is push %d of %d, or a priority was lost", c, at, len(fired))
			}
		})
	}
}
