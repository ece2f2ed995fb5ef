package send

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/feature/notify/provider"
)

// droppedCount returns how many notifications for phones were dropped, for any reason.
func (f *fixture) droppedCount() (count float64) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.phoneStats.dropped)
	families, err := registry.Gather()
	f.must(err)
	for _, family := range families {
		for _, series := range family.GetMetric() {
			count += series.GetCounter().GetValue()
		}
	}
	return count
}

func TestErasureDuringARequestCountsOnlyUnsentNotifications(t *testing.T) {
	cases := map[provider.Outcome]float64{provider.Failed: 1, provider.Accepted: 0, provider.Refused: 0}
	for outcome, want := range cases {
		t.Run(string(outcome), func(t *testing.T) {
			simulate(t, "", func(_ context.Context, f *fixture) {
				isErased := false
				f.cfg.WasErased = func(string, time.Time) bool { return isErased }
				f.answerWith(func(*provider.Notification) provider.Answer {
					isErased = true
					return provider.Answer{Outcome: outcome}
				})
				f.addPhone("ann")
				f.wake(f.push("room", "text"), "ann")
				f.start(f.cfg.Jobs.Run)
				f.expectAfter(time.Minute)

				if left := f.queued(f.appQueue("expo")); len(left) > 0 {
					f.t.Errorf("%d jobs are left, want none", len(left))
				}
				if got := f.droppedCount(); got != want {
					f.t.Errorf("%v notifications count as dropped, want %v", got, want)
				}
			})
		})
	}
}
