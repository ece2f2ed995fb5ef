package demo

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
)

// waitForDelivery checks the deliveries every deliveryPollInterval. If none has occurred for
// idleTimeout or idleTimeoutUnfinished, the missing lines count as lost.
const (
	deliveryPollInterval = 50 * time.Millisecond
	idleTimeout          = 3 * time.Second // applies once all clients have the last line
	// idleTimeoutUnfinished applies until then. A client that seems connected may need 45 s to
	// notice a dead connection, wait 30 s before it reconnects, and take 10 s to connect.
	idleTimeoutUnfinished = 90 * time.Second
)

// subscriberGroup manages all simulated clients. Only the goroutine of Run calls its methods.
type subscriberGroup struct {
	subscribers []*subscriber // never changed
	lines       int           // number of lines that each client should receive
	pushTimes   *pushTimes
	fail        context.CancelCauseFunc // ends the run when a subscription is refused

	firstConnects chan struct{}         // signals each client's first connection; never blocks
	lastErr       atomic.Pointer[error] // latest error of a lost or failed connection
	finished      atomic.Int64          // number of clients that have received the last line

	// The clients update these values for the progress line and the report.
	connected, delivered, reconnects, gaps atomic.Int64
	live, caughtUp                         *latencies
}

// newSubscriberGroup creates the given number of clients and spreads them over the rooms. The slice
// nodes holds the public addresses of the nodes. The clients of each room start at different nodes
// in turn, and move to the next node when their node is unreachable.
func newSubscriberGroup(subscribers, rooms int, nodes []string, lines [][]byte, times *pushTimes, fail context.CancelCauseFunc) *subscriberGroup {
	g := &subscriberGroup{
		lines: len(lines), pushTimes: times, fail: fail, firstConnects: make(chan struct{}, subscribers),
		live: newLatencies(), caughtUp: newLatencies(),
	}
	for i := range subscribers {
		index := i / rooms // index of the client within its room
		g.subscribers = append(g.subscribers, &subscriber{
			group: g, name: fmt.Sprintf("device %d", i+1), room: i % rooms,
			addr: addressList(schemeFor(index), nodes, index/2), tally: NewTally(lines),
		})
	}
	return g
}

// addressList returns the addresses of the nodes as a comma-separated list, rotated to begin at the
// given index. Each address is prefixed with the protocol, such as "tcp://".
func addressList(protocol string, nodes []string, first int) string {
	all := make([]string, len(nodes))
	for i := range nodes {
		all[i] = protocol + nodes[(first+i)%len(nodes)]
	}
	return strings.Join(all, ",")
}

// schemeFor returns the scheme for the client with index i in a room. The schemes alternate, so
// that each room has both protocols.
func schemeFor(i int) string {
	if i%2 == 0 {
		return "tcp://"
	}
	return "ws://"
}

func (g *subscriberGroup) countProtocols() (tcp, webSocket int) {
	for _, s := range g.subscribers {
		if strings.HasPrefix(s.addr, "tcp:") {
			tcp++
		}
	}
	return tcp, len(g.subscribers) - tcp
}

// connect starts all clients and waits until each has connected.
func (g *subscriberGroup) connect(ctx context.Context, within time.Duration) error {
	for _, s := range g.subscribers {
		s.start(ctx)
	}
	timeout := time.NewTimer(within)
	defer timeout.Stop()
	for n := range g.subscribers {
		select {
		case <-g.firstConnects:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timeout.C:
			return fmt.Errorf("only %d of %d clients connected within %v%s; is \"ulimit -n\" high enough?",
				n, len(g.subscribers), within, g.lastErrSuffix())
		}
	}
	return nil
}

// lastErrSuffix returns the latest connection error as a suffix for an error message, or "".
func (g *subscriberGroup) lastErrSuffix() string {
	if err := g.lastErr.Load(); err != nil {
		return fmt.Sprintf(" (the latest trouble: %v)", *err)
	}
	return ""
}

// offlineThird returns the third of the clients that go offline during the run. They are spread
// over all rooms and both protocols.
func (g *subscriberGroup) offlineThird() []*subscriber {
	return g.subscribers[:(len(g.subscribers)+2)/3]
}

// disconnectThird disconnects the clients of offlineThird and returns their number.
func (g *subscriberGroup) disconnectThird() int {
	stopAll(g.offlineThird())
	return len(g.offlineThird())
}

// reconnectThird reconnects the clients of offlineThird and returns their number.
func (g *subscriberGroup) reconnectThird(ctx context.Context) int {
	for _, s := range g.offlineThird() {
		s.start(ctx)
	}
	return len(g.offlineThird())
}

// waitForDelivery waits until every client has every line, or until deliveries have stopped.
func (g *subscriberGroup) waitForDelivery(ctx context.Context) error {
	all := int64(len(g.subscribers) * g.lines)
	last, since := g.delivered.Load(), time.Now()
	for last < all && time.Since(since) < g.currentIdleTimeout() {
		if err := sleep.For(ctx, deliveryPollInterval); err != nil {
			return err
		}
		if now := g.delivered.Load(); now != last {
			last, since = now, time.Now()
		}
	}
	return nil
}

func (g *subscriberGroup) currentIdleTimeout() time.Duration {
	if int(g.finished.Load()) < len(g.subscribers) {
		return idleTimeoutUnfinished
	}
	return idleTimeout
}

// stop stops all clients. It may be called more than once.
func (g *subscriberGroup) stop() { stopAll(g.subscribers) }

func stopAll(subscribers []*subscriber) {
	for _, s := range subscribers {
		s.stop()
	}
	for _, s := range subscribers {
		s.wait()
	}
}

// counts returns the totals of all clients, which must have been stopped.
func (g *subscriberGroup) counts() (sum Counts) {
	for _, s := range g.subscribers {
		sum.Add(s.tally.Counts())
	}
	return sum
}
