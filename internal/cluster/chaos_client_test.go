package cluster_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// flakyStore is a shared store that can be made unavailable. Appends then fail or have an unknown
// outcome.
type flakyStore struct {
	*memory.Store
	unavailable atomic.Bool
}

var errStoreDown = fmt.Errorf("%w: injected outage", store.ErrUnavailable)

func (f *flakyStore) Append(ctx context.Context, entries []store.Entry) []error {
	if !f.unavailable.Load() {
		return f.Store.Append(ctx, entries)
	}
	results, reason := make([]error, len(entries)), errStoreDown
	switch rand.IntN(3) {
	case 0:
		for i, err := range f.Store.Append(ctx, entries) {
			results[i] = err
		}
		fallthrough
	case 1:
		reason = fmt.Errorf("%w: no answer", store.ErrUnknown)
	}
	for i := range results {
		results[i] = reason
	}
	return results
}

func (f *flakyStore) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	if f.unavailable.Load() {
		return nil, errStoreDown
	}
	return f.Store.Range(ctx, key, from, to, reverse, limit, maxBytes)
}

func (f *flakyStore) Info(ctx context.Context, key string) (store.Info, error) {
	if f.unavailable.Load() {
		return store.Info{}, errStoreDown
	}
	return f.Store.Info(ctx, key)
}

func (f *flakyStore) IDLimit(ctx context.Context) (int64, error) {
	if f.unavailable.Load() {
		return 0, errStoreDown
	}
	return f.Store.IDLimit(ctx)
}

func (f *flakyStore) SetLimitIn(ctx context.Context, epoch int64, node string, limit int64) (store.Epoch, error) {
	if f.unavailable.Load() {
		return store.Epoch{}, errStoreDown
	}
	return f.Store.SetLimitIn(ctx, epoch, node, limit)
}

// clientSink is the sink for a node's simulated clients.
type clientSink struct {
	id channel.SinkID

	mu       sync.Mutex
	sessions map[string][]*chaosSession
}

func (s *clientSink) Post(c *channel.Channel, _ uint32, m *message.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.sessions[c.Key()] {
		d.post(m)
	}
}

func (s *clientSink) Kick(c *channel.Channel, _ uint32, _ []uint64, closed chan<- int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.sessions[c.Key()] {
		d.close()
	}
	closed <- len(s.sessions[c.Key()])
}

func (s *clientSink) DisconnectForGap(c *channel.Channel, ref uint32) {
	s.Kick(c, ref, nil, make(chan int, 1))
}

func (s *clientSink) Flush()       {}
func (s *clientSink) AwaitRoom()   {}
func (s *clientSink) IsFull() bool { return false }

// chaosSession is one connection of a simulated client.
type chaosSession struct {
	client  *chaosClient
	node    *chaosNode
	closed  chan struct{}
	channel *channel.Channel

	mu         sync.Mutex
	ended      bool
	live       bool
	lastID     int64
	lastPosted int64
	buffered   []*message.Message
}

func (d *chaosSession) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.ended {
		d.ended = true
		close(d.closed)
	}
}

func (d *chaosSession) post(m *message.Message) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended {
		return
	}
	if m.ID <= d.lastPosted {
		d.client.fail("node %s posted %d after %d", d.node.name, m.ID, d.lastPosted)
	}
	d.lastPosted = m.ID
	if d.live {
		d.deliver(m, "live")
	} else {
		d.buffered = append(d.buffered, m)
	}
}

// deliver passes m to the client. The caller must hold d.mu.
func (d *chaosSession) deliver(m *message.Message, source string) {
	if m.ID <= d.lastID {
		return
	}
	if d.client.resumes && m.Prev > d.lastID {
		d.client.fail("%s at %s: %d has prev %d, seen %d", source, d.node.name, m.ID, m.Prev, d.lastID)
	}
	d.lastID = m.ID
	d.client.receive(m.ID)
}

// chaosClient is a simulated client. It repeatedly subscribes to a key on a random node, and either
// resumes or starts afresh.
type chaosClient struct {
	chaos   *chaos
	key     string
	resumes bool
	name    string

	mu sync.Mutex
	// the last received message ID; before the first, the ID at which the subscription started
	lastID   int64
	received map[int64]bool // received IDs; reset for each session if the client does not resume
}

func (d *chaosClient) fail(format string, args ...any) {
	d.chaos.fail("client %s of %s (resumes: %v): %s", d.name, d.key, d.resumes, fmt.Sprintf(format, args...))
}

func (d *chaosClient) receive(id int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if id <= d.lastID {
		d.fail("received %d after %d", id, d.lastID)
	}
	d.lastID = id
	d.received[id] = true
}

// run reconnects the client repeatedly until the channel "stop" is closed. The last session then
// continues until the channel "end" is closed.
func (d *chaosClient) run(stop, end <-chan struct{}) {
	for {
		s, startOrder, ok := d.connect()
		select {
		case <-end:
			if ok {
				d.disconnect(s, startOrder, true)
			}
			return
		default:
		}
		if !ok {
			time.Sleep(time.Millisecond)
			continue
		}
		for again := false; !again; {
			select {
			case <-s.closed:
				again = true
				d.disconnect(s, startOrder, false)
			case <-s.node.dead:
				again = true
				d.disconnect(s, startOrder, false)
			case <-time.After(time.Duration(rand.IntN(300)) * time.Millisecond):
				select {
				case <-stop:
					select {
					case <-s.closed:
					// a node may still be killed after the test has stopped injecting failures
					case <-s.node.dead:
					case <-end:
						d.disconnect(s, startOrder, true)
						return
					}
				default:
				}
				if again = rand.IntN(3) == 0; again {
					d.disconnect(s, startOrder, false)
				}
			}
		}
	}
}

func (d *chaosClient) connect() (*chaosSession, int64, bool) {
	n := d.chaos.randomNode()
	if !n.Receiving(d.key) {
		ctx, cancel := context.WithTimeout(d.chaos.t.Context(), 300*time.Millisecond)
		defer cancel()
		_ = n.StartReceiving(ctx, d.key) // subscribe even if StartReceiving times out
	}
	if rand.IntN(3) == 0 { // give the ring time to change before Subscribe
		time.Sleep(time.Duration(rand.IntN(60)) * time.Millisecond)
	}
	s := &chaosSession{client: d, node: n, closed: make(chan struct{})}
	n.clients.mu.Lock()
	n.clients.sessions[d.key] = append(n.clients.sessions[d.key], s)
	n.clients.mu.Unlock()
	c, _, startID, err := n.Subscribe(n.clients.id, d.key, 1)
	if err != nil {
		d.fail("subscribe: %v", err)
		return nil, 0, false
	}
	s.channel = c
	startOrder := d.chaos.order.Add(1)
	if !d.resumes {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.lastID = startID
		d.mu.Lock()
		d.lastID, d.received = startID, map[int64]bool{}
		d.mu.Unlock()
		for _, m := range s.buffered {
			s.deliver(m, "buffered")
		}
		s.live = true
		return s, startOrder, true
	}
	d.mu.Lock()
	s.lastID = d.lastID
	d.mu.Unlock()
	if !s.resume() {
		d.disconnect(s, startOrder, false)
		return nil, 0, false
	}
	return s, startOrder, true
}

// resume delivers the missed messages to the client, and reports whether it succeeded.
func (d *chaosSession) resume() bool {
	position, first := d.lastID, true
	for {
		page, err := d.node.Resume(d.client.chaos.t.Context(), d.client.key, position, first)
		if err != nil {
			return false
		}
		if page.Gap {
			d.client.fail("resume after %d at %s reports a gap from %d", position, d.node.name, page.From)
		}
		first = false
		d.mu.Lock()
		for i := range page.Messages {
			m := &page.Messages[i]
			for len(d.buffered) > 0 && d.buffered[0].ID < m.ID {
				d.deliver(d.buffered[0], "buffered")
				d.buffered = d.buffered[1:]
			}
			d.deliver(m, "read")
			position = m.ID
		}
		if page.Last {
			for _, m := range d.buffered {
				d.deliver(m, "buffered")
			}
			d.live = true
			d.mu.Unlock()
			return true
		}
		d.mu.Unlock()
	}
}

// disconnect ends a session. If the argument "last" is true, the session lasted until the end of
// the test, and the received messages are checked.
func (d *chaosClient) disconnect(s *chaosSession, startOrder int64, last bool) {
	n := s.node
	s.close()
	n.clients.mu.Lock()
	n.clients.sessions[d.key] = slices.DeleteFunc(n.clients.sessions[d.key], func(other *chaosSession) bool { return other == s })
	n.clients.mu.Unlock()
	n.Unsubscribe(n.clients.id, s.channel)
	if last {
		d.check(startOrder)
	}
}

// check fails the test for each acknowledged message that the client should have received but did
// not. The argument is the value of chaos.order when the client's last session began.
func (d *chaosClient) check(startOrder int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range d.chaos.ackedPushes() {
		if a.key == d.key && !d.received[a.id] && (d.resumes || a.startOrder > startOrder) {
			d.fail("did not receive %d", a.id)
		}
	}
}
