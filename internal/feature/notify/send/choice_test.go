package send

import (
	"context"
	"testing"
	"time"

	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
)

func TestTTLBeginsAtTheDeadline(t *testing.T) {
	simulate(t, "", func(_ context.Context, f *fixture) {
		f.cfg.Settings = func() Settings { return Settings{Timeout: time.Minute, TTL: time.Minute} }
		end := time.Now().Add(time.Minute + time.Second)
		f.answerWith(func(n *provider.Notification) provider.Answer {
			if time.Now().Add(n.TTL).After(end.Add(minTTL)) {
				f.t.Errorf("the TTL is %v, although only %v are left", n.TTL, time.Until(end))
			}
			return provider.Answer{Outcome: provider.Failed}
		})
		f.addPhone("ann")
		f.start(f.cfg.Jobs.Run)
		f.wake(f.push("room", "outdated"), "ann")
		time.Sleep(time.Until(end))
		f.answerWith(nil)
		f.expectAfter(2 * time.Minute)
	})
}

func TestFirstAttemptMayBeAnHourLate(t *testing.T) {
	simulate(t, "", func(_ context.Context, f *fixture) {
		f.cfg.Settings = func() Settings { return Settings{Timeout: time.Minute, TTL: time.Minute} }
		after := func(delay time.Duration) func(*message.Message) {
			return func(m *message.Message) { m.Meta.WakeAfter, m.Expires = delay, time.Now().Add(24*time.Hour) }
		}
		outdated, late := f.push("a", "outdated", after(time.Second)), f.push("b", "late", after(time.Hour))
		time.Sleep(90 * time.Minute)
		f.addPhone("ann")
		f.start(f.cfg.Jobs.Run)
		f.wake(outdated, "ann")
		f.wake(late, "ann")
		f.expectAfter(time.Second, "late")
	})
}
