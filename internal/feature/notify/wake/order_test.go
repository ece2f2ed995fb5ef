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

func TestHighDeadlineTakesTheEarlierOneOfItsKeyAlong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var got []string
		isSeen := map[string]bool{}
		r := &rooms{members: []string{"ann"}, latency: time.Minute}
		r.configure = func(cfg *wake.Config) {
			cfg.AppendEvents = func(_ context.Context, all ...events.Event) error {
				mu.Lock()
				defer mu.Unlock()
				for _, e := range all {
					text, _ := e.Encode()
					if s, _ := events.Summarize(text); s.Key == "ann" && !isSeen[e.ID] {
						got, isSeen[e.ID] = append(got, s.Priority), true
					}
				}
				return nil
			}
		}
		r.start(t)
		r.pushWith(t, message.Low, numbers(500)...) // This occupies the bulk lane for 30 seconds.
		time.Sleep(2 * time.Second)
		r.pushWith(t, message.Low, "ann")
		for _, step := range []struct {
			after time.Duration
			want  []string
		}{{3 * time.Second, nil}, {3 * time.Second, []string{"low", "high"}}, {time.Minute, []string{"low", "high"}}} {
			time.Sleep(step.after)
			mu.Lock()
			if !slices.Equal(got, step.want) {
				t.Errorf("the key has the events %q, want %q", got, step.want)
			}
			mu.Unlock()
			if step.want == nil {
				r.pushWith(t, message.High, "ann")
			}
		}
	})
}
