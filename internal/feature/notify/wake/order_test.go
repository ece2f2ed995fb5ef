package wake_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/message"
)

// watchEvents returns a function that lists the priorities of the key's events so far.
func (r *rooms) watchEvents(key string) (priorities func() []string) {
	var mu sync.Mutex
	var got []string
	isSeen := map[string]bool{}
	r.configure = func(cfg *wake.Config) {
		cfg.AppendEvents = func(_ context.Context, all ...events.Event) error {
			mu.Lock()
			defer mu.Unlock()
			for _, e := range all {
				text, _ := e.Encode()
				if s, _ := events.Summarize(text); s.Key == key && !isSeen[e.ID] {
					got, isSeen[e.ID] = append(got, s.Priority), true
				}
			}
			return nil
		}
	}
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(got)
	}
}

func TestHighDeadlineDoesNotWaitForTheBacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{members: []string{"ann"}, latency: 10 * time.Second} // A page takes 5 seconds.
		priorities := r.watchEvents("ann")
		r.start(t)
		for i, key := range numbers(4000) {
			r.push(t, key)
			switch i {
			case 2500:
				r.push(t, "ann")
			case 3900:
				r.pushWith(t, message.High, "ann")
			}
			time.Sleep(time.Millisecond)
		}
		want := []string{"", "high"}
		for _, wait := range []time.Duration{15 * time.Second, time.Minute} {
			time.Sleep(wait)
			if got := priorities(); !slices.Equal(got, want) {
				t.Errorf("after %v, the key has the events %q, want %q", wait, got, want)
			}
		}
	})
}

func TestHighDeadlineTakesTheEarlierOneOfItsKeyAlong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{members: []string{"ann"}, latency: time.Minute}
		priorities := r.watchEvents("ann")
		r.start(t)
		r.pushWith(t, message.Low, numbers(500)...) // This occupies the bulk lane for 30 seconds.
		time.Sleep(2 * time.Second)
		r.pushWith(t, message.Low, "ann")
		for _, step := range []struct {
			after time.Duration
			want  []string
		}{{3 * time.Second, nil}, {3 * time.Second, []string{"low", "high"}}, {time.Minute, []string{"low", "high"}}} {
			time.Sleep(step.after)
			if got := priorities(); !slices.Equal(got, step.want) {
				t.Errorf("the key has the events %q, want %q", got, step.want)
			}
			if step.want == nil {
				r.pushWith(t, message.High, "ann")
			}
		}
	})
}
