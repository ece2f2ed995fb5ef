package wake_test

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/wake"
)

func TestLargeRoomDoesNotWaitForTheDeadlinesOfABatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{members: []string{"ann"}, latency: time.Minute}
		large := &rooms{members: numbers(audience.PageSize)}
		r.configure = func(cfg *wake.Config) {
			cfg.Audience = fakeAudience(func(key string) (audience.Page, error) {
				if key == "large" {
					return large.readMembers(key)
				}
				return r.readMembers(key)
			})
		}
		r.start(t)
		r.push(t, numbers(500)...)
		time.Sleep(2 * time.Second)
		r.push(t, "large")
		time.Sleep(3 * time.Second)
		if reports, err := r.Reports(t.Context(), "large", 0, math.MaxInt64); len(reports) == 0 {
			t.Errorf("two seconds after its deadline, the room has no wake-up (%v)", err)
		}
		r.expectUsersAfter(t, 5*time.Minute, 500+audience.PageSize)
	})
}
