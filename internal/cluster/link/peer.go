package link

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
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

// Disconnect closes the link with the reason err, if it is up. The peer is then dialled again.
func (l *Link) Disconnect(err error) {
	if d := l.current.Load(); d != nil {
		d.close(err)
	}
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

// swapErr records why the link is down, or nil if it is up, and returns the previous reason.
func (l *Link) swapErr(err error) (before error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before, l.err = l.err, err
	return before
}
