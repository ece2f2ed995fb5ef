package send

import (
	"context"
	"testing"
	"time"
)

func TestReadOnlyStoreRepeatsNoNotification(t *testing.T) {
	simulate(t, "", func(_ context.Context, f *fixture) {
		f.addPhone("ann")
		m := f.push("room", "once")
		f.wake(m, "ann")
		f.isReadOnly.Store(true)
		f.start(f.cfg.Jobs.Run)
		f.expectAfter(2*time.Minute, "once")
		if f.cfg.Jobs.Err() == nil {
			f.t.Error("the status does not report the job that cannot end")
		}

		f.isReadOnly.Store(false)
		f.expectAfter(time.Minute)
		f.wake(m, "ann") // Its deadline could not be removed either.
		f.expectAfter(time.Minute)
		f.wake(f.push("room", "next"), "ann")
		f.expectAfter(time.Minute, "next")
		if left := f.queued(f.appQueue("expo")); len(left) > 0 {
			f.t.Errorf("%d jobs are left", len(left))
		}
	})
}
