package gateway

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/gateway/poll"
)

// The peer never closes its side.
func TestAStopWaitsOnlyForPeersThatStillNeedTheirConnection(t *testing.T) {
	t.Parallel()
	arrived := poll.Progress{IsKnown: true}
	for _, test := range []struct {
		name            string
		progress        poll.Progress
		isFull, isNoisy bool
		waits           bool
	}{
		{name: "idle", progress: arrived},
		{name: "on a slow link", progress: poll.Progress{IsKnown: true, Unacknowledged: 50}, waits: true},
		{name: "with queued output", progress: arrived, isFull: true, waits: true},
		{name: "still sending", progress: arrived, isNoisy: true, waits: true},
		{name: "on a system that reports nothing", waits: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, c, e := newReceivingConn(t)
			f.g.loops = loopSet{f.loop}
			e.Progress, e.full[c.fd] = test.progress, test.isFull
			f.sender.Send(f.loop, c, []byte("message"), 1)
			f.sender.Flush(f.loop)

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			stopped := make(chan struct{}, 1)
			go func() { f.g.DisconnectAll(ctx); stopped <- struct{}{} }()
			run := func(d time.Duration) {
				for range d / (quietLinger / 4) {
					time.Sleep(quietLinger / 4)
					synctest.Wait()
					f.turn()

					f.loop.mu.Lock() // DisconnectAll works on the loop too.
					e.Progress = test.progress
					if test.isNoisy && c.state == lingering {
						f.extendLinger(c)
					}
					f.loop.mu.Unlock()
				}
				synctest.Wait()
			}

			run(time.Second)
			if waits := len(stopped) == 0; waits != test.waits {
				t.Errorf("a peer %s: the node still waits after a second: %v", test.name, waits)
			}
			if test.waits && !test.isFull {
				test.progress, test.isNoisy = arrived, false
				if run(3 * quietLinger); len(stopped) == 0 {
					t.Errorf("a peer %s: the node still waits when the peer has everything and is quiet", test.name)
				}
			}
		})
	}
}
