package proof

import (
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/testkit/server"
)

func TestVisitEndsOnlyBeforeTheProbes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRun(Config{Load: Load{}.filled()})
		d := r.addDevice(dialects()[0], r.ledger.keys[0])
		for _, isProbing := range []bool{false, true} {
			visit, cancel := d.stay(t.Context())
			d.subscribed(&Node{Process: &server.Process{}})
			r.probing.Store(isProbing)
			time.Sleep(time.Hour)
			if lasts := visit.Err() == nil; lasts != isProbing || d.isStaying() != isProbing {
				t.Errorf("probing is %t: the visit lasts: %t, and the device counts as connected: %t",
					isProbing, lasts, d.isStaying())
			}
			cancel()
		}
	})
}
