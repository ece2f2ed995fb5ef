package gateway

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"gopush/internal/base/sleep"
)

// A draining node sends disconnect notices to its subscribers at a limited rate, across all loops.
// Each subscriber is served normally until it gets its notice.
//
//	pacer ── quota ──> loop: disconnects that many, in index order ── done ──> pacer pauses
//
// Connections that are not subscribers, such as backends, stay open until DisconnectAll. HTTP
// clients are asked to leave earlier; see SetKeepAlive.

// SetKeepAlive sets whether HTTP connections stay open after a response, as they do at first. If
// not, responses have the header "Connection: close", which becomes GOAWAY in HTTP/2. The pool of a
// backend thus moves to other nodes without a failed request. Unlike with
// http.Server.SetKeepAlivesEnabled, idle connections stay, because a request may be on its way.
func (g *Gateway) SetKeepAlive(isOn bool) { g.endsKeepAlive.Store(!isOn) }

// KeepsAlive reports whether an HTTP connection may stay open after its next response.
func (s Session) KeepsAlive() bool { return !s.l.g.endsKeepAlive.Load() }

// WithKeepAlive applies SetKeepAlive to the responses of a handler.
func (g *Gateway) WithKeepAlive(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.endsKeepAlive.Load() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// drainer is the part of a loop that disconnects clients when the node drains or shuts down. It
// records how far the drain or shutdown has got.
type drainer struct {
	next         uint32          // index of the next connection that a drain visits
	shuttingDown bool            // all clients are being disconnected, and new messages are dropped
	emptied      chan<- struct{} // notified when the last connection is closed; may be nil
	hasInput     bool            // a lingering connection has had input since the last CloseQuiet
}

// IsShuttingDown reports whether DisconnectAll has been called.
func (dr *drainer) IsShuttingDown() bool { return dr.shuttingDown }

// DrainPlan configures how Drain disconnects subscribers.
type DrainPlan struct {
	Rate     int           // maximum number of disconnects in any second
	Deadline time.Time     // the rate is raised if necessary to finish by then; zero if unlimited
	Retry    time.Duration // retry time in the disconnect notice
	Spread   time.Duration // each subscriber gets a random part of it added to Retry

	// Progress, if not nil, is called on the goroutine of Drain whenever its arguments have
	// changed. The argument "left" is the number of subscribers still to be disconnected, and
	// "rate" is the number of disconnects per second.
	Progress func(left, rate int)
}

const (
	maxRoundsPerSecond = 20 // maximum number of rounds of disconnects per second
	// rateMargin is the factor by which disconnects run slower than the allowed rate. The margin is
	// needed because notices that are delayed in transit reach the clients closer together.
	rateMargin = 1.1
	// deadlineMargin is the factor by which disconnects run faster than the deadline requires. The
	// margin is needed because timers and loops run late.
	deadlineMargin = 1.2
)

// Drain sends every subscriber a disconnect notice in the subscriber's protocol, at the rate that
// the plan sets. That includes clients that connect meanwhile. Drain returns when all have been
// notified or ctx ends.
func (g *Gateway) Drain(ctx context.Context, plan DrainPlan) {
	p := &pacer{loops: g.loops, plan: plan, rate: max(plan.Rate, 1), left: make([]int, len(g.loops))}
	p.patientUntil = time.Now().Add(firstPageWait)
	if !plan.Deadline.IsZero() && plan.Deadline.Before(p.patientUntil) {
		p.patientUntil = plan.Deadline
	}
	for p.count(ctx) > 0 {
		for p.sum() > 0 {
			if !p.runRound(ctx) {
				return
			}
		}
	}
}

// pacer limits the rate of disconnects. Only the goroutine of Drain changes it.
type pacer struct {
	loops loopSet
	plan  DrainPlan
	rate  int
	left  []int // estimated subscribers left on each loop; some disconnect by themselves
	// patientUntil is the time until which the drain skips subscribers that wait for their first
	// page.
	patientUntil time.Time
}

func (p *pacer) sum() (n int) {
	for _, left := range p.left {
		n += left
	}
	return n
}

// count counts the remaining subscribers, and makes each loop start over at its first connection.
func (p *pacer) count(ctx context.Context) (n int) {
	for i, l := range p.loops {
		found, ok := askLoop(ctx, l, func(l *loop, found chan<- int) { l.drain.countSubscribers(l, found) })
		if !ok {
			return 0
		}
		p.left[i] = found
		n += found
	}
	p.reportProgress()
	return n
}

func (p *pacer) reportProgress() {
	if p.plan.Progress != nil {
		p.plan.Progress(p.sum(), p.rate)
	}
}

// runRound disconnects the next few subscribers and then pauses until the next round is due. It
// returns false if ctx has ended.
func (p *pacer) runRound(ctx context.Context) bool {
	if p.neededRate() > p.rate && p.count(ctx) > 0 {
		p.rate = max(p.rate, p.neededRate())
	}
	batch := max(p.rate/maxRoundsPerSecond, 1)
	done := make(chan struct{}, len(p.loops))
	asked := 0
	for i, quota := range p.divide(batch) {
		if quota > 0 {
			asked++
			p.loops[i].do(func(l *loop) { l.drain.disconnectSome(l, quota, p, done) })
		}
	}
	for range asked {
		select {
		case <-done:
		case <-ctx.Done():
			return false
		}
	}
	p.reportProgress()
	// The pause starts only after the last disconnect of the round, and is not shortened if the
	// round was late. This ensures that no second has more disconnects than the rate allows.
	return sleep.For(ctx, time.Duration(float64(batch)*rateMargin/float64(p.rate)*float64(time.Second))) == nil
}

// firstPageWait limits how long a slow store can delay a drain; see pacer.postpones.
const firstPageWait = 5 * time.Second

// postpones reports whether c is disconnected in a later round, because its first read of the store
// is in progress. New messages wait behind that read, and the client may have no ID to resume from.
func (p *pacer) postpones(c *conn) bool {
	r := c.firstCatchUp()
	return r != nil && r.awaitsPage() && !r.started && time.Now().Before(p.patientUntil)
}

// neededRate returns the rate that is necessary to disconnect all subscribers by the deadline.
func (p *pacer) neededRate() int {
	if p.plan.Deadline.IsZero() {
		return 0
	}
	rest := max(time.Until(p.plan.Deadline), time.Second/maxRoundsPerSecond)
	return int(float64(p.sum())*deadlineMargin/rest.Seconds()) + 1
}

// divide splits a number of disconnects, "batch", among the loops that have the most subscribers
// left. It returns the number for each loop, and subtracts these numbers from p.left.
func (p *pacer) divide(batch int) (quotas []int) {
	quotas = make([]int, len(p.left))
	for batch > 0 {
		fullest := slices.Index(p.left, slices.Max(p.left))
		n := min(p.left[fullest], max(batch/len(p.left), 1))
		if n == 0 {
			break
		}
		quotas[fullest] += n
		p.left[fullest] -= n
		batch -= n
	}
	return quotas
}

// countSubscribers counts the connections that a drain must disconnect, and sends the count on the
// channel "found". It also makes the drain start over at the loop's first connection.
func (dr *drainer) countSubscribers(l *loop, found chan<- int) {
	dr.next = 1
	n := 0
	l.visitConns(func(c *conn) int {
		if dr.mustDisconnect(c) {
			n++
		}
		return 0
	}, func() { found <- n })
}

// disconnectSome disconnects up to "quota" subscribers and then signals the channel "done".
func (dr *drainer) disconnectSome(l *loop, quota int, p *pacer, done chan<- struct{}) {
	l.startTask(func(budget int) bool {
		for remaining := maxVisitsPerTurn; dr.next <= l.conns.Top() && remaining > 0 && quota > 0 && budget > 0; remaining-- {
			if c := l.connAt(dr.next); c != nil && dr.mustDisconnect(c) && !p.postpones(c) {
				dr.disconnect(l, c, p.plan.Retry+rand.N(max(p.plan.Spread, 1)))
				quota--
				budget--
			}
			dr.next++
		}
		if quota > 0 && dr.next <= l.conns.Top() {
			return true
		}
		done <- struct{}{}
		return false
	})
}

// mustDisconnect reports whether a drain must disconnect c. That applies to open connections of
// public listeners, except those on which a backend sends signed pushes, and to any other
// connection with a subscription or blocking read.
func (dr *drainer) mustDisconnect(c *conn) bool {
	p := c.requestState()
	return c.state == open && (p == nil || p.why == 0) && (c.kind() == Public && c.flags&mayHandOver == 0 || c.hasSubscriptions())
}

// disconnect sends c its pending messages and a disconnect notice. If the protocol supports retry
// times, the notice contains the duration "retry".
func (dr *drainer) disconnect(l *loop, c *conn, retry time.Duration) {
	if l.devices.IsLeaving(c) {
		return // The drain goes on counting c until it has been disconnected.
	}
	l.g.Stats.Drained.Add(1)
	l.slow.Flush(l, c)
	if l.devices.AwaitLastPong(l, c, retry) {
		return
	}
	l.fanout.FlushTo(l, c)
	l.disconnect(c, Draining, retry)
}

// DisconnectAll delivers the messages that have already been posted and then disconnects every
// client. It signals the channel "left" when all connections are closed. After the call, the loop
// drops new messages and refuses new subscriptions.
func (dr *drainer) DisconnectAll(l *loop, left chan<- struct{}) {
	dr.shuttingDown, dr.emptied = true, left
	l.requests.Stop()
	l.startTask(func(int) bool {
		if l.fanout.IsDelivering() {
			return true
		}
		l.visitConns(func(c *conn) int {
			l.slow.Flush(l, c)
			l.disconnect(c, Shutdown, 0)
			return 1
		}, func() { dr.NotifyIfEmpty(l) })
		return false
	})
}

// quietLinger is the interval at which a node that stops calls CloseQuiet.
const quietLinger = 200 * time.Millisecond

// NoteLingeringInput records that the peer of a lingering connection is still sending.
func (dr *drainer) NoteLingeringInput() { dr.hasInput = true }

// CloseQuiet closes the lingering connections whose peers have acknowledged all output, and then
// signals the channel "done". An idle connection in a backend's pool, or a sleeping phone, does not
// close its side, and the node's successor would have to wait for lingerTimeout.
//
// Input after the close would reset a connection, perhaps before its peer has read the last output.
// So CloseQuiet closes nothing while any peer is still sending.
func (dr *drainer) CloseQuiet(l *loop, done chan<- struct{}) {
	if dr.hasInput {
		dr.hasInput = false
		done <- struct{}{}
		return
	}

	l.visitConns(func(c *conn) int {
		if c.state != lingering {
			return 0
		}
		if p := l.engine(c).progress(c); p.IsKnown && p.Unacknowledged == 0 {
			l.close(c, Lingered)
		}
		return 1
	}, func() { done <- struct{}{} })
}

// NotifyIfEmpty notifies the caller of DisconnectAll if the loop has no connections left.
func (dr *drainer) NotifyIfEmpty(l *loop) {
	if dr.emptied != nil && l.load.Load() == 0 {
		dr.emptied <- struct{}{}
		dr.emptied = nil
	}
}
