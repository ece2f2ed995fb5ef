package occupancy_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/occupancy"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

const grace = 5 * time.Second

var errFault = errors.New("injected fault")

// cluster simulates nodes that share a store and a log. Its first member is the leader.
type cluster struct {
	t *testing.T
	store.Items
	traffic atomic.Int64 // the bytes of all requests and answers between nodes

	mu      sync.Mutex
	members []string
	running map[string]*node
	log     []events.Event
	// fails is asked before and after each write. If it returns true, the write returns an error.
	fails    func() bool
	refused  string // the user who may cause no events
	idemKeys map[string]bool
	largest  int // the size of the largest request between nodes
}

type node struct {
	*occupancy.Tracker
	peers.Single // for the methods that a Tracker does not need
	c            *cluster
	name         string
	handlers     map[string]peers.Handler
	stats        occupancy.Stats
	stop         func()

	// c.mu guards the following fields.
	frozenUntil  time.Time // Leads waits until then
	delays       bool      // calls fail, and are kept in "late"
	late         []func()
	view         []string      // if it is not nil, it replaces the members for this node
	latency      time.Duration // the time that its answers take to arrive
	unknownTopic string        // a topic that it refuses, as an older version does
}

func newCluster(t *testing.T, names ...string) (*cluster, []*node) {
	s := memory.New(memory.Config{})
	t.Cleanup(func() { s.Close() })
	c := &cluster{t: t, Items: s, members: names, running: map[string]*node{}, idemKeys: map[string]bool{}}
	var nodes []*node
	for _, name := range names {
		nodes = append(nodes, c.start(name))
	}
	time.Sleep(3 * grace) // Let the holds of the start end.
	return c, nodes
}

func (c *cluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *cluster) start(name string) *node {
	n := &node{c: c, name: name, handlers: map[string]peers.Handler{}}
	n.Tracker = occupancy.New(occupancy.Config{
		Nodes: n, Events: c, Items: c, Grace: func() time.Duration { return grace }, Timeout: time.Second, Stats: &n.stats, Log: slog.New(slog.DiscardHandler),
		Admit: c.admit,
	})
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { n.Run(ctx) })
	c.t.Cleanup(wg.Wait)
	c.locked(func() { c.running[name] = n })
	n.stop = func() {
		c.locked(func() { delete(c.running, name) })
		cancel()
		wg.Wait()
	}
	return n
}

func (c *cluster) setMembers(names ...string) { c.locked(func() { c.members = names }) }

func (c *cluster) setFaults(fails func() bool) { c.locked(func() { c.fails = fails }) }

func (c *cluster) admit(by occupancy.Client, _ string, _ int) (err error) {
	c.locked(func() {
		if by.User == c.refused {
			err = errFault
		}
	})
	return err
}

func (c *cluster) write(apply func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fails != nil && c.fails() {
		return errFault
	}
	if err := apply(); err != nil || c.fails == nil || !c.fails() {
		return err
	}
	return errFault
}

func (c *cluster) PutItems(ctx context.Context, items []store.Item) error {
	return c.write(func() error { return c.Items.PutItems(ctx, items) })
}

func (c *cluster) Append(_ context.Context, all ...events.Event) error {
	return c.write(func() error {
		for _, e := range all {
			idemKey := cmp.Or(e.IdemKey, e.ID)
			// The log ignores known idempotency keys, and the backend ignores known IDs.
			if !c.idemKeys[idemKey] && !slices.ContainsFunc(c.log, func(known events.Event) bool { return known.ID == e.ID }) {
				c.log = append(c.log, e)
			}
			c.idemKeys[idemKey] = true
		}
		return nil
	})
}

// history returns the events of a user, a key or a reason for losses, as in "online offline".
func (c *cluster) history(user string) string {
	var types []string
	c.locked(func() {
		for _, e := range c.log {
			if fields, ok := e.Fields.(map[string]string); ok && fields["user"]+fields["key"] == user {
				types = append(types, e.Type[strings.Index(e.Type, ".")+1:])
			} else if loss, ok := e.Fields.(events.Loss); ok && loss.Reason == user {
				types = append(types, "lost")
			}
		}
	})
	return strings.Join(types, " ")
}

// expectAfter lets the given time pass, and then checks the history of each user.
func (c *cluster) expectAfter(d time.Duration, want string, users ...string) {
	c.t.Helper()
	time.Sleep(d)
	for _, user := range users {
		if got := c.history(user); got != want {
			c.t.Fatalf("the events of %q are %q, want %q", user, got, want)
		}
	}
}

func (n *node) Self() string         { return n.name }
func (n *node) Leader(string) string { return n.Members()[0] }

func (n *node) Leads(string) bool {
	var until time.Time
	n.c.locked(func() { until = n.frozenUntil })
	time.Sleep(time.Until(until))
	return n.Members()[0] == n.name
}

func (n *node) Members() (names []string) {
	n.c.locked(func() {
		names = n.view
		if names == nil {
			names = n.c.members
		}
	})
	return names
}

func (n *node) Handle(topic string, answer peers.Handler) {
	n.handlers[topic] = answer
}

func (n *node) Call(ctx context.Context, name, topic, request string) ([]string, error) {
	var other *node
	n.c.locked(func() {
		n.c.largest = max(n.c.largest, len(request))
		other = n.c.running[name]
		if other != nil && n.delays {
			handler := other.handlers[topic]
			n.late, other = append(n.late, func() { _, _ = handler(n.c.t.Context(), request) }), nil
		}
	})
	if other == nil {
		return nil, errFault
	}

	var latency time.Duration
	var isUnknown bool
	n.c.locked(func() { latency, isUnknown = other.latency, topic == other.unknownTopic })
	if isUnknown {
		return nil, errFault
	}

	texts, err := other.handlers[topic](ctx, request)
	n.c.traffic.Add(int64(len(request) + len(strings.Join(texts, ""))))
	time.Sleep(latency)
	return texts, err
}
