package send

import (
	"context"
	"testing"
	"time"

	"gopush/internal/feature/notify/provider"
)

func TestSecondCampaignTakesTurnsWithTheFirst(t *testing.T) {
	simulate(t, "", func(_ context.Context, f *fixture) {
		users := f.addPhones(2000)
		f.answerWith(func(*provider.Notification) provider.Answer {
			time.Sleep(time.Second) // This allows about 120 notifications a second.
			return provider.Answer{}
		})
		first := f.push("sale", "first")
		f.wake(first, users[:1200]...)
		f.start(f.cfg.Jobs.Run)
		time.Sleep(100 * time.Millisecond)
		f.wake(f.push("room", "second"), users[:300]...)
		// The first campaign is still being queued.
		time.Sleep(100 * time.Millisecond)
		f.wake(first, users[1200:]...)

		counts := map[string]int{}
		countAfter := func(d time.Duration) {
			for _, text := range f.shownAfter(d) {
				counts[text]++
			}
		}
		countAfter(9 * time.Second)
		if counts["second"] != 300 || counts["first"] < 300 || counts["first"] > 1000 {
			f.t.Errorf("sent %v, want all 300 of the second campaign and a part of the first", counts)
		}
		countAfter(time.Minute)
		if counts["second"] != 300 || counts["first"] != 2000 {
			f.t.Errorf("sent %v, want each notification once", counts)
		}
	})
}
