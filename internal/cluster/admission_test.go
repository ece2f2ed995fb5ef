package cluster_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

// logBuffer collects the log of a node.
type logBuffer struct {
	mu sync.Mutex
	b  strings.Builder
}

func (s *logBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *logBuffer) contains(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.b.String(), text)
}

// withLog returns an option that makes a node log to the given buffer, and adds the settings that
// all nodes must share to its Hello. The given function, if not nil, modifies the Hello further.
func withLog(s *logBuffer, change func(*link.Hello)) func(*cluster.Config) {
	return func(cfg *cluster.Config) {
		cfg.Log = slog.New(slog.NewTextHandler(s, nil))
		self := cfg.Self
		cfg.Self = func() link.Hello {
			h := self()
			h.Auth, h.Prefix, h.Store = "none", "gopush:", "S1"
			if change != nil {
				change(&h)
			}
			return h
		}
	}
}

// joinInBackground starts a node and calls Join in the background, because the node may be refused.
// The call is cancelled when the test ends.
func (b *fakeRegistry) joinInBackground(t *testing.T, name string, configure func(*cluster.Config)) *node {
	t.Helper()
	n := b.startWithoutJoin(t, b.network.listen(), sharedStore{memory.New(memory.Config{})}, name, configure)
	ctx, cancel := context.WithCancel(context.Background())
	joined := make(chan error, 1)
	go func() { joined <- n.Join(ctx) }()
	t.Cleanup(func() { cancel(); <-joined })
	return n
}

// A misconfigured node is never registered and owns no keys, and both sides log what differs. Once
// the difference is corrected, the node joins automatically.
func TestMisconfiguredNodeIsNotAdmitted(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		what string
		// wrong misconfigures the node by changing its Hello. It is called each time the node
		// builds a Hello. The Config argument is always nil.
		wrong func(*cluster.Config, *link.Hello)
		want  string
	}{
		{"another store", func(_ *cluster.Config, h *link.Hello) { h.Store = "S2" }, "redis.address leads to different stores: node "},
		{"another kind of store", func(_ *cluster.Config, h *link.Hello) { h.Postgres = true }, "store differs: node "},
		{"another prefix", func(_ *cluster.Config, h *link.Hello) { h.Prefix = "mine:" }, `redis.prefix differs: node `},
		{"another auth", func(_ *cluster.Config, h *link.Hello) { h.Auth = "token" }, "auth differs: node "},
		{"an unreachable address", func(_ *cluster.Config, h *link.Hello) { h.Admin = []string{"unused:1"} }, "advertise_admin"},
	} {
		t.Run(row.what, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
				right, wrong := new(logBuffer), new(logBuffer)
				nodes := []*node{b.start(t, store, "n1", withLog(right, nil)), b.start(t, store, "n2", withLog(right, nil))}
				waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
				var mu sync.Mutex
				fixed := false
				n := b.joinInBackground(t, "n0", withLog(wrong, func(h *link.Hello) {
					mu.Lock()
					defer mu.Unlock()
					if !fixed {
						row.wrong(nil, h)
					}
				}))
				waitFor(t, "both sides log the difference", func() bool {
					return right.contains(row.want) && wrong.contains(row.want) && wrong.contains("this node owns no keys") && n.AdmissionError() != nil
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
				fixed = true
				mu.Unlock()
				waitFor(t, "the corrected node has joined", func() bool { return n.Joined() && n.AdmissionError() == nil })
			})
		})
	}
}

// heldRegistry is a registry whose Join registers the node, and then waits until the channel
// "release" is closed.
type heldRegistry struct {
	*registryView
	release <-chan struct{}
}

func (r heldRegistry) Join(ctx context.Context) error {
	if err := r.registryView.Join(ctx); err != nil {
		return err
	}
	select {
	case <-r.release:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// allAnswered reports whether each of the nodes has been accepted or refused by all others.
func allAnswered(nodes ...*node) bool {
	for _, n := range nodes {
		for _, other := range nodes {
			if reason, _ := refusalFrom(n, other.name); other != n && reason == nil && !n.hasLink(other.name) {
				return false
			}
		}
	}
	return true
}

// When nodes start together, the only node with a different store is kept out, whatever its name,
// and never stores a push.
func TestMajorityWinsWhenNodesStartTogether(t *testing.T) {
	t.Parallel()
	for _, wrong := range []string{"n0", "n9"} {
		t.Run(wrong, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b, log, release := new(fakeRegistry), new(logBuffer), make(chan struct{})
				start := func(name, store string) *node {
					return b.joinInBackground(t, name, func(cfg *cluster.Config) {
						withLog(log, func(h *link.Hello) { h.Store = store })(cfg)
						cfg.Registry = heldRegistry{cfg.Registry.(*registryView), release}
						// A node waits only three heartbeat intervals for the votes of the others, so
						// make the interval long.
						cfg.Links.Beat = time.Second
					})
				}
				n, good := start(wrong, "S2"), []*node{start("n1", "S1"), start("n2", "S1")}
				// A node that is alone for one heartbeat interval admits itself, so let the nodes decide
				// only when they have found each other.
				waitFor(t, "the nodes have found each other", func() bool { return allAnswered(n, good[0], good[1]) })
				close(release)
				waitFor(t, "the majority has joined", func() bool { return good[0].Joined() && good[1].Joined() && len(good[0].Nodes()) == 2 })
				waitFor(t, "the misconfigured node is refused", func() bool { return n.AdmissionError() != nil && !n.Joined() })
				if r := n.push(t, "k", "x", time.Minute); r.Err == nil {
					t.Error("a node that is not admitted acknowledged a push")
				}
			})
		})
	}
}

// A node gives up its keys if its store, once reachable, turns out to differ from that of the other
// nodes.
func TestNodeLeavesWhenStoreIDDiffers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		log, known := new(logBuffer), make(chan struct{})
		nodes := []*node{b.start(t, store, "n1", withLog(log, nil)), b.start(t, store, "n2", withLog(log, nil))}
		late := b.start(t, store, "n0", withLog(log, func(h *link.Hello) {
			select {
			case <-known:
				h.Store = "S2"
			default:
				h.Store = ""
			}
		}))
		nodes = append(nodes, late)
		waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
		stayErr := make(chan error, 1)
		go func() { stayErr <- late.MonitorAdmission(context.WithoutCancel(t.Context())) }()
		close(known)
		select {
		case err := <-stayErr:
			if err == nil || !strings.Contains(err.Error(), "different stores") {
				t.Errorf("MonitorAdmission = %v", err)
			}
		case <-time.After(testTimeout):
			t.Fatal("MonitorAdmission did not return")
		}
		waitFor(t, "the others own its keys", func() bool { return len(nodes[0].Nodes()) == 2 && !late.Joined() })
		if r := late.push(t, "k", "x", time.Minute); r.Err == nil {
			t.Error("a node that is not admitted acknowledged a push")
		}
	})
}

// A node that is not admitted rejects forwarded pushes with a retryable error.
func TestUnadmittedNodeRejectsForwardedPushes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		idle := b.startWithoutJoin(t, b.network.listen(), store, "n1", nil)
		n := b.startWithoutJoin(t, b.network.listen(), store, "n2", nil)
		// Register n1 although it was not admitted, so that n2 has a link to it.
		b.change(func() { b.nodes = append(b.nodes, idle.registry.self) })
		waitFor(t, "a link", func() bool { l := n.links.To("n1"); return l != nil && l.Up() && n.Ring() != nil })
		result := make(chan []message.Result, 1)
		n.links.To("n1").Publish([]message.Push{storedPush("k", "x", "")}, func(r []message.Result) { result <- r })
		if r := (<-result)[0]; !errors.Is(r.Err, message.ErrUnavailable) || !strings.Contains(r.Err.Error(), "not admitted") {
			t.Errorf("push = %v", r.Err)
		}
	})
}

// Operators change limits one node at a time, so nodes with different limits stay linked, and both
// log a warning.
func TestDifferentLimitsAreLogged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		var logs []*logBuffer
		var nodes []*node
		for name, limit := range map[string]string{"n1": "1MiB", "n2": "2MiB"} {
			log := new(logBuffer)
			logs = append(logs, log)
			nodes = append(nodes, b.start(t, store, name, withLog(log, func(h *link.Hello) { h.Limits = map[string]string{"max_message_bytes": limit, "relay": "on"} })))
		}
		for _, log := range logs {
			waitFor(t, "a warning", func() bool {
				return log.contains("limits of nodes differ") && log.contains("max_message_bytes is ") && !log.contains("relay is")
			})
		}
		waitFor(t, "both own keys", func() bool { return allLinked(nodes) && nodes[0].Joined() && nodes[1].Joined() })
	})
}
