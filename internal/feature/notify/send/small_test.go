package send

import (
	"context"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestSmallBulkWorkPassesACampaign(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		f.wake(f.push("room", "campaign"), f.addPhones(600)...)
		time.Sleep(time.Second)
		small := campaignFor(f.push("me:#ann", "code"))
		small[0].Priority = message.SmallBulk
		f.must(f.Notify(ctx, small))
		// Neither a repeat in another lane nor a later campaign in its key holds the job back.
		small[0].Priority = message.Low
		f.must(f.Notify(ctx, small))
		f.must(f.Notify(ctx, campaignFor(f.push("me:#ann", "campaign"))))
		f.start(f.cfg.Jobs.Run)
		shown := f.shownAfter(100 * time.Millisecond)
		if !slices.Contains(shown, "code") || len(shown) > 300 {
			f.t.Errorf("the code is not among the first %d notifications", len(shown))
		}
		if n := len(shown) + len(f.shownAfter(time.Minute)); n != 602 {
			f.t.Errorf("%d notifications were sent, want 602", n)
		}
	})
}

func TestHighPriorityPassesABacklogOfOrdinaryJobs(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		m := f.push("room", "ordinary")
		for users := range slices.Chunk(f.addPhones(600), 100) {
			f.wake(m, users...)
		}
		time.Sleep(time.Second)
		high := campaignFor(f.push("me:#ann", "code"))
		high[0].Priority = message.High
		f.must(f.Notify(ctx, high))
		f.wake(f.push("me:#ann", "later"), "ann") // This job must not take the code into its lane.
		time.Sleep(5 * time.Second)
		f.start(f.cfg.Jobs.Run)
		shown := f.shownAfter(100 * time.Millisecond)
		if !slices.Contains(shown, "code") || len(shown) > 300 {
			f.t.Errorf("the code is not among the first %d notifications", len(shown))
		}
		if n := len(shown) + len(f.shownAfter(time.Minute)); n != 602 {
			f.t.Errorf("%d notifications were sent, want 602", n)
		}
	})
}

func TestSmallBulkJobCanBeHurried(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		small := campaignFor(f.push("me:#ann", "code"))
		small[0].Priority = message.SmallBulk
		f.must(f.Notify(ctx, small))
		f.must(f.Hurry(ctx, small))
		if q := f.appQueue("expo"); len(f.queued(q)) != 1 || f.lastAttempt(q).IsBulk {
			f.t.Error("the job has not left its lane")
		}
	})
}
