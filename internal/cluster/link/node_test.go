package link_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

const secret = "a secret of the cluster"

// testTimeout is how long a test waits for an expected event.
const testTimeout = time.Minute

// fakeKeys implements link.Keys with a hub, and records the calls.
type fakeKeys struct {
	*channel.Hub

	mu           sync.Mutex
	remoteCounts map[string]int
	readStored   []string
	revoked      []revocation
	fed          []string               // the commands passed to FeedClient
	beforeFollow func(key string) error // if not nil, called at the start of SubscribeNode
	afterFollow  func()                 // if not nil, called at the end of SubscribeNode
	mute         bool                   // if true, pushes are never answered
	ownSink      channel.SinkID         // sink of local subscribers, which discards messages
	linkSink     channel.SinkID         // sink of the links
}

func (k *fakeKeys) Attach(s channel.Sink) channel.SinkID {
	k.linkSink = k.Hub.Attach(s)
	return k.linkSink
}

func (k *fakeKeys) Start(from channel.SinkID, pushes []message.Push, done func([]message.Result)) ([]message.Result, channel.SinkSet) {
	k.mu.Lock()
	mute := k.mute
	k.mu.Unlock()
	if mute {
		return nil, 0
	}
	return k.Hub.Start(from, pushes, done)
}

// setMute sets whether pushes are left unanswered.
func (k *fakeKeys) setMute(mute bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mute = mute
}

func (k *fakeKeys) SubscribeNode(_ context.Context, sink channel.SinkID, key string, _ int64, spare uint32) (*channel.Channel, uint32, int64, error) {
	k.mu.Lock()
	before, after := k.beforeFollow, k.afterFollow
	k.mu.Unlock()
	if after != nil {
		defer after()
	}
	if before != nil {
		if err := before(key); err != nil {
			return nil, 0, 0, err
		}
	}
	return k.Subscribe(sink, key, spare)
}

func (k *fakeKeys) UnsubscribeNode(sink channel.SinkID, c *channel.Channel) { k.Unsubscribe(sink, c) }

func (k *fakeKeys) SetRemoteSubscribers(_ channel.SinkID, c *channel.Channel, n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.remoteCounts[c.Key()] = n
}

func (k *fakeKeys) remoteCount(key string) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.remoteCounts[key]
}

func (k *fakeKeys) Kick(_ context.Context, key string, tags ...uint64) (int, error) {
	if key == "fails" {
		return 0, fmt.Errorf("%w: kick", message.ErrUnknown)
	}
	return 100 + len(tags), nil
}

func (k *fakeKeys) ReadStored(keys []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.readStored = append(k.readStored, keys...)
}

// revocation holds the arguments of a call of Revoked.
type revocation struct {
	key  string
	tags []uint64
}

func (k *fakeKeys) Revoked(key string, tags []uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.revoked = append(k.revoked, revocation{key, tags})
}

func (k *fakeKeys) LocalSubscribers(key string) int { return k.Subscribers(key) }

func (k *fakeKeys) LocalSubscribed(pattern string, limit int) []string {
	return k.Subscribed(pattern, limit)
}

func (k *fakeKeys) CheckReachable(_ context.Context, h link.Hello) error {
	return fmt.Errorf("no way to %s", h.Name)
}

func (k *fakeKeys) FeedClient(ctx context.Context, session, commands []byte) bool {
	if string(session) == "hangs" {
		<-ctx.Done()
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fed = append(k.fed, string(commands))
	return string(session) == "known"
}

func (k *fakeKeys) Stats() link.NodeStats { return link.NodeStats{Connections: 3, Keys: 2} }

// handler implements link.Handler and records the calls.
type handler struct {
	mu        sync.Mutex
	changed   sync.Cond
	events    []string                      // all events except messages
	messages  map[string][]*message.Message // messages by key
	count     int                           // number of calls of Message
	byPattern map[string]int                // number of messages by pattern
	unflushed int                           // messages since the last flush
	onEvent   func(event string)            // if not nil, called for each event
	countOnly bool                          // count messages and confirmations, but record none

	answered int // number of calls of Followed
	flushes  int
}

func newHandler() *handler {
	h := &handler{messages: map[string][]*message.Message{}, byPattern: map[string]int{}}
	h.changed.L = &h.mu
	return h
}

func (h *handler) record(format string, args ...any) {
	event := fmt.Sprintf(format, args...)
	h.mu.Lock()
	if h.unflushed > 0 {
		h.events = append(h.events, "not flushed before: "+event)
	}
	h.events = append(h.events, event)
	on := h.onEvent
	h.changed.Broadcast()
	h.mu.Unlock()
	if on != nil {
		on(event)
	}
}

func (h *handler) Up(l *link.Link, hello link.Hello) { h.record("up %s %s", l.Name(), hello.Name) }
func (h *handler) Down(name string, err error)       { h.record("down %s", name) }
func (h *handler) Missed(name string, n int)         { h.record("missed %s %d", name, n) }
func (h *handler) HelloChanged(name string, hello link.Hello) {
	h.record("greeted %s %v", name, hello.Joined)
}
func (h *handler) Left(name string) { h.record("left %s", name) }
func (h *handler) Followed(name, key string, lastEmitted int64) {
	h.mu.Lock()
	h.answered++
	h.changed.Broadcast()
	forget := h.countOnly
	h.mu.Unlock()
	if !forget {
		h.record("followed %s", key)
	}
}
func (h *handler) Refused(name, key string, err error) { h.record("refused %s: %v", key, err) }
func (h *handler) Dropped(name, key string)            { h.record("dropped %s", key) }

func (h *handler) FollowedPattern(name, pattern string, err error) {
	h.record("pfollowed %s %v", pattern, err)
}
func (h *handler) DroppedPattern(name, pattern string) { h.record("pdropped %s", pattern) }

func (h *handler) Message(name string, m *message.Message) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.countOnly {
		h.messages[m.Key] = append(h.messages[m.Key], m)
	}
	h.count++
	h.unflushed++
	h.changed.Broadcast()
}

func (h *handler) PatternMessage(name, pattern string, m *message.Message) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byPattern[pattern]++
	h.unflushed++
	h.changed.Broadcast()
}

func (h *handler) Flush() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unflushed = 0
	h.flushes++
	h.changed.Broadcast()
}

// wait waits until the given condition is true. The condition is called with h.mu held.
func (h *handler) wait(t testing.TB, what string, ok func() bool) {
	t.Helper()
	timer := time.AfterFunc(testTimeout, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		what = "" // an empty description tells the loop below that the time is up
		h.changed.Broadcast()
	})
	defer timer.Stop()
	wanted := what
	h.mu.Lock()
	defer h.mu.Unlock()
	for !ok() {
		if what == "" {
			t.Fatalf("timed out waiting for %s; events: %q, %d messages", wanted, h.events, h.count)
		}
		h.changed.Wait()
	}
}

// waitEvent waits for an event, and then discards it and all earlier events.
func (h *handler) waitEvent(t testing.TB, want string) {
	t.Helper()
	h.wait(t, want, func() bool {
		i := slices.Index(h.events, want)
		if i >= 0 {
			h.events = slices.Delete(h.events, 0, i+1)
		}
		return i >= 0
	})
}

// ids returns the IDs of the received messages of key.
func (h *handler) ids(key string) (ids []int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.messages[key] {
		ids = append(ids, m.ID)
	}
	return ids
}

// node is a node in a test.
type node struct {
	keys    *fakeKeys
	links   *link.Links
	handler *handler
	addr    string
}

// start runs a node that listens on TCP until the test ends. The given function, if not nil,
// modifies the node's configuration.
func start(t testing.TB, name string, change func(*link.Config)) *node {
	t.Helper()
	n := startWithoutListener(t, name, change)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.addr = listener.Addr().String()
	var wg sync.WaitGroup
	wg.Go(func() { n.accept(listener) })
	t.Cleanup(func() {
		listener.Close()
		wg.Wait()
	})
	return n
}

// startWithoutListener is like start, but the node gets connections only through Links.Accept.
func startWithoutListener(t testing.TB, name string, change func(*link.Config)) *node {
	t.Helper()
	hub, err := channel.Open(t.Context(), channel.Config{Store: memory.New(memory.Config{}), Instant: true, Node: name, StoreTimeout: testTimeout})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{keys: &fakeKeys{Hub: hub, remoteCounts: map[string]int{}, ownSink: hub.Attach(idleSink{})}, handler: newHandler()}
	cfg := link.Config{
		Keys: n.keys, Handler: n.handler, Secret: []byte(secret), StoreTimeout: testTimeout,
		Self: func() link.Hello { return link.Hello{Name: name, Instance: name + "-1", Weight: 1} },
	}
	if change != nil {
		change(&cfg)
	}
	n.links = link.New(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { hub.Run(ctx) })
	wg.Go(func() { n.links.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
	return n
}

func (n *node) accept(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		n.links.Accept(conn, nil)
	}
}

// startPair starts two nodes, and returns the first one's link to the second, which is up.
func startPair(t testing.TB, change func(*link.Config)) (one, two *node, to *link.Link) {
	t.Helper()
	one, two = start(t, "n1", change), start(t, "n2", change)
	one.links.SetPeers([]link.Peer{{Name: "n1", Addrs: []string{one.addr}}, {Name: "n2", Addrs: []string{two.addr}}})
	one.handler.waitEvent(t, "up n2 n2")
	return one, two, one.links.To("n2")
}

// publish publishes pushes over a link and returns the results.
func publish(t testing.TB, l *link.Link, pushes ...message.Push) []message.Result {
	t.Helper()
	done := make(chan []message.Result, 1)
	l.Publish(pushes, func(r []message.Result) { done <- r })
	select {
	case results := <-done:
		return results
	case <-time.After(testTimeout):
		t.Fatalf("Publish to %s was never answered", l.Name())
		return nil
	}
}

// push publishes directly on the node, without a link.
func (n *node) push(t testing.TB, pushes ...message.Push) []message.Result {
	t.Helper()
	results := n.keys.Publish(t.Context(), pushes)
	for _, r := range results {
		if r.Err != nil {
			t.Fatalf("Publish = %v", r.Err)
		}
	}
	return results
}
