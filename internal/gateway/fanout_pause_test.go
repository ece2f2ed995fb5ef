package gateway

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPauseIsFractionOfPass(t *testing.T) {
	t.Parallel()
	for elapsed, want := range map[time.Duration]time.Duration{
		0:                         0,
		minPassForPause - 1:       0,
		minPassForPause:           minPassForPause / pauseDivisor,
		8 * time.Millisecond:      time.Millisecond,
		maxPause*pauseDivisor + 9: maxPause,
		time.Hour:                 maxPause,
	} {
		if got := pauseAfter(elapsed); got != want {
			t.Errorf("after a pass of %v the pause is %v, want %v", elapsed, got, want)
		}
	}
}

// newPausedLoop returns a fakeLoop with two subscribers of the key "a" and one of "b". Delivery for
// "a" pauses until the given time.
func newPausedLoop(t *testing.T, until time.Time) *fakeLoop {
	f := newFakeLoop(t.Fatalf, "a", "b")
	f.join("a", -1)
	f.join("a", -1)
	f.join("b", -1)
	f.deliver()
	f.loop.subs.sets.At(f.keys.keys["a"].ref).many.pausedUntil = until
	return f
}

func TestMessagesDuringPauseShareOneWrite(t *testing.T) {
	t.Parallel()
	f := newPausedLoop(t, time.Now().Add(time.Hour))
	writes := map[int32]int{}
	onWrite := f.engine.onWrite
	f.engine.onWrite = func(fd int32, b []byte) {
		writes[fd]++
		onWrite(fd, b)
	}
	f.keys.post("a", false)
	f.keys.post("a", false)
	f.keys.post("b", false)
	f.turn()
	if writes[1] != 0 || writes[2] != 0 || writes[3] != 1 {
		t.Errorf("during the pause of key a there were %v writes, want one to connection 3 only", writes)
	}
	f.loop.subs.sets.At(f.keys.keys["a"].ref).many.pausedUntil = time.Now()
	f.runUntilIdle()
	if writes[1] != 1 || writes[2] != 1 {
		t.Errorf("after the pause there were %v writes, want one to each", writes)
	}
}

func TestShutdownEndsPauses(t *testing.T) {
	t.Parallel()
	f := newPausedLoop(t, time.Now().Add(time.Hour))
	f.keys.post("a", true)
	f.turn()
	f.loop.drain.DisconnectAll(f.loop, make(chan struct{}, 1))
	f.turn()
	for fd := int32(1); fd <= 2; fd++ {
		if got, want := f.readers[fd].seen, f.keys.keys["a"].last; got != want {
			t.Errorf("connection %d got messages up to %d before its disconnect notice, want %d", fd, got, want)
		}
	}
}

// The timer loop.alarm wakes an otherwise idle loop when the pause between two fan-out passes ends.
func TestAlarmEndsPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		end := time.Now().Add(maxPause)
		f := newPausedLoop(t, end)
		woken := make(chan time.Time, 1)
		f.loop.alarm.Stop()
		f.loop.alarm = time.AfterFunc(time.Hour, func() { woken <- time.Now() })
		f.keys.post("a", false)
		f.turn()
		if at := <-woken; !at.Equal(end) {
			t.Fatalf("the alarm woke the loop %v after the end of the pause, want 0s", at.Sub(end))
		}
		f.turn()
		if got, want := f.readers[1].seen, f.keys.keys["a"].last; got != want {
			t.Errorf("after the pause connection 1 has messages up to %d, want %d", got, want)
		}
	})
}
