package gateway

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

const testInterval = 100 * time.Millisecond

// intervalLoop is a fakeLoop whose keys have a send_interval and two subscribers each.
type intervalLoop struct {
	*fakeLoop
	t      *testing.T
	writes int // to the first subscriber of the first key
}

// withInterval runs the test in simulated time. Each key has just had its first message.
func withInterval(t *testing.T, keys []string, test func(f *intervalLoop)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &intervalLoop{fakeLoop: newFakeLoop(t.Fatalf, keys...), t: t}
		limits := testLimits()
		limits.Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{SendInterval: new(testInterval)})
		f.loop.g.SetLimits(limits)
		f.engine.onWrite = func(fd int32, b []byte) {
			if fd == 1 {
				f.writes++
			}
			f.checkOutput(fd, b)
		}

		for _, key := range keys {
			f.join(key, -1)
			f.join(key, -1)
			f.keys.post(key, false)
		}
		f.expectWritesAfter(0, 1)
		test(f)
		f.check()
	})
}

// expectWritesAfter runs a turn, waits, runs another, and checks the number of all writes so far.
func (f *intervalLoop) expectWritesAfter(wait time.Duration, want int) {
	f.t.Helper()
	f.turn()
	time.Sleep(wait)
	synctest.Wait()
	f.turn()
	if f.writes != want {
		f.t.Fatalf("after a further %v, there were %d writes, want %d", wait, f.writes, want)
	}
}

// postBytes posts an unstored message of the given size.
func (f *intervalLoop) postBytes(key string, size int) {
	k := f.keys.keys[key]
	k.last += message.IDStep
	k.needed[k.last] = false
	f.loop.Post(k.channel, k.ref, &message.Message{ID: k.last, Payload: []byte(strings.Repeat("1", size))})
}

func TestMessagesOfOneIntervalShareOneWrite(t *testing.T) {
	withInterval(t, []string{"a"}, func(f *intervalLoop) {
		for writes := 1; writes < 4; writes++ {
			f.keys.post("a", true)
			f.expectWritesAfter(testInterval/2, writes)
			f.keys.post("a", false)
			f.expectWritesAfter(testInterval/2-1, writes)
			f.expectWritesAfter(1, writes+1)
		}
	})
}

func TestMessageAfterQuietTimeDoesNotWait(t *testing.T) {
	withInterval(t, []string{"a"}, func(f *intervalLoop) {
		f.expectWritesAfter(testInterval, 1)
		f.keys.post("a", true)
		f.expectWritesAfter(0, 2)
	})
}

func TestFullPassDoesNotWait(t *testing.T) {
	withInterval(t, []string{"a"}, func(f *intervalLoop) {
		f.keys.post("a", false)
		f.expectWritesAfter(testInterval/4, 1)
		for range 2*maxPassMessages - 1 {
			f.keys.post("a", false)
		}
		f.expectWritesAfter(0, 3)

		f.postBytes("a", maxPassBytes-1)
		f.expectWritesAfter(testInterval/4, 3)
		f.postBytes("a", 1)
		f.expectWritesAfter(0, 4)

		// The timers of the waits that have ended early must not shorten the next one.
		f.keys.post("a", false)
		f.expectWritesAfter(testInterval-1, 4)
		f.expectWritesAfter(1, 5)
	})
}

func TestWaitingMessagesDoNotFillInputQueue(t *testing.T) {
	var keys []string
	for i := range maxQueuedBytes/maxPassBytes + 2 {
		keys = append(keys, fmt.Sprint(i))
	}
	withInterval(t, keys, func(f *intervalLoop) {
		for _, key := range keys {
			f.postBytes(key, maxPassBytes-1)
			f.turn()
			if f.loop.IsFull() {
				f.t.Fatalf("the publishers must wait after a message to the key %s", key)
			}
		}
		f.expectWritesAfter(testInterval, 2)
	})
}

func TestShutdownEndsIntervals(t *testing.T) {
	withInterval(t, []string{"a"}, func(f *intervalLoop) {
		f.keys.post("a", false)
		f.expectWritesAfter(0, 1)
		f.loop.drain.DisconnectAll(f.loop, make(chan struct{}, 1))
		f.expectWritesAfter(0, 2)
	})
}

func TestKickDoesNotOvertakeWaitingMessages(t *testing.T) {
	for name, kick := range map[string]func(*loop, *conn){
		"connection":   func(l *loop, c *conn) { l.disconnect(c, Kicked, 0) },
		"user":         func(l *loop, c *conn) { l.disconnect(c, Disconnected, 0) },
		"token":        func(l *loop, c *conn) { l.subs.End(l, c, &c.first, Kicked) },
		"subscription": func(l *loop, c *conn) { l.subs.End(l, c, &c.first, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			withInterval(t, []string{"a"}, func(f *intervalLoop) {
				f.keys.post("a", false)
				f.expectWritesAfter(0, 1)
				c := f.openConns()[0]
				reader := f.readers[c.fd]
				kick(f.loop, c)
				f.turn()
				if last := f.keys.keys["a"].last; reader.seen != last {
					t.Errorf("the client's last message is %d, want %d", reader.seen, last)
				}
				time.Sleep(testInterval)
				synctest.Wait()
				f.turn()
			})
		})
	}
}

func TestSetIsFreedIfAllLeaveDuringInterval(t *testing.T) {
	withInterval(t, []string{"a"}, func(f *intervalLoop) {
		f.keys.post("a", false)
		f.expectWritesAfter(0, 1)
		for _, c := range f.openConns() {
			f.loop.closeNow(c, PeerClosed)
		}

		f.expectWritesAfter(testInterval, 1)
		if sets, bytes := f.loop.subs.sets.InUse()-1, f.loop.queue.bytes.Load(); sets != 0 || bytes != 0 {
			f.t.Errorf("%d sets and %d queued bytes are left", sets, bytes)
		}
	})
}

func TestFollowerRunsAfterAllEarlierMessages(t *testing.T) {
	withInterval(t, []string{"a"}, func(f *intervalLoop) {
		for range maxPassMessages + 1 {
			f.keys.post("a", false)
		}
		f.loop.drainQueue()
		key, seen := f.keys.keys["a"], int64(0)
		f.loop.fanout.AfterPosted(f.loop, key.channel, key.ref, func(*loop) { seen = f.readers[2].seen })

		for range 5 {
			f.loop.fanout.Run(f.loop, 1)
			f.loop.drainQueue()
		}
		if seen != key.last {
			f.t.Errorf("the follower ran when the last subscriber had the message %d, want %d", seen, key.last)
		}
	})
}

func TestFollowerWaitsForThePassInProgress(t *testing.T) {
	withInterval(t, []string{"a"}, func(f *intervalLoop) {
		time.Sleep(testInterval)
		f.keys.post("a", false)
		f.loop.drainQueue()
		f.loop.fanout.Run(f.loop, 1)

		key, seen := f.keys.keys["a"], int64(0)
		f.loop.fanout.AfterPosted(f.loop, key.channel, key.ref, func(*loop) { seen = f.readers[2].seen })
		f.turn()
		f.turn()
		if seen != key.last {
			f.t.Errorf("the follower ran when the last subscriber had the message %d, want %d", seen, key.last)
		}
	})
}

func TestFollowerRunsAtOnceWithoutSubscribers(t *testing.T) {
	t.Parallel()
	f, hasRun := newFakeLoop(t.Fatalf, "a"), false
	f.loop.fanout.AfterPosted(f.loop, f.keys.keys["a"].channel, 1, func(*loop) { hasRun = true })
	if !hasRun {
		t.Error("the follower has not run")
	}
}

func TestWaitingMessagePrecedesANoticeOnlyIfItIsDue(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name                    string
		join                    Join
		size                    int
		onlyReads               bool
		beforeDrain, beforeKick bool
	}{
		{name: "a subscriber", size: 1, beforeDrain: true, beforeKick: true},
		{name: "a full pass", size: maxPassBytes, beforeDrain: true},
		{name: "a filter", size: 1, join: Join{Filter: colorFilter("blue")}},
		{name: "a catch-up", size: 1, join: Join{Resume: true}},
		{name: "a blocking read", size: 1, onlyReads: true},
	} {
		for why, want := range map[Reason]bool{Draining: tt.beforeDrain, Kicked: tt.beforeKick} {
			f := newRedisLoop(t)
			f.g.limits.Load().Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{SendInterval: new(testInterval)})
			c := f.dialWith(plainProtocol{})
			f.joinNow(c, tt.join)
			if tt.onlyReads {
				c.first.kinds = follows
			}
			f.pushColored(strings.Repeat("x", tt.size), "red", time.Hour)
			f.drainQueue()

			if why == Draining {
				f.fanout.FlushTo(f.loop, c)
			} else {
				f.fanout.FlushBeforeKick(f.loop, c, &c.first, why)
			}
			f.sender.Flush(f.loop)
			if got := f.got[c.fd].Len() > 0; got != want {
				t.Errorf("%s, %v: the message is sent: %t, want %t", tt.name, why, got, want)
			}
		}
	}
}

func TestNoIntervalBeginsWhileInputQueueIsFilling(t *testing.T) {
	withInterval(t, []string{"a"}, func(f *intervalLoop) {
		f.keys.post("a", false)
		f.loop.queue.bytes.Add(maxQueuedBytes / 2)
		f.loop.drainQueue()
		f.loop.queue.release(maxQueuedBytes / 2)
		f.expectWritesAfter(0, 2)
	})
}

func TestPriceWaitsLongerWhileTheLoopLags(t *testing.T) {
	withInterval(t, []string{"price"}, func(f *intervalLoop) {
		limits := testLimits()
		limits.Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{SlowConsumers: new(namespace.SlowLatest)})
		f.loop.g.SetLimits(limits)
		endless := new(fanoutPass)
		f.loop.fanout.lag.Start(f.loop, endless)
		time.Sleep(time.Second)

		f.keys.post("price", false)
		f.expectWritesAfter(0, 2)
		f.keys.post("price", false)
		f.expectWritesAfter(maxLagInterval-1, 2)
		f.expectWritesAfter(1, 3)

		f.loop.fanout.lag.Stop(f.loop, endless)
		time.Sleep(2 * time.Second)
		for writes := 4; writes < 6; writes++ {
			f.keys.post("price", false)
			f.expectWritesAfter(0, writes)
		}
	})
}
