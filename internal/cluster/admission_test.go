package cluster_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/link"
	"gopush/internal/store/memory"
	"gopush/internal/testenv"
)

// said collects the log of a node.
type said struct {
	mu sync.Mutex
	b  strings.Builder
}

func (s *said) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *said) has(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.b.String(), text)
}

// saying returns an option that makes a node log to s and adds the common settings to its Hello.
// more, if not nil, modifies the Hello further.
func saying(s *said, more func(*link.Hello)) func(*cluster.Config) {
	return func(cfg *cluster.Config) {
		cfg.Log = slog.New(slog.NewTextHandler(s, nil))
		self := cfg.Self
		cfg.Self = func() link.Hello {
			h := self()
			h.Auth, h.Prefix, h.Store = "none", "gopush:", "S1"
			if more != nil {
				more(&h)
			}
			return h
		}
	}
}

// joinLater starts a node and calls Join in the background, because the node may be refused. The
// call is cancelled when the test ends.
func (b *board) joinLater(t *testing.T, name string, set func(*cluster.Config)) *node {
	t.Helper()
	n := b.startIdle(t, listen(t), slow{memory.New(memory.Config{})}, name, set)
	ctx, cancel := context.WithCancel(context.Background())
	joined := make(chan error, 1)
	go func() { joined <- n.Join(ctx) }()
	t.Cleanup(func() { cancel(); <-joined })
	return n
}

// A misconfigured node is never registered and owns no keys, and both sides log what differs. Once
// the difference is corrected, the node joins automatically.
func TestNodeThatDoesNotBelongStaysOutside(t *testing.T) {
	t.Parallel()
	unused := testenv.FreeAddress(t)
	for _, row := range []struct {
		what  string
		wrong func(*cluster.Config, *link.Hello) // called for each Hello, with a nil Config
		want  string
	}{
		{"another store", func(_ *cluster.Config, h *link.Hello) { h.Store = "S2" }, "redis.address leads to different stores: node "},
		{"another prefix", func(_ *cluster.Config, h *link.Hello) { h.Prefix = "mine:" }, `redis.prefix differs: node `},
		{"another auth", func(_ *cluster.Config, h *link.Hello) { h.Auth = "token" }, "auth differs: node "},
		{"an address that leads nowhere", func(_ *cluster.Config, h *link.Hello) { h.Admin = []string{unused} }, "see "},
	} {
		t.Run(row.what, func(t *testing.T) {
			t.Parallel()
			b, store := new(board), slow{memory.New(memory.Config{})}
			right, wrong := new(said), new(said)
			nodes := []*node{b.start(t, store, "n1", saying(right, nil)), b.start(t, store, "n2", saying(right, nil))}
			await(t, "all links", func() bool { return linked(nodes) })
			var mu sync.Mutex
			mended := false
			n := b.joinLater(t, "n0", saying(wrong, func(h *link.Hello) {
				mu.Lock()
				defer mu.Unlock()
				if !mended {
					row.wrong(nil, h)
				}
			}))
			await(t, "both sides say what differs", func() bool {
				return right.has(row.want) && wrong.has(row.want) && wrong.has("this node owns no keys") && n.Outside() != nil
			})
			if len(nodes[0].Nodes()) != 2 || nodes[0].Stats.RingChanges.Load() > 2 || n.Joined() {
				t.Errorf("the node is registered, or was: n1 knows %v after %d changes", nodes[0].Nodes(), nodes[0].Stats.RingChanges.Load())
			}
			for _, key := range []string{"a", "b", "c", "d"} {
				if r := nodes[0].push(t, key, "x", time.Minute); r.Err != nil {
					t.Errorf("push to %s: %v", key, r.Err)
				}
			}
			mu.Lock()
			mended = true
			mu.Unlock()
			await(t, "it joins when nothing differs", func() bool { return n.Joined() && n.Outside() == nil })
		})
	}
}

// When nodes start together, the only node with a different store is kept out, whatever its name,
// and never stores a push.
func TestMajorityWinsWhereAllStart(t *testing.T) {
	t.Parallel()
	for _, wrong := range []string{"n0", "n9"} {
		t.Run(wrong, func(t *testing.T) {
			t.Parallel()
			b, log := new(board), new(said)
			start := func(name, store string) *node {
				return b.joinLater(t, name, func(cfg *cluster.Config) {
					saying(log, func(h *link.Hello) { h.Store = store })(cfg)
					// nodes that start within one beat count as starting together
					cfg.Links.Beat = 2 * time.Second
				})
			}
			n, good := start(wrong, "S2"), []*node{start("n1", "S1"), start("n2", "S1")}
			await(t, "those with one store have joined", func() bool { return good[0].Joined() && good[1].Joined() && len(good[0].Nodes()) == 2 })
			await(t, "the other one is outside", func() bool { return n.Outside() != nil && !n.Joined() })
			if r := n.push(t, "k", "x", time.Minute); r.Err == nil {
				t.Error("the node outside acknowledges a push")
			}
		})
	}
}

// A node gives up its keys if its store, once reachable, turns out to differ from that of the other
// nodes.
func TestNodeLeavesWhenItsStoreTurnsOutToBeAnother(t *testing.T) {
	t.Parallel()
	b, store := new(board), slow{memory.New(memory.Config{})}
	log, known := new(said), make(chan struct{})
	nodes := []*node{b.start(t, store, "n1", saying(log, nil)), b.start(t, store, "n2", saying(log, nil))}
	late := b.start(t, store, "n0", saying(log, func(h *link.Hello) {
		select {
		case <-known:
			h.Store = "S2"
		default:
			h.Store = ""
		}
	}))
	nodes = append(nodes, late)
	await(t, "all links", func() bool { return linked(nodes) })
	gone := make(chan error, 1)
	go func() { gone <- late.Stay(context.WithoutCancel(t.Context())) }()
	close(known)
	select {
	case err := <-gone:
		if err == nil || !strings.Contains(err.Error(), "different stores") {
			t.Errorf("Stay = %v", err)
		}
	case <-time.After(testTimeout):
		t.Fatal("it stays")
	}
	await(t, "the others own its keys", func() bool { return len(nodes[0].Nodes()) == 2 && !late.Joined() })
	if r := late.push(t, "k", "x", time.Minute); r.Err == nil {
		t.Error("the node outside acknowledges a push")
	}
}

// A node that is not admitted rejects forwarded pushes with a retryable error.
func TestNodeOutsideStoresNothingForOthers(t *testing.T) {
	t.Parallel()
	b, store := new(board), slow{memory.New(memory.Config{})}
	idle := b.startIdle(t, listen(t), store, "n1", nil)
	n := b.startIdle(t, listen(t), store, "n2", nil)
	// list n1 without admission, as a node of the previous version would see it
	b.change(func() { b.nodes = append(b.nodes, idle.registry.self) })
	await(t, "a link", func() bool { l := n.links.To("n1"); return l != nil && l.Up() && n.Ring() != nil })
	if r := n.push(t, "k", "x", time.Minute); r.Err == nil || !strings.Contains(r.Err.Error(), "not admitted") {
		t.Errorf("push = %v", r.Err)
	}
}

// Operators change limits one node at a time, so nodes with different limits stay linked, and both
// log a warning.
func TestLimitsThatDifferAreLogged(t *testing.T) {
	t.Parallel()
	b, store := new(board), slow{memory.New(memory.Config{})}
	var logs []*said
	var nodes []*node
	for name, limit := range map[string]string{"n1": "1MiB", "n2": "2MiB"} {
		log := new(said)
		logs = append(logs, log)
		nodes = append(nodes, b.start(t, store, name, saying(log, func(h *link.Hello) { h.Limits = map[string]string{"max_message_bytes": limit, "relay": "on"} })))
	}
	for _, log := range logs {
		await(t, "a warning", func() bool {
			return log.has("limits of nodes differ") && log.has("max_message_bytes is ") && !log.has("relay is")
		})
	}
	await(t, "both own keys", func() bool { return linked(nodes) && nodes[0].Joined() && nodes[1].Joined() })
}
