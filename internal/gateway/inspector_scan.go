package gateway

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// ErrBusy means that the node cannot search its connections now.
var ErrBusy = errors.New("the node is busy: try again later")

const (
	scanTimeout = 2 * time.Second // a scan that takes longer is abandoned
	// scanTimePerTurn is how long a scan occupies a loop at a time. The clock is read only after
	// every few connections, so a portion takes a little longer, but less than 1 ms.
	scanTimePerTurn = 400 * time.Microsecond
	scanStep        = 32 // number of connections that are visited between two readings of the clock
	maxSearches     = 64 // different searches per scan; further callers get ErrBusy

	maxKeysFound = 3 // maximum length of Connection.Keys, unless Search.Number is set
)

// scans is the shared part that runs one scan at a time. The caller that starts a scan runs it for
// all searches that have been submitted by then.
type scans struct {
	running chan struct{} // holds a value while a scan runs

	mu   sync.Mutex
	next *scan // the scan that has not started yet; guarded by mu
}

// scan is one pass over all connections.
type scan struct {
	searches  []Search // guarded by scans.mu until the scan has begun, never changed after that
	abandoned atomic.Bool
	done      chan struct{} // closed when the fields below are set

	found [][]Connection // the results of each search
	err   error
}

// add adds a search to the next scan. It returns that scan and the index of the search in
// sc.searches. It returns nil if the scan already has maxSearches searches.
func (s *scans) add(search Search) (sc *scan, index int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &scan{done: make(chan struct{})}
	}
	sc = s.next
	index = slices.Index(sc.searches, search)
	if index >= 0 {
		return sc, index
	}
	if len(sc.searches) == maxSearches {
		return nil, 0
	}
	sc.searches = append(sc.searches, search)
	return sc, len(sc.searches) - 1
}

// start marks sc as started, so that no more searches join it. It returns false if sc has already
// been started.
func (s *scans) start(sc *scan) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != sc {
		return false
	}
	s.next = nil
	return true
}

// run looks through the connections of all loops.
func (sc *scan) run(loops loopSet, listeners []*Listener) {
	defer close(sc.done)
	// The caller's context is not used, because other callers wait for the scan too.
	ctx, cancel := context.WithTimeout(context.Background(), scanTimeout)
	defer cancel()
	parts := make(chan *loopScan, len(loops))
	for i, l := range loops {
		p := newLoopScan(sc, i, listeners)
		l.do(func(l *loop) {
			l.startTask(func(int) bool { return p.advance(l, parts) })
		})
	}
	found := make([][][]Connection, len(sc.searches)) // indexed first by search, then by loop
	for range loops {
		select {
		case p := <-parts:
			for i := range p.results {
				found[i] = append(found[i], p.results[i].described)
			}
		case <-ctx.Done():
			sc.abandoned.Store(true)
			sc.found, sc.err = make([][]Connection, len(sc.searches)), ErrBusy
			return
		}
	}
	for i, s := range sc.searches {
		sc.found = append(sc.found, merge(found[i], s.Limit))
	}
}

// loopScan is the part of a scan that runs in one loop. The loop owns it until it is done.
type loopScan struct {
	scan       *scan
	loop       int // number of the loop
	listeners  []*Listener
	next       uint32 // index of the next connection to visit
	candidates []uint32
	// isNarrow is set if each search asks for slow connections or for those of a user. The scan then
	// visits only the connections that the field candidates lists.
	isNarrow bool
	started  bool
	results  []scanResult
}

// scanResult holds the best matches of one search in one loop.
type scanResult struct {
	*Search
	best      []Place // the best matches so far, unsorted; at most twice as many as Search.Limit
	last      Place   // connections after this place cannot be among the results
	described []Connection
}

func newLoopScan(sc *scan, loopIndex int, listeners []*Listener) *loopScan {
	p := &loopScan{scan: sc, loop: loopIndex, listeners: listeners, next: 1}
	for i := range sc.searches {
		p.results = append(p.results, scanResult{Search: &sc.searches[i], last: Place{Rank: -1}})
	}
	return p
}

// advance continues the scan for the duration scanTimePerTurn and reports whether there is more to
// do. When p is finished, advance sends p on the channel "done".
func (p *loopScan) advance(l *loop, done chan<- *loopScan) (more bool) {
	if p.scan.abandoned.Load() {
		return false
	}
	if !p.started {
		p.start(l)
	}
	for start := time.Now(); time.Since(start) < scanTimePerTurn; {
		if !p.visitNext(l) && !p.describe(l) {
			done <- p
			return false
		}
	}
	return true
}

// start begins the scan on the loop. If possible, it restricts the scan to the connections that use
// memory and those of the requested users.
func (p *loopScan) start(l *loop) {
	p.started = true
	searches := p.scan.searches
	p.isNarrow = !slices.ContainsFunc(searches, func(s Search) bool { return !s.Slow && s.User == "" })
	if !p.isNarrow {
		return
	}
	if slices.ContainsFunc(searches, func(s Search) bool { return s.User == "" }) {
		p.candidates = l.memory.Ledger.IDs()
	}
	slow := len(p.candidates)
	for i := range searches {
		for _, number := range l.g.users.Numbers(searches[i].User) {
			if loopIndex, id := parseNumber(number); loopIndex == p.loop {
				p.candidates = append(p.candidates, id.index)
			}
		}
	}
	if len(p.candidates) > slow { // A connection may be a candidate for several searches.
		slices.Sort(p.candidates)
		p.candidates = slices.Compact(p.candidates)
	}
}

// visitNext visits the next few connections and reports whether there were any.
func (p *loopScan) visitNext(l *loop) bool {
	if p.isNarrow {
		batch := p.candidates[:min(len(p.candidates), scanStep)]
		p.candidates = p.candidates[len(batch):]
		for _, index := range batch {
			p.consider(l, index)
		}
		return len(batch) > 0
	}
	last := min(p.next+scanStep-1, l.conns.Top())
	if p.next > last {
		return false
	}
	for ; p.next <= last; p.next++ {
		p.consider(l, p.next)
	}
	return true
}

// consider checks the connection with the given index, if there is one, against each search.
func (p *loopScan) consider(l *loop, index uint32) {
	c := l.connAt(index)
	if c == nil || c.isClosing() {
		return
	}
	for i := range p.results {
		p.results[i].consider(l, c, p.loop)
	}
}

// consider adds c to the best matches if it qualifies.
func (r *scanResult) consider(l *loop, c *conn, loopIndex int) {
	place := Place{r.rank(l, c), numberOf(loopIndex, c.id)}
	if r.Number != 0 && r.Number != place.Number {
		return
	}
	if place.Compare(r.After) <= 0 || place.Compare(r.last) >= 0 || !l.inspector.matches(l, c, r.Search) {
		return
	}
	r.best = append(r.best, place)
	if len(r.best) == 2*r.Limit {
		r.trim()
		r.last = r.best[r.Limit-1]
	}
}

// trim sorts the matches and keeps only the best ones, up to Search.Limit.
func (r *scanResult) trim() {
	slices.SortFunc(r.best, Place.Compare)
	r.best = r.best[:min(len(r.best), r.Limit)]
}

func (r *scanResult) rank(l *loop, c *conn) int64 {
	if r.Newest {
		return l.start.Unix() + int64(c.connectedAt)
	}
	return int64(c.out.memory())
}

// matches reports whether c matches s. The most expensive condition is checked last.
func (ins *inspector) matches(l *loop, c *conn, s *Search) bool {
	return (!s.Slow || c.out != nil) &&
		(s.User == "" || l.users.Of(c) == s.User) &&
		(s.Protocol == "" || ins.protocolName(l, c) == s.Protocol) &&
		(s.Key == "" || l.subs.ByName(c, subscriptionName{name: s.Key}) != nil) &&
		(s.Name == "" || Session{l, c}.Identity().NameContains(s.Name)) &&
		(!s.Network.IsValid() && s.Port == 0 || s.matchesAddress(l.peers.AddrPort(l, c)))
}

func (s *Search) matchesAddress(a netip.AddrPort) bool {
	return (!s.Network.IsValid() || s.Network.Contains(a.Addr())) && (s.Port == 0 || s.Port == a.Port())
}

// protocolName returns the name of c's protocol, or "" if it is not known.
func (ins *inspector) protocolName(l *loop, c *conn) string {
	if c.protocol == 0 || l.g.protocolName == nil {
		return ""
	}
	return l.g.protocolName(l.protocolOf(c), c.flags&isWebSocket != 0)
}

// describe builds the Connection values for the next few matches, and reports whether any matches
// were left.
func (p *loopScan) describe(l *loop) bool {
	for i := range p.results {
		r := &p.results[i]
		if r.described == nil {
			r.trim()
			r.described = make([]Connection, 0, len(r.best))
		}
		if len(r.best) == 0 {
			continue
		}
		batch := r.best[:min(len(r.best), scanStep)]
		r.best = r.best[len(batch):]
		for _, place := range batch {
			_, id := parseNumber(place.Number)
			c := l.find(id)
			if c == nil {
				continue
			}
			found := p.connection(l, c, place)
			if r.Number != 0 {
				found.Keys = l.inspector.firstKeys(l, c, found.Subscriptions)
			}
			if r.Key != "" && c.reportFlags&isWatching == 0 {
				found.Record = l.inspector.currentRecord(l, c, r.Key)
			}
			r.described = append(r.described, found)
		}
		return true
	}
	return false
}

// firstKeys returns up to limit keys and patterns that c subscribes to, never nil.
func (ins *inspector) firstKeys(l *loop, c *conn, limit int) []string {
	keys := []string{}
	for s := range c.subscriptions() {
		keys = append(keys, l.subs.NameOf(s.ref).name)
		if len(keys) == limit {
			break
		}
	}
	return keys
}

func (p *loopScan) connection(l *loop, c *conn, at Place) Connection {
	found := Connection{
		Place: at, User: l.users.Of(c), Address: l.peers.AddrText(l, c), Protocol: l.inspector.protocolName(l, c), TLS: p.listeners[c.listener].tls != nil,
		Connected: l.start.Add(time.Duration(c.connectedAt) * tick), Subscriptions: c.numSubscriptions(),
		Bytes: c.out.memory(), Messages: c.out.pendingMessages(), Keys: l.inspector.firstKeys(l, c, maxKeysFound), UserName: Session{l, c}.Identity().Name(),
		MaxBytes: l.g.limits.Load().MaxPendingBytes,
	}
	if c.reportFlags&gotMessages == 0 {
		return found // The subscriptions only know where they have begun.
	}
	if c.out != nil && len(c.out.chunks) > 0 {
		found.Sent = c.out.chunks[0].after
	} else {
		for s := range c.subscriptions() {
			found.Sent = max(found.Sent, s.seen)
		}
	}
	if found.Sent <= lowestID {
		found.Sent = 0
	}
	return found
}
