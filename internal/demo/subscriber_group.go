package demo

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// waitForDelivery checks the deliveries every deliveryPollInterval. If none has occurred for
// idleTimeout or idleTimeoutOffline, the missing lines count as lost.
const (
	deliveryPollInterval = 50 * time.Millisecond
	idleTimeout          = 3 * time.Second  // if all clients are connected
	idleTimeoutOffline   = 40 * time.Second // otherwise; a client may wait up to 30 s to reconnect
)

// subscriberGroup manages all simulated clients. Only the goroutine of Run calls its methods.
type subscriberGroup struct {
	subscribers []*subscriber // never changed
	lines       int           // number of lines that each client should receive
	pushTimes   *pushTimes
	fail        context.CancelCauseFunc // ends the run when a subscription is refused

	firstConnects chan struct{}         // signals each client's first connection; never blocks
	lastErr       atomic.Pointer[error] // latest error of a lost or failed connection

	// The clients update these values for the progress line and the report.
	connected, delivered, reconnects, gaps atomic.Int64
	live, caughtUp                         *latencies
}

// newSubscriberGroup creates the given number of clients and spreads them over the rooms. nodes are
// the public addresses of the nodes. The clients of each room start at different nodes in turn, and
// move to the next node when theirs is unreachable.
func newSubscriberGroup(subscribers, rooms int, nodes []string, lines [][]byte, j *pushTimes, fail context.CancelCauseFunc) *subscriberGroup {
	f := &subscriberGroup{
		lines: len(lines), pushTimes: j, fail: fail, firstConnects: make(chan struct{}, subscribers),
		live: newLatencies(), caughtUp: newLatencies(),
	}
	for i := range subscribers {
		index := i / rooms // index of the client within its room
		f.subscribers = append(f.subscribers, &subscriber{
			group: f, name: fmt.Sprintf("device %d", i+1), room: i % rooms,
			addr: addressList(schemeFor(index), nodes, index/2), tally: NewTally(lines),
		})
	}
	return f
}

// addressList returns a comma-separated list of nodes, starting at the index first. Each address
// has protocol as its prefix.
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

func (f *subscriberGroup) countProtocols() (tcp, webSocket int) {
	for _, d := range f.subscribers {
		if strings.HasPrefix(d.addr, "tcp:") {
			tcp++
		}
	}
	return tcp, len(f.subscribers) - tcp
}

// connect starts all clients and waits until each has connected.
func (f *subscriberGroup) connect(ctx context.Context, within time.Duration) error {
	for _, d := range f.subscribers {
		d.start(ctx)
	}
	timeout := time.NewTimer(within)
	defer timeout.Stop()
	for n := range f.subscribers {
		select {
		case <-f.firstConnects:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timeout.C:
			return fmt.Errorf("only %d of %d devices connected within %v%s; is \"ulimit -n\" high enough?",
				n, len(f.subscribers), within, f.lastErrSuffix())
		}
	}
	return nil
}

// lastErrSuffix returns the latest connection error as a suffix for an error message, or "".
func (f *subscriberGroup) lastErrSuffix() string {
	if err := f.lastErr.Load(); err != nil {
		return fmt.Sprintf(" (the latest trouble: %v)", *err)
	}
	return ""
}

// offlineThird returns the third of the clients that go offline during the run. They are spread
// over all rooms and both protocols.
func (f *subscriberGroup) offlineThird() []*subscriber {
	return f.subscribers[:(len(f.subscribers)+2)/3]
}

// disconnectThird disconnects the clients of offlineThird and returns their number.
func (f *subscriberGroup) disconnectThird() int {
	stopAll(f.offlineThird())
	return len(f.offlineThird())
}

// reconnectThird reconnects the clients of offlineThird and returns their number.
func (f *subscriberGroup) reconnectThird(ctx context.Context) int {
	for _, d := range f.offlineThird() {
		d.start(ctx)
	}
	return len(f.offlineThird())
}

// waitForDelivery waits until every client has every line, or until deliveries have stopped.
func (f *subscriberGroup) waitForDelivery(ctx context.Context) error {
	all := int64(len(f.subscribers) * f.lines)
	last, since := f.delivered.Load(), time.Now()
	for last < all && time.Since(since) < f.currentIdleTimeout() {
		if err := sleep(ctx, deliveryPollInterval); err != nil {
			return err
		}
		if now := f.delivered.Load(); now != last {
			last, since = now, time.Now()
		}
	}
	return nil
}

func (f *subscriberGroup) currentIdleTimeout() time.Duration {
	if int(f.connected.Load()) < len(f.subscribers) {
		return idleTimeoutOffline
	}
	return idleTimeout
}

// stop stops all clients. It may be called more than once.
func (f *subscriberGroup) stop() { stopAll(f.subscribers) }

func stopAll(subscribers []*subscriber) {
	for _, d := range subscribers {
		d.stop()
	}
	for _, d := range subscribers {
		d.wait()
	}
}

// counts returns the totals of all clients, which must have been stopped.
func (f *subscriberGroup) counts() (sum Counts) {
	for _, d := range f.subscribers {
		sum.Add(d.tally.Counts())
	}
	return sum
}
