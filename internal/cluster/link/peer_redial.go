package link

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"gopush/internal/base/pace"
)

const (
	minRedialDelay = 50 * time.Millisecond // first delay before redialling; doubles each time
	maxRedialDelay = time.Second
)

// run keeps the link up until ctx ends or the peer is removed. It repeats three steps: connect,
// serve the connection until it breaks, and pause. The pause grows with each attempt that fails.
//
// At any time, another goroutine may remove the peer or change its addresses. It then signals
// l.changed, which interrupts connecting and pausing. takeAddrs consumes that signal, and returns
// the present addresses, which stay in l.
func (l *Link) run(ctx context.Context) {
	counter := missCounter{link: l, ticker: time.NewTicker(l.links.cfg.Beat)}
	defer counter.ticker.Stop()
	for retries := 0; ctx.Err() == nil; {
		addrs, isPeer := l.takeAddrs()
		if !isPeer {
			if hasStopped := l.links.stopFormerPeer(l); hasStopped {
				return
			}
			// The node has become a peer again since takeAddrs. If addrs is outdated, serve notices
			// it.
		}

		if r := l.connect(ctx, addrs, &counter); r.err != nil {
			l.recordDialError(ctx, r.err)
		} else {
			misses := l.serve(ctx, r.conn, r.hello)
			counter.restartAt(misses)
			retries = 0
		}

		pause := pace.Jitter(pace.Backoff(minRedialDelay, maxRedialDelay, retries))
		if hasChanged := counter.wait(ctx, pause); hasChanged {
			retries = 0
		} else {
			retries++
		}
	}
}

// connect dials the peer's addresses in turn until a handshake succeeds. It counts missed
// heartbeats meanwhile, and gives up if the peer is removed or its addresses change.
func (l *Link) connect(ctx context.Context, addrs []string, counter *missCounter) dialResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	end := make(chan dialResult, 1)
	go func() { end <- l.dialAll(ctx, addrs) }() // the loop below always waits for this goroutine
	for {
		select {
		case <-counter.ticker.C:
			counter.countMiss()
		case <-l.changed:
			cancel()
		case r := <-end:
			return r
		}
	}
}

// serve runs the link until it breaks. It returns the number of consecutive heartbeats that the
// peer had missed by then.
func (l *Link) serve(ctx context.Context, d *dialledConn, h wireHello) (misses int) {
	ls := l.links
	d.setPeer(h)
	l.current.Store(d)
	ls.everLinked.Store(true)

	// The peer may have been removed or moved during the handshake. This is checked after l.current
	// is set, because from then on setAddrs and remove close the connection themselves.
	if addrs, isPeer := l.takeAddrs(); !isPeer || !slices.Contains(addrs, d.addr) {
		l.current.Store(nil)
		d.in.conn.Close()
		d.failAll(errAddrsChanged)
		return 0
	}

	ls.Stats.Dialled.Add(1)
	l.swapErr(nil)
	d.requestProof() // the secrets may have changed since the handshake
	if text, changed := d.helloIfChanged(); changed {
		l.send("HELLO", text)
	}
	ls.cfg.Handler.Up(l, h.Hello)

	err := d.run(ctx, d.readLoop)

	l.peerLeft = d.peerLeft
	if l.peerLeft && !errors.Is(err, ErrStopped) {
		err = ErrLeft
	}
	l.recordBreak(d.addr, err)
	l.current.Store(nil)
	d.failAll(err)
	ls.Stats.Lost.Add(1)
	ls.cfg.Handler.Down(l.name, err)
	misses, _ = d.in.missedBeats()
	return misses
}

// recordDialError records why the peer could not be reached, and logs the error if it has changed.
// It uses a lower log level if the peer has left.
func (l *Link) recordDialError(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	level := slog.LevelWarn
	if l.peerLeft && !errors.Is(err, errSecret) {
		level = slog.LevelInfo
	}
	l.links.Stats.DialFailed.Add(1)
	if before := l.swapErr(err); before == nil || before.Error() != err.Error() {
		l.links.cfg.Log.Log(ctx, level, "node not linked", "node", l.name, "err", err)
	}
}

// missCounter counts the heartbeat intervals that pass while a link is down, and reports each to
// Handler.Missed.
type missCounter struct {
	link   *Link
	ticker *time.Ticker
	misses int
}

// restartAt begins a new interval, and continues the count of a connection that has just broken.
func (c *missCounter) restartAt(misses int) {
	c.misses = misses
	c.ticker.Reset(c.link.links.cfg.Beat)
}

// wait waits for the duration d or until ctx ends, and counts missed heartbeats meanwhile. It
// returns early, with true, if the peer was removed, its addresses have changed, or it has dialled
// this node.
func (c *missCounter) wait(ctx context.Context, d time.Duration) (changed bool) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	for {
		select {
		case <-c.ticker.C:
			c.countMiss()
		case <-c.link.changed:
			return true
		case <-c.link.redial:
			return true
		case <-ctx.Done():
			return false
		case <-timer.C:
			return false
		}
	}
}

func (c *missCounter) countMiss() {
	c.misses++
	c.link.links.cfg.Handler.Missed(c.link.name, c.misses)
}
