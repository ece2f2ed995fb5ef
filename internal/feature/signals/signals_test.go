package signals_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/signals"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// cluster has two nodes that share a store.
type cluster struct {
	store.Items
	isDown, isCut atomic.Bool // the store, and the link between the nodes
	nodes         [2]node
}

func (c *cluster) PutItems(ctx context.Context, items []store.Item) error {
	if c.isDown.Load() {
		return store.ErrUnavailable
	}
	return c.Items.PutItems(ctx, items)
}

type node struct {
	peers.Single
	*signals.Service
	cluster *cluster
	other   *node
	handler peers.Handler

	mu        sync.Mutex
	refreshes []string
}

func (n *node) Handle(_ string, h peers.Handler) { n.handler = h }

func (n *node) Ask(ctx context.Context, _, _, query string, _ func([]string) error) []string {
	if n.cluster.isCut.Load() {
		return []string{n.other.Name}
	}
	n.other.handler(ctx, query)
	return nil
}

func (n *node) refresh(_ context.Context, keys []string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refreshes = append(n.refreshes, fmt.Sprint(slices.Sorted(slices.Values(keys))))
	return nil
}

func startCluster(t *testing.T) *cluster {
	items := memory.New(memory.Config{})
	t.Cleanup(func() { items.Close() })

	c := &cluster{Items: items}
	for i := range c.nodes {
		n := &c.nodes[i]
		n.Name, n.cluster, n.other = fmt.Sprint("n", i), c, &c.nodes[1-i]
		n.Service = signals.New(signals.Config{Nodes: n, Items: c, Refresh: n.refresh, HasPages: func() bool { return true }, Now: time.Now})
		go n.Run(t.Context())
	}
	return c
}

// expect lets a minute pass, and compares the new refreshes of each node. "[]" stands for all keys.
func (c *cluster) expect(t *testing.T, when string, want ...string) {
	t.Helper()
	time.Sleep(time.Minute)
	for i := range c.nodes {
		n := &c.nodes[i]
		n.mu.Lock()
		if got := strings.Join(n.refreshes, ""); got != want[i] {
			t.Errorf("%s, node %d refreshes %.80q, want %q", when, i, got, want[i])
		}
		n.refreshes = nil
		n.mu.Unlock()
	}
}

func TestRefusalsReachAllNodesInBatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.isDown.Store(true)
		c.expect(t, "without a refusal", "", "")

		refuse := func(keys ...string) {
			for _, key := range keys {
				c.nodes[0].NoteRefused(key)
			}
			synctest.Wait()
		}
		refuse("a")
		refuse("b", "a", "b")
		c.expect(t, "after a burst", "[a][a b]", "[a][a b]")

		refuse("a")
		for i := range 300 {
			refuse(fmt.Sprintf("%01000d", i))
		}
		c.expect(t, "after too many keys", "[a][]", "[a][]")
	})
}

func TestUnreachedNodeRefreshesWhenTheStoreWorksAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.isCut.Store(true)
		for range 2 {
			c.isDown.Store(true)
			c.nodes[0].NoteRefused("a")
			c.expect(t, "during the outage", "[a]", "")
			c.isDown.Store(false)
			c.expect(t, "after the outage", "", "[]")
		}
	})
}
