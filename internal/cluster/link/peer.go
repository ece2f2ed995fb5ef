package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/sleep"
	"gopush/internal/base/sockerr"
)

const (
	minRedialDelay = 50 * time.Millisecond // first delay before redialling; doubles each time
	maxRedialDelay = time.Second
	dialTimeout    = 3 * time.Second // timeout for dialling one address
)

// Link is the dialling end of the link to a peer, which sends requests. Its methods are safe for
// concurrent use, even with locks held, and those without a context never block. Commands such as
// Follow, SetSubscriberCount and NotifyStored are lost if the link is down or breaks before they
// are written. The caller learns of this through Handler.Down, and must repeat them after
// Handler.Up.
type Link struct {
	name     string // set at creation, never changes
	links    *Links // set at creation, never changes
	isVisit  bool   // Links.Visit has opened the link; set at creation, never changes
	running  bool   // Link.run has been started and has not ended; guarded by links.mu
	peerLeft bool   // the link went down after the peer had left; owned by Link.run

	current atomic.Pointer[dialledConn] // the current connection; nil while the link is down
	changed chan struct{}               // signals new addresses or the peer's removal; capacity 1
	redial  chan struct{}               // signals that the peer has dialled this node; capacity 1
	feeds   chan struct{}               // semaphore that limits concurrent calls of FeedClient

	mu      sync.Mutex
	addrs   []string
	removed bool
	hello   *Hello // the peer's last Hello; nil until the peer has sent a Hello
	err     error  // why the link is down

	liveness liveness // guarded by mu
}

var (
	// ErrNotLinkedYet means that the first attempt to reach a peer is still in progress.
	ErrNotLinkedYet = errors.New("not linked yet")
	errAddrsChanged = errors.New("its addresses have changed")

	// ErrRemoved means that a link is down because the peer has disappeared from the cluster's
	// registry (the list of nodes) before announcing on the link that it is leaving.
	ErrRemoved = errors.New("it is no peer any more")
)

func newLink(ls *Links, name string) *Link {
	return &Link{
		name: name, links: ls, changed: make(chan struct{}, 1), redial: make(chan struct{}, 1), feeds: make(chan struct{}, maxFeeds),
		err: ErrNotLinkedYet, liveness: liveness{downSince: time.Now()},
	}
}

// Name returns the peer's name.
func (l *Link) Name() string { return l.name }

// Up reports whether the link is established.
func (l *Link) Up() bool { return l.current.Load() != nil }

// AwaitsResults reports whether a push that was forwarded to the peer has not been answered yet.
func (l *Link) AwaitsResults() bool {
	d := l.current.Load()
	if d == nil {
		return false
	}
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	return !d.calls.isEmpty()
}

// Hello returns the peer's last Hello, and reports whether it has ever sent one.
func (l *Link) Hello() (Hello, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hello == nil {
		return Hello{}, false
	}
	return *l.hello, true
}

// Err returns why the link is down, or nil.
func (l *Link) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// setAddrs sets the peer's addresses, and undoes a call of remove. It closes the connection if its
// address is not among the new ones.
func (l *Link) setAddrs(addrs []string) {
	l.mu.Lock()
	changed := l.removed || !slices.Equal(addrs, l.addrs)
	l.addrs, l.removed = addrs, false
	if changed {
		// What happened at the old addresses says nothing about the new ones.
		l.liveness = liveness{joinedInstance: l.liveness.joinedInstance, downSince: time.Now()}
	}
	l.mu.Unlock()
	if !changed {
		return
	}

	if d := l.current.Load(); d != nil {
		if slices.Contains(addrs, d.addr) {
			d.cancelClose() // in case remove has been called
		} else {
			d.close(errAddrsChanged)
		}
	}
	sleep.Signal(l.changed)
}

// remove marks the node as no longer a peer. The connection stays until its pushes have results.
func (l *Link) remove() {
	l.mu.Lock()
	l.removed = true
	l.mu.Unlock()
	if d := l.current.Load(); d != nil {
		d.closeAfterResults(ErrRemoved)
	}
	sleep.Signal(l.changed)
}

// takeAddrs returns the peer's addresses and reports whether the node is still a peer. It drains
// l.changed, so that the channel signals only later changes.
func (l *Link) takeAddrs() ([]string, bool) {
	select {
	case <-l.changed:
	default:
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addrs, !l.removed
}

// setHello records the peer's Hello, and reports whether its process has ever joined the cluster.
func (l *Link) setHello(h Hello) (hasJoined bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hello = &h
	l.liveness.isRefused = false
	if h.Joined {
		l.liveness.joinedInstance = h.Instance
	}
	return h.Joined || h.Instance == l.liveness.joinedInstance
}

// swapErr records why the link is down, or nil if it is up, and returns the previous reason.
func (l *Link) swapErr(err error) (before error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before, l.err = l.err, err
	return before
}

// run dials and serves the link repeatedly, until ctx ends or the peer is removed.
func (l *Link) run(ctx context.Context) {
	counter := missCounter{link: l, ticker: time.NewTicker(l.links.cfg.Beat)}
	defer counter.ticker.Stop()
	for retries := 0; ctx.Err() == nil; {
		addrs, wanted := l.takeAddrs()
		if !wanted {
			if hasStopped := l.links.stopFormerPeer(l); hasStopped {
				return
			}
			// The node has become a peer again since takeAddrs.
		}

		d, h, err := l.connect(ctx, addrs, &counter)
		if err == nil {
			counter.misses = l.serve(ctx, d, h) // This blocks until the link breaks.
			counter.ticker.Reset(l.links.cfg.Beat)
			retries = 0
		} else {
			l.recordDialError(ctx, err)
		}

		pause := pace.Jitter(pace.Backoff(minRedialDelay, maxRedialDelay, retries))
		retries++
		if hasChanged := counter.wait(ctx, pause); hasChanged {
			retries = 0
		}
	}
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

// dialResult is the result of an attempt to reach a peer.
type dialResult struct {
	dialled *dialledConn // also set, but closed, if only the handshake has failed
	hello   wireHello
	err     error
}

// connect dials the peer's addresses in turn until a handshake succeeds. It counts missed
// heartbeats meanwhile, and gives up if the peer is removed or its addresses change.
func (l *Link) connect(ctx context.Context, addrs []string, counter *missCounter) (*dialledConn, wireHello, error) {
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
			return r.dialled, r.hello, r.err
		}
	}
}

// dialAll dials addrs in turn, and returns the first success or the last error.
func (l *Link) dialAll(ctx context.Context, addrs []string) dialResult {
	err := errors.New("no address is known")
	for _, addr := range addrs {
		r := l.dial(ctx, addr)
		l.recordDial(addr, sockerr.Is(r.err, syscall.ECONNREFUSED))
		if r.err == nil {
			return r
		}
		err = fmt.Errorf("%s: %w", addr, r.err)
	}
	return dialResult{err: err}
}

// dial establishes a link with the node at addr. If the node rejects the first secret, dial tries
// the second secret, which exists while the cluster's secret is being changed.
func (l *Link) dial(ctx context.Context, addr string) (r dialResult) {
	for _, secret := range l.links.secrets.candidates(l.name) {
		r = l.dialWith(ctx, addr, secret)
		if !errors.Is(r.err, errSecret) {
			break
		}
	}

	hasConnected := r.dialled != nil
	if hasConnected && r.err != nil {
		l.links.Stats.Refused[refusalReason(r.err)].Add(1)
	}
	return r
}

// dialWith connects to addr and performs the handshake with the given secret. If a lasting link
// results, that secret is tried first the next time.
func (l *Link) dialWith(ctx context.Context, addr string, secret []byte) dialResult {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := l.links.dial(dialCtx, addr)
	if err != nil {
		return dialResult{err: err}
	}
	d := newDialledConn(l, conn, addr)
	d.in.isProbe = l.isVisit
	h, err := l.links.dialHandshake(ctx, &d.in, l.name, secret)
	if err != nil {
		conn.Close()
	} else if !l.isVisit {
		l.links.secrets.remember(l.name, secret)
	}
	return dialResult{d, h, markCertificateError(err)}
}

// markCertificateError adds errUntrusted to err if err means that the peer rejected this node's
// certificate or required one that was not sent. With TLS 1.3, that error arrives only after the
// TLS handshake.
func markCertificateError(err error) error {
	// Package tls reports an alert from the peer as a "remote error".
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return fmt.Errorf("%w: it does not accept this node's certificate (cluster.tls_cert): %w", errUntrusted, err)
	}
	return err
}

// dial connects to addr, with TLS if it is configured.
func (ls *Links) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := ls.cfg.Dial(ctx, addr)
	if err != nil || ls.cfg.TLS == nil {
		return conn, err
	}
	cfg := ls.cfg.TLS.Clone()
	if ls.cfg.Roots != nil {
		cfg.RootCAs = ls.cfg.Roots()
	}
	if cfg.ServerName == "" {
		cfg.ServerName, _, _ = net.SplitHostPort(addr)
	}
	tlsConn := tls.Client(conn, cfg)
	if err := tlsConn.HandshakeContext(ctx); err != nil {
		conn.Close()
		if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
			return nil, fmt.Errorf("%w: %w", errUntrusted, err)
		}
		if refused := markCertificateError(err); errors.Is(refused, errUntrusted) {
			return nil, refused
		}
		return nil, fmt.Errorf("TLS (cluster.tls = true): %w", err)
	}
	return tlsConn, nil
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
	if addrs, wanted := l.takeAddrs(); !wanted || !slices.Contains(addrs, d.addr) {
		l.current.Store(nil)
		d.in.conn.Close()
		d.failAll(errAddrsChanged)
		return 0
	}

	ls.Stats.Dialled.Add(1)
	l.swapErr(nil)
	d.requestProof() // the secrets may have changed since the handshake
	if text, changed := ls.helloIfChanged(&d.in); changed {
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
