package serving

import (
	"testing"
	"testing/synctest"
	"time"
)

// The other processes stop waiting for a process whose lease has ended, so a write that returns
// late must not bring the lease back.
func TestOnlyAHeldLeaseIsExtended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		l.term.ends.Store(int64(time.Second))

		l.term.extend(int64(3 * time.Second))
		l.term.extend(int64(time.Second)) // An earlier end changes nothing.
		time.Sleep(2 * time.Second)
		if !l.IsHeld() {
			t.Error("a lease that was extended in time has ended")
		}

		time.Sleep(time.Second)
		l.term.extend(int64(time.Minute))
		if l.IsHeld() || l.IsHeldSince(time.Now()) {
			t.Error("a lease that had ended is held again")
		}
	})
}
