package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
)

// When the largest delay becomes too old, Lag must return the largest of the remaining ones.
func TestLagIsLargestRecentDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{cfg: Config{Now: time.Now}}
		receive := func(node string, delay time.Duration) {
			c.Stats.lag.record(node, message.IDAt(time.Now().Add(-delay)), time.Now())
		}
		check := func(want time.Duration) {
			t.Helper()
			if got := c.Lag("a"); got != want {
				t.Errorf("Lag() = %v, want %v", got, want)
			}
		}

		check(0)
		receive("a", 50*time.Millisecond)
		receive("a", 100*time.Millisecond)
		receive("a", 10*time.Millisecond)
		synctest.Sleep(9 * time.Second)
		receive("a", 90*time.Millisecond)
		receive("b", time.Second)
		check(100 * time.Millisecond)

		synctest.Sleep(2 * time.Second)
		check(90 * time.Millisecond)
		receive("a", time.Millisecond)
		check(90 * time.Millisecond)

		synctest.Sleep(11 * time.Second)
		check(0)
	})
}

func TestNodeWithoutRingOwnsNoShare(t *testing.T) {
	t.Parallel()
	if got := newTopology(nil, nil, nil).ownedShare(); got != 0 {
		t.Errorf("ownedShare() = %v, want 0", got)
	}
}
