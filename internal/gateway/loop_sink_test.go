package gateway

import "testing"

// wakeCounter counts how often its loop is woken.
type wakeCounter struct {
	poller
	wakes int
}

func (w *wakeCounter) wake() { w.wakes++ }

// The appender calls Flush after each batch, and cannot sync the next one until Flush returns.
func TestFlushLeavesALongQueueToTheLoop(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		items, wantDone, wantWakes int
		isClosed                   bool
	}{
		{items: 1, wantDone: 1},
		{items: publisherItems, wantDone: publisherItems},
		{items: publisherItems + 1, wantWakes: 1},
		{items: publisherItems + 1, wantDone: publisherItems + 1, isClosed: true},
	} {
		l := newFakeLoop(t.Fatalf).loop
		counter := &wakeCounter{poller: l.poll}
		l.poll = counter
		l.closed = c.isClosed
		done := 0
		for range c.items {
			l.queue.put(queueItem{do: func(*loop) { done++ }})
		}

		l.Flush()
		if done != c.wantDone || counter.wakes != c.wantWakes {
			t.Errorf("of %d items, Flush has done %d, and woken the loop %d times, want %d and %d", c.items, done, counter.wakes, c.wantDone, c.wantWakes)
		}
		if !l.mu.TryLock() {
			t.Errorf("with %d items, Flush has kept the loop's lock", c.items)
		}
	}
}

func TestFlushWakesTheLoopIfMoreConnectionsMustBeClosed(t *testing.T) {
	t.Parallel()
	l := newOverfullLoop(t, publisherWrites+1)
	counter := &wakeCounter{poller: l.poll}
	l.poll = counter
	l.do(func(*loop) {})
	if counter.wakes != 1 {
		t.Errorf("the loop was woken %d times, want 1", counter.wakes)
	}
}

func TestMovedKeyDisconnectsOnlySubscribersWithoutRelay(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	direct, withRelay := f.subscribeWith(Join{Encoding: plain{}}), f.subscribeWith(Join{Encoding: plain{}, Relay: true})
	reading, failed := f.dial(), f.subscribeWith(Join{Encoding: plain{}})
	f.send(reading, "XREAD BLOCK 3600000 STREAMS k $")
	f.runJobs()
	f.close(failed, Failed)

	closed := make(chan int, 1)
	f.DisconnectMoved(f.subs.Set(direct.first.ref).channel, direct.first.ref, closed)
	f.turn()
	if n := <-closed; n != 1 || direct.why != WrongNode || withRelay.why != 0 || reading.why != 0 {
		t.Errorf("%d clients are counted, with the reasons %q, %q and %q; want only the first, with %q", n, direct.why, withRelay.why, reading.why, WrongNode)
	}
}
