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
	scanTime = 2 * time.Second // a scan that takes longer is abandoned
	// scanSlice is how long a scan occupies a loop at a time. The clock is read only after every
	// few connections, so a portion takes a little longer, but less than 1 ms.
	scanSlice   = 400 * time.Microsecond
	scanStep    = 32 // connections between two readings of the clock
	maxSearches = 64 // different searches per scan; further callers get ErrBusy

	maxKeysFound = 3 // maximum length of Connection.Keys
)

// scans runs one scan at a time. The caller that starts a scan runs it for all searches that have
// been submitted by then.
type scans struct {
	turn chan struct{} // holds a value while a scan runs

	mu   sync.Mutex
	next *scan // the scan that has not started yet; guarded by mu
}

// scan is one pass over all connections.
type scan struct {
	searches []Search // guarded by scans.mu until it has begun, never changed after that
	givenUp  atomic.Bool
	ended    chan struct{} // closed when the fields below are set

	found [][]Connection // the results of each search
	err   error
}

// join adds a search to the next scan. It returns that scan and the index of the search in
// sc.searches. It returns nil if the scan already has maxSearches searches.
func (s *scans) join(search Search) (sc *scan, nth int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &scan{ended: make(chan struct{})}
	}
	sc = s.next
	if nth = slices.Index(sc.searches, search); nth >= 0 {
		return sc, nth
	}
	if len(sc.searches) == maxSearches {
		return nil, 0
	}
	sc.searches = append(sc.searches, search)
	return sc, len(sc.searches) - 1
}

// begin marks sc as started, so that no more searches join it. It returns false if sc has already
// been started.
func (s *scans) begin(sc *scan) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != sc {
		return false
	}
	s.next = nil
	return true
}

// scan looks through the connections of all loops.
func (g *Gateway) scan(sc *scan) {
	defer close(sc.ended)
	// The caller's context is not used, because other callers wait for the scan too.
	ctx, cancel := context.WithTimeout(context.Background(), scanTime)
	defer cancel()
	parts := make(chan *scanPart, len(g.loops))
	for i, l := range g.loops {
		p := newScanPart(sc, i, g.all())
		l.do(func(l *loop) {
			l.startTask(func(int) bool { return p.work(l, parts) })
		})
	}
	found := make([][][]Connection, len(sc.searches)) // by search, then by loop
	for range g.loops {
		select {
		case p := <-parts:
			for i := range p.results {
				found[i] = append(found[i], p.results[i].described)
			}
		case <-ctx.Done():
			sc.givenUp.Store(true)
			sc.found, sc.err = make([][]Connection, len(sc.searches)), ErrBusy
			return
		}
	}
	for i, s := range sc.searches {
		sc.found = append(sc.found, merge(found[i], s.Limit))
	}
}

// scanPart is the part of a scan that runs in one loop. The loop owns it until it is done.
type scanPart struct {
	scan      *scan
	loop      int // number of the loop
	listeners []*Listener
	next      uint32 // the next connection to look at
	heavy     []uint32
	// isHeavy is set if all searches ask for slow connections. The scan then visits only the
	// connections that use memory, which the field heavy lists.
	isHeavy bool
	begun   bool
	results []scanResult
}

// scanResult holds the best matches of one search in one loop.
type scanResult struct {
	*Search
	best      []Place // unsorted; at most twice Limit
	last      Place   // connections after this place cannot be among the results
	described []Connection
}

func newScanPart(sc *scan, nth int, listeners []*Listener) *scanPart {
	p := &scanPart{scan: sc, loop: nth, listeners: listeners, next: 1}
	for i := range sc.searches {
		p.results = append(p.results, scanResult{Search: &sc.searches[i], last: Place{Rank: -1}})
	}
	return p
}

// work continues the scan for the duration scanSlice and reports whether there is more to do. When
// p is finished, work sends p on the channel "done".
func (p *scanPart) work(l *loop, done chan<- *scanPart) (more bool) {
	if p.scan.givenUp.Load() {
		return false
	}
	if !p.begun {
		p.begin(l)
	}
	for began := time.Now(); time.Since(began) < scanSlice; {
		if !p.look(l) && !p.describe(l) {
			done <- p
			return false
		}
	}
	return true
}

// begin chooses the connections to look at.
func (p *scanPart) begin(l *loop) {
	p.begun = true
	if p.isHeavy = !slices.ContainsFunc(p.scan.searches, func(s Search) bool { return !s.Slow }); p.isHeavy {
		p.heavy = l.memory.Ledger.IDs()
	}
}

// look visits the next few connections and reports whether there were any.
func (p *scanPart) look(l *loop) bool {
	if p.isHeavy {
		few := p.heavy[:min(len(p.heavy), scanStep)]
		p.heavy = p.heavy[len(few):]
		for _, index := range few {
			p.consider(l, index)
		}
		return len(few) > 0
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

// consider offers the connection at index, if there is one, to each search.
func (p *scanPart) consider(l *loop, index uint32) {
	c := l.connAt(index)
	if c == nil || c.closing() {
		return
	}
	for i := range p.results {
		p.results[i].consider(l, c, p.loop)
	}
}

// consider adds c to the best matches if it qualifies.
func (r *scanResult) consider(l *loop, c *conn, nth int) {
	place := Place{r.rank(l, c), numberOf(nth, c.id)}
	if place.Compare(r.After) <= 0 || place.Compare(r.last) >= 0 || !l.inspector.matches(l, c, r.Search) {
		return
	}
	if r.best = append(r.best, place); len(r.best) == 2*r.Limit {
		r.trim()
		r.last = r.best[r.Limit-1]
	}
}

// trim sorts the matches and keeps the best Limit of them.
func (r *scanResult) trim() {
	slices.SortFunc(r.best, Place.Compare)
	r.best = r.best[:min(len(r.best), r.Limit)]
}

func (r *scanResult) rank(l *loop, c *conn) int64 {
	if r.Newest {
		return l.start.Unix() + int64(c.since)
	}
	return int64(c.out.size())
}

// matches reports whether c matches s. The most expensive condition is checked last.
func (ins *inspector) matches(l *loop, c *conn, s *Search) bool {
	return (!s.Slow || c.out != nil) &&
		(s.Speaks == "" || ins.protocolName(l, c) == s.Speaks) &&
		(s.Key == "" || l.subs.ByName(c, subscriptionName{name: s.Key}) != nil) &&
		(!s.Network.IsValid() && s.Port == 0 || s.comesFrom(l.peers.AddrPort(l, c)))
}

func (s *Search) comesFrom(a netip.AddrPort) bool {
	return (!s.Network.IsValid() || s.Network.Contains(a.Addr())) && (s.Port == 0 || s.Port == a.Port())
}

// protocolName returns the name of c's protocol, or "" if it is not known.
func (ins *inspector) protocolName(l *loop, c *conn) string {
	if c.protocol == 0 || l.g.naming == nil {
		return ""
	}
	return l.g.naming(l.protocolOf(c), c.flags&isWebSocket != 0)
}

// describe builds the Connection values for the next few matches, and reports whether any matches
// were left.
func (p *scanPart) describe(l *loop) bool {
	for i := range p.results {
		r := &p.results[i]
		if r.described == nil {
			r.trim()
			r.described = make([]Connection, 0, len(r.best))
		}
		if len(r.best) == 0 {
			continue
		}
		few := r.best[:min(len(r.best), scanStep)]
		r.best = r.best[len(few):]
		for _, place := range few {
			_, id := parseNumber(place.Number)
			c := l.find(id)
			if c == nil {
				continue
			}
			found := p.connection(l, c, place)
			if r.Key != "" && c.remembered&isWatching == 0 {
				found.Record = l.inspector.currentRecord(l, c, r.Key)
			}
			r.described = append(r.described, found)
		}
		return true
	}
	return false
}

// firstKeys returns the first keys and patterns that c subscribes to, never nil.
func (ins *inspector) firstKeys(l *loop, c *conn) []string {
	keys := []string{}
	for s := range c.subscriptions() {
		if keys = append(keys, l.subs.NameOf(s.ref).name); len(keys) == maxKeysFound {
			break
		}
	}
	return keys
}

func (p *scanPart) connection(l *loop, c *conn, at Place) Connection {
	_, messages := c.out.waits()
	found := Connection{
		Place: at, Address: l.peers.AddrText(l, c), Speaks: l.inspector.protocolName(l, c), TLS: p.listeners[c.from].tls != nil,
		Connected: l.start.Add(time.Duration(c.since) * tick), Subscriptions: c.count(),
		Bytes: c.out.size(), Messages: messages, Keys: l.inspector.firstKeys(l, c),
	}
	if c.out != nil && len(c.out.chunks) > 0 {
		found.Sent = c.out.chunks[0].after
	} else {
		for s := range c.subscriptions() {
			found.Sent = max(found.Sent, s.seen)
		}
	}
	if found.Sent <= beforeAll {
		found.Sent = 0
	}
	return found
}
