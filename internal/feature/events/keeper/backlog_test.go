package keeper_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestBacklogCountsOnlyUnreadEvents(t *testing.T) {
	withRig(t, func(r *rig) {
		var last int64
		for i := range 22 {
			last = r.add(fmt.Sprint(i), fields{"padding": strings.Repeat("x", 10_000)})
		}
		time.Sleep(time.Minute)
		if got := r.keeper.BacklogPercent(); got < 80 || got > 90 {
			r.t.Errorf("220 kB of 256 KiB count as %d %%", got)
		}
		r.delivered.Store(last)
		time.Sleep(time.Minute)
		if got := r.keeper.BacklogPercent(); got != 0 {
			r.t.Errorf("delivered events count as %d %%", got)
		}
	})
}
