package send

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestHurriedJobPassesACampaignAndIsSentOnce(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		f.wake(f.push("room", "campaign"), f.addPhones(600)...)
		time.Sleep(time.Second)
		last := campaignFor(f.push("me:#ann", "hurried"))
		f.must(f.Notify(ctx, last))
		f.start(f.cfg.Jobs.Run)
		f.must(f.Hurry(ctx, last))
		shown := f.shownAfter(100 * time.Millisecond)
		if !slices.Contains(shown, "hurried") || len(shown) > 300 {
			f.t.Errorf("the hurried notification is not among the first %d", len(shown))
		}
		f.must(f.Hurry(ctx, last))
		if n := len(shown) + len(f.shownAfter(time.Minute)); n != 601 {
			f.t.Errorf("%d notifications were sent, want 601", n)
		}
	})
}
