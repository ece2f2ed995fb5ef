package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/gateway/poll"
	"gopush/internal/message"
)

const (
	testSocketLimit = 2 << 20
	testMemoryLimit = 2 * testSocketLimit
)

// The kernel reports these values for the kinds of clients.
var (
	healthyClient  = poll.Progress{Window: 64 << 10}
	slowClient     = poll.Progress{Window: 2 << 10}
	tunnelClient   = poll.Progress{Silent: 15 * time.Second, Stalled: time.Hour}
	vanishedClient = poll.Progress{Silent: maxStall, Stalled: maxStall}
	stalledClient  = poll.Progress{IsBlocked: true, Stalled: briefStall}
)

// fakeKernel is the engine of a loop whose sockets hold output until the test acknowledges it.
type fakeKernel struct {
	*fakeEngine
	f        *fakeLoop
	t        *testing.T
	clients  map[int32]poll.Progress
	held     map[int32]int64
	total    int64
	received map[int32]int // bytes of payload
}

func (k *fakeKernel) discardAfter(c *conn, _ time.Duration) { k.release(c.fd, k.held[c.fd]) }

func (k *fakeKernel) release(fd int32, bytes int64) {
	k.held[fd] -= bytes
	k.total -= bytes
}

func newFakeKernel(t *testing.T) *fakeKernel {
	f := newFakeLoop(t.Fatalf)
	k := &fakeKernel{fakeEngine: f.engine, f: f, t: t, clients: map[int32]poll.Progress{}, held: map[int32]int64{}, received: map[int32]int{}}
	k.onWrite = func(fd int32, b []byte) {
		k.received[fd] += bytes.Count(b, []byte("~"))
		k.release(fd, -int64(len(b)))
		if k.total > testSocketLimit+chargeStep {
			t.Fatalf("the kernel holds %d bytes, want at most %d", k.total, testSocketLimit)
		}
	}

	g, limits := f.loop.g, testLimits()
	f.loop.poll, g.loops = k, []*loop{f.loop}
	g.sockets.canMeasure = true
	g.sockets.memoryOf = func(fd int32) int64 { return k.held[fd] }
	g.sockets.progressOf = func(fd int32) poll.Progress { return k.clients[fd] }
	limits.MaxSocketMemory, limits.MaxMemory = testSocketLimit, testMemoryLimit
	limits.MaxPendingBytes, limits.MaxPendingMessages = 1<<20, 1024
	g.SetLimits(limits)
	return k
}

func (k *fakeKernel) key(name string) *fakeKey {
	if k.f.keys.keys[name] == nil {
		k.f.keys.keys[name] = &fakeKey{channel: new(channel.Channel)}
	}
	return k.f.keys.keys[name]
}

// join adds a client that gets all messages of the key, and returns its descriptor.
func (k *fakeKernel) join(key string, client poll.Progress) int32 {
	k.clients[k.f.fds+1] = client
	after := int64(-1)
	if k.key(key).last > 0 {
		after = 0
	}
	k.f.join(key, after)
	return k.f.fds
}

func (k *fakeKernel) push(name string, count, size int) {
	key := k.key(name)
	for range count {
		m := message.Message{ID: key.last + message.IDStep, Prev: key.last, Expires: message.Never}
		m.Payload = fmt.Appendf(nil, `"%s"`, bytes.Repeat([]byte("~"), size))
		key.last, key.stored = m.ID, append(key.stored, m)
		if key.count > 0 {
			k.f.loop.Post(key.channel, key.ref, &m)
		}
	}
}

// run simulates round trips. In each of them, a client acknowledges its window.
func (k *fakeKernel) run(roundTrips int) {
	l := k.f.loop
	for range roundTrips {
		for k.f.turn(); k.f.runJob(); {
			k.f.turn()
		}
		l.memory.Enforce(l, turnBudget)

		for _, c := range k.f.openConns() {
			for c.out != nil && !c.out.isWaiting && l.sender.Prepare(l, c) > 0 {
				k.onWrite(c.fd, bytes.Join(slices.Collect(c.out.front(c.out.ready)), nil))
				l.sender.HandleWritten(l, c, c.out.ready, nil)
			}
			k.release(c.fd, min(k.held[c.fd], k.clients[c.fd].Window))
		}

		k.checkSockets()
	}
}

// checkSockets lets the socketBudget measure the sockets, and then waits for the next round trip.
func (k *fakeKernel) checkSockets() {
	l, done := k.f.loop, make(chan int64, 1)
	go func() { done <- l.g.sockets.check(k.t.Context()) }()
	for synctest.Wait(); len(done) == 0; synctest.Wait() {
		l.runTasks(turnBudget)
	}
	time.Sleep(100 * time.Millisecond)
}

func (k *fakeKernel) expect(fd int32, bytes int) {
	k.t.Helper()
	if got := k.received[fd]; got != bytes {
		k.t.Fatalf("client %d has got %d bytes, want %d; %d clients were closed", fd, got, bytes, k.closed())
	}
}

func (k *fakeKernel) closed() int { return int(k.f.fds) - len(k.f.openConns()) }

func runWithKernel(t *testing.T, name string, test func(*testing.T, *fakeKernel)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { test(t, newFakeKernel(t)) })
	})
}

// Each load exceeds the limit of the sockets.
func TestCrowdWaitsForSocketMemoryAndDelaysNobody(t *testing.T) {
	t.Parallel()
	const crowd = 80
	clients := map[string]poll.Progress{"healthy": healthyClient, "slow": slowClient, "tunnel": tunnelClient, "stalled": stalledClient, "vanished": vanishedClient}
	loads := map[string]struct{ count, size int }{"small": {30, 1000}, "large": {1, 100_000}, "private": {1, 32_000}, "backlog": {6, 17_000}}
	for kind, client := range clients {
		for name, load := range loads {
			runWithKernel(t, kind+"/"+name, func(t *testing.T, k *fakeKernel) {
				if name == "backlog" {
					k.push("o", load.count, load.size)
				}
				for i := range crowd {
					if name == "private" {
						k.join(fmt.Sprint(i), client)
						k.push(fmt.Sprint(i), load.count, load.size)
					} else {
						k.join("o", client)
					}
				}
				for k.key("o").count > 0 && len(k.key("o").stored) < load.count {
					k.push("o", 1, load.size)
					k.run(1)
				}
				k.run(3)

				phone, laptop := k.join("user", poll.Progress{}), k.join("user", healthyClient)
				k.push("user", 1, 500)
				k.f.turn()
				k.expect(phone, 500)
				k.expect(laptop, 500)

				k.push("user", 1, 500_000)
				k.run(12)
				k.expect(laptop, 500_500)

				k.run(70)
				for fd := range k.clients {
					k.clients[fd] = healthyClient
				}
				k.run(30)
				for fd := range int32(crowd) {
					k.expect(fd+1, load.count*load.size)
				}
			})
		}
	}
}

// The first small writes to these crowds already use all memory but the reserve.
func TestHugeCrowdLosesOnlyItsLargestStalledClients(t *testing.T) {
	t.Parallel()
	for kind, client := range map[string]poll.Progress{"slow": slowClient, "tunnel": tunnelClient, "stalled": stalledClient, "vanished": vanishedClient} {
		runWithKernel(t, kind, func(t *testing.T, k *fakeKernel) {
			for range 700 {
				k.join("o", client)
			}
			k.run(1)
			k.push("o", 1, 50_000)
			k.run(10)
			mustClose := kind == "stalled" || kind == "vanished"
			if closed := k.closed(); closed > 10 || (closed > 0) != mustClose {
				t.Errorf("%d clients were closed; want a few: %v", closed, mustClose)
			}

			user := k.join("user", poll.Progress{})
			k.push("user", 1, 500)
			k.f.turn()
			k.expect(user, 500)
		})
	}
	runWithKernel(t, "no reserve", func(t *testing.T, k *fakeKernel) {
		for range 1200 {
			k.join("o", tunnelClient)
		}
		k.push("o", 1, 1900)
		k.run(30)

		user := k.join("user", poll.Progress{})
		k.push("user", 1, 500)
		k.f.turn()
		k.expect(user, 500)
	})
}

// The messages exceed both limits together.
func TestPrivateBurstWaitsInTheInputQueue(t *testing.T) {
	t.Parallel()
	for kind, client := range map[string]poll.Progress{"healthy": healthyClient, "slow": slowClient, "stalled": stalledClient, "tunnel": tunnelClient} {
		runWithKernel(t, kind, func(t *testing.T, k *fakeKernel) {
			for i := range 500 {
				k.join(fmt.Sprint(i), client)
				k.push(fmt.Sprint(i), 1, 16_000)
			}
			k.run(40)
			if kind == "tunnel" {
				k.run(20) // Only maxMemoryWait ends this wait.
			}

			if cause := k.f.loop.g.CheckSockets(); kind == "stalled" && !errors.Is(cause, errFullQueues) {
				t.Errorf("the cause is %q, want the queues", cause)
			}
			if k.f.loop.fanout.IsDelivering() {
				t.Error("the messages still hold up the publishers")
			}
			for fd := int32(1); fd <= k.f.fds && client.Window > 0; fd++ {
				k.expect(fd, 16_000)
			}
		})
	}
}

// The pages of the first clients use all memory for catch-ups, so the other clients wait.
func TestWaitingCatchUpsCloseOnlyLongStalledClients(t *testing.T) {
	t.Parallel()
	const size = 200_000
	resume := func(k *fakeKernel, client poll.Progress) {
		k.push("o", 1, size)
		for range 25 {
			k.join("o", client)
		}
	}
	expectAllOpen := func(t *testing.T, k *fakeKernel) {
		if waits := k.f.loop.catchUp.HasWaiting(); k.closed() > 0 || !waits {
			t.Errorf("%d clients were closed, want 0; catch-ups wait: %v", k.closed(), waits)
		}
	}

	runWithKernel(t, "short pause", func(t *testing.T, k *fakeKernel) {
		resume(k, stalledClient)
		k.run(10)
		expectAllOpen(t, k)
	})
	runWithKernel(t, "long pause", func(t *testing.T, k *fakeKernel) {
		resume(k, poll.Progress{IsBlocked: true, Stalled: maxMemoryWait})
		last := k.join("o", healthyClient)
		k.run(20)
		k.expect(last, size)
	})
	runWithKernel(t, "end of the shortage", func(t *testing.T, k *fakeKernel) {
		resume(k, tunnelClient)
		k.run(70)

		l := k.f.loop
		l.g.sockets.shortAt.Store(0)
		l.memory.Enforce(l, turnBudget)
		k.run(1)
		expectAllOpen(t, k)
	})
}

// The net engine calls Prepare after each write, even if a new queue has just begun to wait. An
// acknowledgement may have arrived in between.
func TestQueueMayBeWrittenBeforeItsTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newFakeKernel(t)
		fd := k.join("user", tunnelClient)
		k.push("user", 1, testSocketLimit/4+chargeStep)
		k.run(2)
		l, c := k.f.loop, k.f.openConns()[0]
		if !c.out.isWaiting {
			t.Fatal("the output does not wait")
		}

		k.release(fd, k.held[fd])
		k.clients[fd] = healthyClient
		l.sender.HandleWritten(l, c, l.sender.Prepare(l, c), nil)
		k.run(1)
		if c.out != nil || len(l.sockets.waiting) > 0 {
			t.Error("the connection still waits")
		}
	})
}

func TestLogOfASlowClientCountsItsNotices(t *testing.T) {
	t.Parallel()
	f, c, _ := newListingLoop(t)
	var log bytes.Buffer
	f.g.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	f.engine.full[c.fd] = true
	sendOrCloseSlow(f.loop, c, []byte("ten bytes\n"))
	f.sender.Flush(f.loop)

	f.closeNow(c, Slow)
	if want := "pending_bytes=10 pending_messages=0"; !bytes.Contains(log.Bytes(), []byte(want)) {
		t.Errorf("the log has %q, want %q", &log, want)
	}
}

func TestSlowCrowdIsLoggedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _, _ := newReceivingConn(t)
		var log bytes.Buffer
		f.g.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		for range 10 {
			f.closeNow(f.dialWith(plainProtocol{}), Slow)
		}
		if n := bytes.Count(log.Bytes(), []byte("closed a slow connection")); n != 1 {
			t.Errorf("the log has %d lines about slow connections, want 1", n)
		}
	})
}

func TestBackendsDoNotWaitForSocketMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newFakeKernel(t)
		backend := k.join("jobs", stalledClient)
		k.f.openConns()[0].flags |= flags(Admin) << kindShift
		for range 700 {
			k.join("o", stalledClient)
		}
		k.run(1)
		k.push("o", 1, 50_000)
		k.run(1)

		for i := range 2 {
			k.push("jobs", 1, 100_000)
			k.run(5)
			k.expect(backend, (i+1)*100_000)
		}
	})
}

// crypto/tls answers a key update while plaintext waits.
func TestReadyOutputOvertakesOnlyWaitingOutput(t *testing.T) {
	t.Parallel()
	var q outputQueue
	for _, text := range []string{"AB", "e", "C", "f", "D"} {
		q.push(nil, chunk{bytes: []byte(text)}, isUpper(text[0]))
	}
	q.consume(nil, 1)
	if got := string(q.concat()); got != "BCDef" || q.ready != 3 {
		t.Errorf("the queue has %q, of which %d bytes are ready, want BCDef and 3", got, q.ready)
	}
}

func TestClosedSocketsKeepLimitedOutput(t *testing.T) {
	t.Parallel()
	for _, why := range []Reason{Slow, Memory, HeartbeatTimeout} {
		synctest.Test(t, func(t *testing.T) {
			f, _, e := newReceivingConn(t)
			e.IsBlocked = why == HeartbeatTimeout
			f.g.sockets.limit.Store(8 * 4 * int64(e.Unacknowledged))
			for range 2 {
				for i := range 6 {
					e.discardsAfter = -1
					f.closeNow(f.dialWith(plainProtocol{}), why)
					if isReset := e.discardsAfter == 0; isReset != (i >= 4) {
						t.Errorf("%v: connection %d is reset: %v, want the first four to keep their output", why, i, isReset)
					}
				}
				time.Sleep(orphanLifetime)
			}
		})
	}
}
