package itemlog_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/itemlog"
)

func TestWhereReadsBegin(t *testing.T) {
	t.Parallel()
	var now int64
	f := itemlog.Follow(10*time.Second, func() time.Time { return time.Unix(now, 0) })
	for i, step := range []struct {
		now, want, advance int64
		err                error
	}{
		{now: 100, want: 0},
		{now: 200, want: 90, err: store.ErrUnavailable},
		{now: 50, want: 90}, // The clock was set back.
		{now: 300, want: 40, advance: 250, err: store.ErrUnavailable},
		{now: 60, want: 250},
		{now: 400, want: 250},
		{now: 500, want: 390},
	} {
		now = step.now
		got := int64(-1)
		err := f.Sync(t.Context(), func(_ context.Context, from, _ time.Time) error {
			got = from.Unix()
			f.Advance(time.Unix(step.advance, 0))
			return step.err
		})
		if got != step.want || !errors.Is(err, step.err) {
			t.Errorf("read %d began at %d with error %v, want %d and %v", i, got, err, step.want, step.err)
		}
	}
}

func TestCatchUpRepeatsASlowReadOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := itemlog.Follow(0, time.Now)
		f.SkipPast()
		for _, step := range []struct {
			idle, takes time.Duration
			want        int
		}{{0, 0, 0}, {time.Minute, 0, 1}, {0, 0, 0}, {time.Minute, time.Minute, 2}} {
			time.Sleep(step.idle)
			reads := 0
			err := f.CatchUp(t.Context(), time.Second, time.Hour, func(context.Context, time.Time, time.Time) error {
				reads++
				time.Sleep(step.takes)
				return nil
			})
			if err != nil || reads != step.want {
				t.Errorf("%+v: CatchUp made %d reads, with error %v", step, reads, err)
			}
		}
	})
}
