package gateway

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/wire"
)

// A kick or a drain closes very many connections in portions, and reaches all of them.
func TestMassCloseSpansTurns(t *testing.T) {
	t.Parallel()
	const connections = 5000
	kicked, left := make(chan int, 1), make(chan struct{}, 1)
	for name, closeMany := range map[string]func(f *fakeLoop){
		"kick": func(f *fakeLoop) {
			k := f.keys.keys["a"]
			f.loop.Kick(k.channel, k.ref, nil, kicked)
		},
		"drain": func(f *fakeLoop) { f.loop.do(func(l *loop) { l.drain.DisconnectAll(l, left) }) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFakeLoop(t.Fatalf, "a")
			for range connections {
				f.join("a", -1)
			}
			countClosed := func() (n int) {
				for _, c := range f.openConns() {
					if c.state == lingering {
						n++
					}
				}
				return n
			}
			closeMany(f)
			f.loop.Flush()
			before := countClosed()
			if before > publisherWrites {
				t.Errorf("the caller closed %d, want at most %d", before, publisherWrites)
			}
			for turns := 0; before < connections; turns++ {
				f.loop.runTasks(turnBudget)
				n := countClosed()
				if n == before || n > before+turnBudget {
					t.Fatalf("turn %d closed %d, want 1 to %d", turns, n-before, turnBudget)
				}
				before = n
			}
			if len(f.loop.tasks) != 0 || f.keys.keys["a"].count != 0 {
				t.Errorf("%d tasks and %d subscribers are left, want none", len(f.loop.tasks), f.keys.keys["a"].count)
			}
		})
	}
	t.Cleanup(func() {
		if n := <-kicked; n != connections {
			t.Errorf("the kick reported %d connections, want %d", n, connections)
		}
	})
}

// Connections subscribe, leave and reuse connection indexes while loop.kick disconnects the
// subscribers of their key. All connections that existed at the start must be closed, and the kick
// must end.
func TestKickFinishesDespiteNewConnections(t *testing.T) {
	t.Parallel()
	const connections = 100
	f := newFakeLoop(t.Fatalf, "a")
	for range connections {
		f.join("a", -1)
	}
	first := f.openConns()
	k := f.keys.keys["a"]
	closed := make(chan int, 1)
	f.loop.kick(k.channel, k.ref, nil, closed)
	for i := 0; len(f.loop.tasks) > 0; i++ {
		f.join("a", -1)
		if c := first[i]; c.first.ref != 0 {
			f.loop.closeNow(c, PeerClosed)
		}
		f.loop.runTasks(3)
		if i == connections-1 {
			t.Fatal("the kick does not end")
		}
	}
	for i, c := range first {
		if c.first.ref != 0 && f.readers[int32(i+1)].id == c.id {
			t.Errorf("connection %d is still subscribed", i)
		}
	}
}

// A draining loop delivers the messages that were posted before the drain, and accepts no more
// subscribers.
func TestShutdownDeliversPostedMessagesFirst(t *testing.T) {
	t.Parallel()
	const connections = 2 * turnBudget
	f := newFakeLoop(t.Fatalf, "a")
	for range connections {
		f.join("a", -1)
	}
	f.keys.post("a", false)
	f.loop.do(func(l *loop) { l.drain.DisconnectAll(l, make(chan struct{}, 1)) })
	f.keys.post("a", false)
	f.join("a", -1)
	for len(f.loop.tasks) > 0 {
		f.deliver()
		f.loop.runTasks(turnBudget)
	}
	for fd, r := range f.readers {
		if late := fd > connections; !late && r.seen != message.IDStep || f.loop.find(r.id).state != lingering {
			t.Fatalf("connection %d has seen messages up to %d, want the first; it is %+v, want it disconnected", fd, r.seen, f.loop.find(r.id))
		}
	}
}

// While very many connections are being closed, another one is still served. The test uses real
// sockets and runs the loop turn by turn.
func TestMassCloseDoesNotBlockHeartbeats(t *testing.T) {
	t.Parallel()
	for _, engine := range engineRows(t)[:3] {
		for name, closeMany := range map[string]func(*channel.Hub, *loop){
			"kick": func(hub *channel.Hub, _ *loop) { hub.Kick(canceledContext(), "a") },
			"drain": func(_ *channel.Hub, l *loop) {
				l.do(func(l *loop) { l.drain.DisconnectAll(l, make(chan struct{}, 1)) })
			},
		} {
			t.Run(engine.name+" "+name, func(t *testing.T) {
				t.Parallel()
				g, hub, ln := newTestGateway(t, engine.engine)
				t.Cleanup(func() { g.Run(canceledContext()) })
				l := g.loops[0]
				pair := socketPairs(t)
				for range 2*turnBudget + 100 {
					addSubscriber(t, pair, g, ln, "a")
				}
				other := addSubscriber(t, pair, g, ln, "other")
				closeMany(hub, l)
				l.turn()

				io.WriteString(other, "h")
				l.poll.wait(false)
				l.turn()
				answered := make(chan struct{})
				var flusher sync.WaitGroup
				// Process the input queue, as a running loop would when input arrives.
				flusher.Go(func() {
					for ; !isClosed(answered); time.Sleep(time.Millisecond) {
						l.Flush()
					}
				})
				defer flusher.Wait()
				defer close(answered)
				answer := make([]byte, len(wire.TextHeartbeat))
				if _, err := io.ReadFull(other, answer); err != nil || string(answer) != wire.TextHeartbeat {
					t.Errorf("the heartbeat of another connection was answered with %q, %v", answer, err)
				}
				l.mu.Lock()
				defer l.mu.Unlock()
				if len(l.tasks) == 0 {
					t.Error("all were closed before the heartbeat was answered")
				}
			})
		}
	}
}

// canceledContext returns a context that has ended.
func canceledContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// addSubscriber adds a connection to g that subscribes to key, and returns the client's end. It
// needs no running loop.
func addSubscriber(t *testing.T, pair func() (ours, peer net.Conn), g *Gateway, ln *Listener, key string) net.Conn {
	t.Helper()
	ours, peer := pair()
	peer.SetDeadline(time.Now().Add(time.Minute))
	g.limiter.Open.Add(1)
	ln.adopt(ours, origin{}, func(l *loop, c *conn) {
		l.requests.NewTurn()
		l.subscribeTo(c, key, -1)
	})
	answered := make(chan error, 1)
	go func() {
		_, err := io.ReadFull(peer, make([]byte, len(wire.TextHeartbeat)))
		answered <- err
	}()
	for {
		select {
		case err := <-answered:
			if err != nil {
				t.Fatal(err)
			}
			return peer
		case <-time.After(time.Millisecond):
			g.loops[0].Flush() // Process the input queue, as a running loop would.
		}
	}
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// A busy loop may be adding a member whose permission is older than the ban.
func TestSearchForBannedMembersWaitsForBusyLoop(t *testing.T) {
	t.Parallel()
	l := newFakeLoop(t.Fatalf).loop
	l.g.loops = append(l.g.loops, l)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.g.VisitUserOrMember(canceledContext(), "ann", func(Session) {}); err == nil {
		t.Error("VisitUserOrMember succeeded without waiting for the loop")
	}
}

// A subscriber that got a later message would resume after it, and never learn of the gap.
func TestNoMessageFollowsAGap(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf, "a")
	for range 2 * turnBudget {
		f.join("a", -1)
	}
	k := f.keys.keys["a"]
	f.loop.DisconnectForGap(k.channel, k.ref)
	f.keys.post("a", true)
	f.deliver()
	f.loop.runTasks(2 * turnBudget)
	for fd, r := range f.readers {
		if why := f.loop.find(r.id).why; r.seen != 0 || why.String() != "missed_message" {
			t.Fatalf("connection %d got the message %d and was closed as %q", fd, r.seen, why)
		}
	}
}
