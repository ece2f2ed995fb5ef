package wake_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify/send"
	"gopush/internal/message"
)

func numbers(count int) (all []string) {
	for i := range count {
		all = append(all, strconv.Itoa(i))
	}
	return all
}

// Neither the batch nor any of its rooms is large, but together they are.
func TestFewPushesToManyMembersDelayNoOtherKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{members: numbers(500), latency: 200 * time.Millisecond}
		r.start(t)
		r.push(t, numbers(message.BulkPushes-1)...)
		time.Sleep(200 * time.Millisecond)
		r.push(t, "urgent")
		time.Sleep(2 * time.Second)
		if reports, err := r.Reports(t.Context(), "urgent", 0, message.IDAt(time.Now())); len(reports) != 1 {
			t.Errorf("a second after its deadline, the single message has %d wake-ups (%v)", len(reports), err)
		}
		r.expectUsersAfter(t, time.Minute, (message.BulkPushes-1)*500+1)
	})
}

func (*fixture) Hurry(context.Context, []send.Notification) error { return nil }

func (r *rooms) Hurry(_ context.Context, all []send.Notification) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range all {
		r.notified = append(r.notified, "hurry "+n.Key)
	}
	return nil
}

func TestSinglePushHurriesTheCampaignThatCoversIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{members: []string{"ann"}}
		r.start(t)
		keys := numbers(message.BulkPushes)
		slices.Sort(keys)
		r.push(t, keys...)
		time.Sleep(500 * time.Millisecond)
		r.push(t, "7")
		r.expectAfter(t, time.Minute, append(keys, "hurry 7")...)
	})
}

func TestSmallBulkWorkIsNoPartOfACampaign(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		batches            []int // their deadlines are in one page
		members, wantSmall int
	}{
		"room":               {[]int{1}, 300, 300},
		"batch":              {[]int{500, 64, 1000}, 1, 64},
		"many small batches": {slices.Repeat([]int{100}, 12), 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &rooms{members: numbers(c.members)}
			r.start(t)
			time.Sleep(10 * time.Millisecond)
			total := 0
			for _, size := range c.batches {
				r.push(t, numbers(total + size)[total:]...)
				total += size
				time.Sleep(time.Millisecond)
			}
			r.expectUsersAfter(t, time.Minute, total*c.members)
			if r.small != c.wantSmall {
				t.Errorf("%s: %d notifications are small bulk work, want %d", name, r.small, c.wantSmall)
			}
		})
	}
}
