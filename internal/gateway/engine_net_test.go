package gateway

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/wire"
)

// With the net.Conn engine, every write takes a while. Bytes that are being written must not count
// as pending. Otherwise a fast reader would be closed as slow whenever a second message arrives
// during a write.
func TestBytesBeingWrittenAreNotPending(t *testing.T) {
	t.Parallel()
	g, hub, ln := newTestGateway(t, EngineNet)
	limits := *g.limits.Load()
	limits.MaxPendingBytes, limits.MaxPendingMessages = 1000, 1
	g.SetLimits(limits)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { hub.Run(ctx) })
	running.Go(func() { g.Run(ctx) })
	defer running.Wait()
	defer cancel()

	// A pipe has no buffer, so a write lasts until the test has read all of its bytes.
	ours, peer := net.Pipe()
	peer.SetDeadline(time.Now().Add(time.Minute))
	g.limiter.Open.Add(1)
	ln.adopt(ours, origin{}, func(l *loop, c *conn) { l.subscribeTo(c, "k", -1) })
	if _, err := io.ReadFull(peer, make([]byte, len(wire.TextHeartbeat))); err != nil {
		t.Fatal(err)
	}
	hub.Publish(ctx, []message.Push{{Key: "k", Payload: []byte(strings.Repeat("x", 5000))}})
	// Read only the first bytes, so that the write of the message stays in progress.
	if _, err := io.ReadFull(peer, make([]byte, 10)); err != nil {
		t.Fatal(err)
	}
	hub.Publish(ctx, []message.Push{{Key: "k", Payload: []byte("small")}})
	var got strings.Builder
	for buf := make([]byte, 1000); !strings.Contains(got.String(), "small"); {
		n, err := peer.Read(buf)
		if err != nil {
			t.Fatalf("after %d bytes: %v; %d closed as slow", got.Len(), err, g.Stats.Closed[Slow].Load())
		}
		got.Write(buf[:n])
	}
	hub.Publish(ctx, []message.Push{{Key: "k", Payload: []byte("1")}})
	if _, err := peer.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	// The first new messages are queued behind the unfinished write, possibly combined. Further
	// messages exceed the limit on pending output, so the connection is closed as slow.
	eventually(t, "connections that are not slow", func() (int, bool) {
		hub.Publish(ctx, []message.Push{{Key: "k", Payload: []byte("1")}})
		n := 1 - g.Stats.Closed[Slow].Load()
		return int(n), n == 0
	})
}

// A protocol may encode a message as no bytes, as Durable Streams does for a deletion. If they were
// queued, the engine would write in a busy loop, and a graceful close would wait for its timeout.
func TestEmptyOutputIsNotQueued(t *testing.T) {
	t.Parallel()
	g, _, ln := newTestGateway(t, EngineNet)
	runUntilCleanup(t, g)
	ours, _ := socketPair(t)
	isQueued := make(chan bool, 1)
	g.limiter.Open.Add(1)
	ln.adopt(ours, origin{}, func(l *loop, c *conn) {
		l.sender.Send(l, c, nil, 1)
		isQueued <- c.out != nil
	})
	if <-isQueued {
		t.Error("a message without bytes waits to be written")
	}
}

// Nobody reads after the end of the input, so a connection that waited for its peer would stay
// until its timeout. Unacknowledged output would extend that to 25 seconds.
func TestPeerThatHasClosedIsNotAwaited(t *testing.T) {
	t.Parallel()
	endInput := func(l *loop, c *conn) { l.handleNetRead(c.ensureAux().net, nil, io.EOF) }
	kick := func(l *loop, c *conn) { l.closeGracefully(c, Kicked) }
	for name, steps := range map[string][]func(*loop, *conn){
		"before the close": {endInput, kick},
		"during the close": {kick, endInput},
	} {
		t.Run(name, func(t *testing.T) {
			g, _, ln := newTestGateway(t, EngineNet)
			runUntilCleanup(t, g)

			// A pipe has no buffer, so the write lasts until the test reads.
			ours, peer := net.Pipe()
			peer.SetDeadline(time.Now().Add(time.Minute))
			adopted := make(chan id, 1)
			g.limiter.Open.Add(1)
			ln.adopt(ours, origin{}, func(l *loop, c *conn) {
				c.state = open
				l.sender.Send(l, c, []byte("bye"), 1)
				for _, step := range steps {
					step(l, c)
				}
				l.wheel.remove(&l.conns, c) // The write may take any time.
				adopted <- c.id
			})
			l, closing := g.loops[0], <-adopted

			if _, err := io.ReadFull(peer, make([]byte, len("bye"))); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the write ends", func() bool {
				l.mu.Lock()
				defer l.mu.Unlock()
				c := l.find(closing)
				if c != nil && !c.hasEnded() && c.state == lingering {
					t.Fatal("the connection waits for a peer that has closed its side")
				}
				return c == nil
			})
		})
	}
}
