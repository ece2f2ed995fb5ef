package gateway

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// In this model test, connections join, leave, fail and block while messages are being delivered.
// Each must get all messages posted after it joined, once and in order, for as long as it is
// connected.
func TestSubscribersGetAllLaterMessages(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		f := newFakeLoop(t.Fatalf, "a", "b", "c")
		key := rapid.SampledFrom([]string{"a", "a", "a", "b", "c"})
		join := func(t *rapid.T) { f.join(key.Draw(t, "key"), -1) }
		post := func(t *rapid.T) { f.keys.post(key.Draw(t, "key"), false) }
		t.Repeat(f.withCommonActions(map[string]func(*rapid.T){
			"join": join, "join too": join, "post": post, "post too": post,
			// All subscribers of a key leave, and the key may get a new channel.
			"empty": func(t *rapid.T) {
				f.loop.removeEnded()
				k := key.Draw(t, "key")
				for _, c := range f.openConns() {
					if c.first.ref != 0 && f.loop.subs.sets.At(c.first.ref).channel == f.keys.keys[k].channel {
						f.loop.closeNow(c, PeerClosed)
					}
				}
				if rapid.Bool().Draw(t, "forgotten") {
					f.keys.keys[k].channel = new(channel.Channel)
				}
			},
		}))
		f.runUntilIdle()
	})
}

// In this model test, connections resume while stored and unstored messages are posted, messages
// are deleted, and pages are read. Each connection must get all stored messages after its resume ID
// and all new messages, once and in order. The test uses only one key, because fakeKeys.Resume
// cannot tell keys apart.
func TestResumeMissesNoMessage(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		f := newFakeLoop(t.Fatalf, "o")
		k := f.keys.keys["o"]
		post := func(t *rapid.T) { f.keys.post("o", rapid.Bool().Draw(t, "stored")) }
		read := func(*rapid.T) { f.runJob() }
		// This is the maximum number of messages in a burst. If a burst exceeds the catch-up
		// buffer, unstored messages are lost.
		burst := 10
		if rapid.Bool().Draw(t, "bursts overflow") {
			burst = maxBufferedMessages * 3 / 2
		}
		t.Repeat(f.withCommonActions(map[string]func(*rapid.T){
			"post": post, "post too": post, "read": read, "read too": read,
			"join": func(*rapid.T) { f.join("o", -1) },
			"resume": func(t *rapid.T) {
				f.join("o", message.IDStep*rapid.Int64Range(0, k.last/message.IDStep).Draw(t, "mid"))
			},
			"burst": func(t *rapid.T) { f.burst(t, burst) },
			"read in a burst": func(t *rapid.T) {
				f.keys.afterRead = func() { f.burst(t, burst) }
				f.runJob()
				f.keys.afterRead = func() {}
			},
			"delete": func(*rapid.T) { k.delete() },
		}))
		f.runUntilIdle()
	})
}

// burst posts some messages, and perhaps delivers them.
func (f *fakeLoop) burst(t *rapid.T, limit int) {
	for i := range rapid.IntRange(1, limit).Draw(t, "messages") {
		f.keys.post("o", i%3 > 0)
	}
	if rapid.Bool().Draw(t, "delivered") {
		f.deliver()
	}
}

// withCommonActions adds to the given map the actions that all model tests share, and returns the
// map.
func (f *fakeLoop) withCommonActions(actions map[string]func(*rapid.T)) map[string]func(*rapid.T) {
	to := func(what func(c *conn)) func(*rapid.T) {
		return func(t *rapid.T) {
			if all := f.openConns(); len(all) > 0 {
				what(rapid.SampledFrom(all).Draw(t, "connection"))
			}
		}
	}
	actions["leave"] = to(func(c *conn) { f.loop.closeNow(c, PeerClosed) })
	actions["fail"] = to(func(c *conn) { f.engine.fails[c.fd] = true })
	actions["full"] = to(func(c *conn) { f.engine.full[c.fd] = true })
	actions["make writable"] = to(func(c *conn) { f.engine.makeWritable(f.loop, c) })
	actions["drain"] = func(*rapid.T) { f.loop.drainQueue() }
	actions["fan out"] = func(t *rapid.T) { f.loop.fanout.Run(f.loop, rapid.IntRange(1, 5).Draw(t, "budget")) }
	return actions
}

func TestFanoutDoesNotAllocate(t *testing.T) {
	const connections, runs = 1000, 100
	f := newFakeLoop(t.Fatalf, "a")
	f.engine.onWrite = func(int32, []byte) {}
	for range connections {
		f.join("a", -1)
	}
	m := &message.Message{Payload: []byte("1")}
	k := f.keys.keys["a"]
	run := func() {
		m.ID += message.IDStep
		f.loop.Post(k.channel, k.ref, m)
		f.deliver()
	}
	run()
	if n := testing.AllocsPerRun(runs, run); n > 0 {
		t.Errorf("%v allocations for a message to %d connections, want none", n, connections)
	}
	if got, want := f.loop.g.Stats.Delivered.Load(), int64(runs+2)*connections; got != want {
		t.Errorf("%d deliveries were counted, want %d", got, want)
	}
}

// While the last page is being read, more messages are posted than the catch-up buffer holds. The
// client must still get all of them, from the store.
func TestCatchUpRereadsOverflowedMessages(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf, "o")
	f.join("o", 0)
	f.keys.afterRead = func() {
		for range maxBufferedMessages * 2 {
			f.keys.post("o", true)
		}
		f.deliver()
	}
	f.runJob()
	f.keys.afterRead = func() {}
	f.runUntilIdle()
	if got, want := f.readers[1].seen, f.keys.keys["o"].last; got != want {
		t.Errorf("the client got messages up to %d, want %d", got, want)
	}
}

func TestAClientStaysPublicAfterAMessage(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf, "a")
	f.join("a", -1)
	f.runUntilIdle()
	f.keys.post("a", false)
	f.runUntilIdle()
	if kind := f.openConns()[0].kind(); kind != Public {
		t.Errorf("after a message, the connection counts as one to the %v listener", kind)
	}
}

func TestPassesWaitForMemoryUnlessTheNodeStops(t *testing.T) {
	t.Parallel()
	for _, stops := range []bool{false, true} {
		l := newOverfullLoop(t, 1)
		l.g.sockets.shortAt.Store(1)
		l.drain.shuttingDown = stops
		if waits := l.fanout.waitsForQueues(l); waits == stops {
			t.Errorf("the node stops = %t: waitsForQueues() = %t", stops, waits)
		}
	}
}

func TestLoopKeepsFewSmallPassesAfterABurst(t *testing.T) {
	t.Parallel()
	l := newFakeLoop(t.Fatalf).loop
	large := &fanoutPass{pending: make([]*message.Message, 0, maxSpareItems+1)}
	l.fanout.finished = []*fanoutPass{large}
	for range maxSparePasses + 1 {
		l.fanout.finished = append(l.fanout.finished, new(fanoutPass))
	}
	l.fanout.Recycle(l)
	if n, hasLarge := len(l.fanout.spare), slices.Contains(l.fanout.spare, large); n != maxSparePasses || hasLarge {
		t.Errorf("%d passes are kept, including the large one: %t; want %d small ones", n, hasLarge, maxSparePasses)
	}
}

func TestLargeMessageSharesTheWriteOfItsPrefix(t *testing.T) {
	t.Parallel()
	f, writes := newRedisLoop(t), 0
	f.subscribeWith(Join{Encoding: positioned{}})
	f.engine.onWrite = func(int32, []byte) { writes++ }
	f.push("k", strings.Repeat("x", maxCopies))
	f.turn()
	if writes != 1 {
		t.Errorf("the message needed %d writes, want 1", writes)
	}
}

func TestClientsShareALargeMessageBehindItsPrefixDuringAShortage(t *testing.T) {
	t.Parallel()
	f, payload := newRedisLoop(t), strings.Repeat("x", 50_000)
	var all []*conn
	for range 4 {
		c := f.subscribeWith(Join{Encoding: positioned{}})
		f.engine.full[c.fd] = true
		all = append(all, c)
	}
	f.g.sockets.shortAt.Store(1)
	f.push("k", payload)
	f.turn()

	if used := f.memory.Ledger.Total(); used >= 2*int64(len(payload)) {
		t.Errorf("four queues use %d bytes for a message of %d bytes, want one copy", used, len(payload))
	}
	for _, c := range all {
		f.engine.makeWritable(f.loop, c)
		f.want(c, fmt.Sprintf("P [%d]\nM k %[1]d %s\n", c.first.seen, payload))
	}
}

func TestPassesOfOtherKeysWaitWhenTheBudgetIsUsedUp(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf, "a", "b")
	for key := range f.keys.keys {
		f.join(key, -1)
		f.keys.post(key, false)
	}
	f.loop.drainQueue()
	more := f.loop.fanout.Run(f.loop, 1)
	if n := f.loop.g.Stats.Delivered.Load(); !more || n != 1 {
		t.Errorf("Run(1) = %t after %d deliveries, want true and 1", more, n)
	}
}

func TestLargeMessagesAreNotCombinedIntoOneWrite(t *testing.T) {
	t.Parallel()
	f, writes := newRedisLoop(t), 0
	f.subscribeWith(Join{Encoding: plain{}})
	f.engine.onWrite = func(int32, []byte) { writes++ }
	for range 3 {
		f.pushColored(strings.Repeat("x", maxPassBytes), "red", 0)
	}
	f.turn()
	if writes != 3 {
		t.Errorf("three messages needed %d writes, want 3", writes)
	}
}

func TestEndedConnectionCountsAsNoDelivery(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.subscribeWith(Join{Encoding: plain{}})
	f.pushColored("a", "red", 0)
	f.close(c, PeerClosed)
	f.turn()
	if n := f.g.Stats.Delivered.Load(); n != 0 {
		t.Errorf("%d deliveries are counted, want 0", n)
	}
}
