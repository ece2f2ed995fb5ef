package sleep_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/sleep"
)

func TestTicksEndWithTheContextOrTheLoop(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		beginsNow bool
		most      int
		want      []float64 // seconds since the start
	}{
		{false, 9, []float64{2, 4}},
		{false, 1, []float64{2}},
		{true, 9, []float64{0, 2, 4}},
		{true, 1, []float64{0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			ticks, start := sleep.Ticks, time.Now()
			if c.beginsNow {
				ticks = sleep.NowAndTicks
			}
			var got []float64
			for now := range ticks(ctx, 2*time.Second) {
				got = append(got, now.Sub(start).Seconds())
				if len(got) == c.most {
					break
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%+v: the loop ran at %v", c, got)
			}
		})
	}
}

func TestTicksMoveToFullSecondsWithoutComingLate(t *testing.T) {
	t.Parallel()
	for interval, want := range map[time.Duration][]int64{ // milliseconds since a full second
		time.Second:            {1350, 2100, 3000, 4000},
		2 * time.Second:        {2350, 4100, 6000, 8000},
		300 * time.Millisecond: {900, 1200, 1500, 1800},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			time.Sleep(600 * time.Millisecond)
			var got []int64
			for now := range sleep.Ticks(t.Context(), interval) {
				if got = append(got, now.Sub(start).Milliseconds()); len(got) == len(want) {
					break
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("ticks of %v came at %v, want %v", interval, got, want)
			}
		})
	}
}
