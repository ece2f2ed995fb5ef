package demo

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// settle checks the deliveries every settleLook. If none has occurred for quiet or quietAway, the
// missing lines count as lost.
const (
	settleLook = 50 * time.Millisecond
	quiet      = 3 * time.Second  // if all clients are connected
	quietAway  = 40 * time.Second // otherwise; a client may wait up to 30 s to reconnect
)

// fleet manages all simulated clients. Only the goroutine of Run calls its methods.
type fleet struct {
	devices []*device // never changed
	lines   int       // number of lines that each client should receive
	journal *journal
	fail    context.CancelCauseFunc // ends the run when a subscription is refused

	arrived chan struct{}         // signals each client's first connection; never blocks
	trouble atomic.Pointer[error] // latest error of a lost or failed connection

	// The clients update these values for the progress line and the report.
	connected, delivered, reconnects, gaps atomic.Int64
	live, caughtUp                         *latencies
}

// newFleet creates the given number of clients and spreads them over the rooms. nodes are the
// public addresses of the nodes. The clients of each room start at different nodes in turn, and
// move to the next node when theirs is unreachable.
func newFleet(devices, rooms int, nodes []string, lines [][]byte, j *journal, fail context.CancelCauseFunc) *fleet {
	f := &fleet{
		lines: len(lines), journal: j, fail: fail, arrived: make(chan struct{}, devices),
		live: newLatencies(), caughtUp: newLatencies(),
	}
	for i := range devices {
		visit := i / rooms // index of the client within its room
		f.devices = append(f.devices, &device{
			fleet: f, name: fmt.Sprintf("device %d", i+1), room: i % rooms,
			addr: addresses(protocol(visit), nodes, visit/2), tally: NewTally(lines),
		})
	}
	return f
}

// addresses returns a comma-separated list of nodes, starting at the index first. Each address has
// protocol as its prefix.
func addresses(protocol string, nodes []string, first int) string {
	all := make([]string, len(nodes))
	for i := range nodes {
		all[i] = protocol + nodes[(first+i)%len(nodes)]
	}
	return strings.Join(all, ",")
}

// protocol returns the scheme for the client with index i in a room. The schemes alternate, so that
// each room has both protocols.
func protocol(i int) string {
	if i%2 == 0 {
		return "tcp://"
	}
	return "ws://"
}

func (f *fleet) protocols() (tcp, webSocket int) {
	for _, d := range f.devices {
		if strings.HasPrefix(d.addr, "tcp:") {
			tcp++
		}
	}
	return tcp, len(f.devices) - tcp
}

// connect starts all clients and waits until each has connected.
func (f *fleet) connect(ctx context.Context, within time.Duration) error {
	for _, d := range f.devices {
		d.start(ctx)
	}
	timeout := time.NewTimer(within)
	defer timeout.Stop()
	for n := range f.devices {
		select {
		case <-f.arrived:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timeout.C:
			return fmt.Errorf("only %d of %d devices connected within %v%s; is \"ulimit -n\" high enough?",
				n, len(f.devices), within, f.why())
		}
	}
	return nil
}

// why returns the latest connection error as a suffix for an error message, or "".
func (f *fleet) why() string {
	if err := f.trouble.Load(); err != nil {
		return fmt.Sprintf(" (the latest trouble: %v)", *err)
	}
	return ""
}

// leavers returns the third of the clients that go offline during the run. They are spread over all
// rooms and both protocols.
func (f *fleet) leavers() []*device { return f.devices[:(len(f.devices)+2)/3] }

// leave disconnects the leavers and returns their number.
func (f *fleet) leave() int {
	stop(f.leavers())
	return len(f.leavers())
}

// comeBack reconnects the leavers and returns their number.
func (f *fleet) comeBack(ctx context.Context) int {
	for _, d := range f.leavers() {
		d.start(ctx)
	}
	return len(f.leavers())
}

// settle waits until every client has every line, or until deliveries have stopped.
func (f *fleet) settle(ctx context.Context) error {
	all := int64(len(f.devices) * f.lines)
	last, since := f.delivered.Load(), time.Now()
	for last < all && time.Since(since) < f.patience() {
		if err := sleep(ctx, settleLook); err != nil {
			return err
		}
		if now := f.delivered.Load(); now != last {
			last, since = now, time.Now()
		}
	}
	return nil
}

func (f *fleet) patience() time.Duration {
	if int(f.connected.Load()) < len(f.devices) {
		return quietAway
	}
	return quiet
}

// end stops all clients. It may be called more than once.
func (f *fleet) end() { stop(f.devices) }

func stop(devices []*device) {
	for _, d := range devices {
		d.stop()
	}
	for _, d := range devices {
		d.stopped()
	}
}

// counts returns the totals of all clients, which must have been stopped.
func (f *fleet) counts() (sum Counts) {
	for _, d := range f.devices {
		sum.Add(d.tally.Counts())
	}
	return sum
}
