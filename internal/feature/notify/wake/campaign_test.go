package wake_test

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/peers"
)

type threeNodes struct{ peers.Single }

func (threeNodes) Members() []string { return []string{"n1", "n2", "n3"} }

// Each of three nodes gets about 333 pushes of a full batch.
func TestClusterRecognizesACampaignByItsParts(t *testing.T) {
	t.Parallel()
	for _, parts := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			r := &rooms{members: []string{"ann"}}
			r.configure = func(cfg *wake.Config) { cfg.Nodes = threeNodes{} }
			r.start(t)
			const small = 70
			keys := numbers(parts*333 + small)
			for part := range slices.Chunk(keys, 333) {
				r.push(t, part...)
			}
			r.expectUsersAfter(t, time.Minute, len(keys))
			if r.small != small {
				t.Errorf("beside %d parts, %d notifications are small bulk work, want %d", parts, r.small, small)
			}
		})
	}
}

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
