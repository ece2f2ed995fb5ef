package roster_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/roster"
	"gopush/internal/gateway"
	"gopush/internal/peers"
)

// cluster is a network in memory. Its lock guards all nodes.
type cluster struct {
	t            *testing.T
	mu           sync.Mutex
	nodes        map[string]*node
	losesAnswers bool
	calls        int
}

// node implements peers.Nodes and roster.Table. Its members are "KEY/USER".
type node struct {
	peers.Nodes
	*cluster
	name          string
	handlers      map[string]peers.Handler
	exchange      gateway.RosterPeers
	local, remote map[[2]string]bool // by key and user; the tests have only one other node
}

func (c *cluster) start(name string) *node {
	n := &node{cluster: c, name: name, handlers: map[string]peers.Handler{}, local: map[[2]string]bool{}, remote: map[[2]string]bool{}}
	s := roster.New(roster.Config{Nodes: n, Table: n})
	c.locked(func() { c.nodes[name] = n })
	go s.Run(c.t.Context())
	synctest.Wait()
	return n
}

func (c *cluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (n *node) Handle(topic string, h peers.Handler) { n.handlers[topic] = h }
func (n *node) SetPeers(p gateway.RosterPeers)       { n.exchange = p }
func (n *node) RemoveNode(string)                    { n.locked(func() { clear(n.remote) }) }

func (n *node) Others() (names []string) {
	n.locked(func() { names = slices.Collect(maps.Keys(n.nodes)) })
	return slices.DeleteFunc(names, func(name string) bool { return name == n.name })
}

func (n *node) Call(ctx context.Context, name, topic, query string) (texts []string, err error) {
	var to *node
	n.locked(func() { to, n.calls = n.nodes[name], n.calls+1 })
	if to == nil {
		return nil, errors.New("no such node")
	}
	texts, err = to.handlers[topic](ctx, query)
	time.Sleep(time.Millisecond)
	n.locked(func() {
		if n.losesAnswers {
			texts, err = nil, errors.New("the answer is lost")
		}
	})
	return texts, err
}

func (n *node) Local(name gateway.RosterName, user string) (e gateway.RosterEntry) {
	n.locked(func() {
		e.User = user
		if n.local[[2]string{name.Name, user}] {
			e.Count = 1
		}
	})
	return e
}

func (n *node) AllLocal(name gateway.RosterName) (all []gateway.RosterEntry) {
	n.locked(func() {
		for member, isPresent := range n.local {
			if isPresent && member[0] == name.Name {
				all = append(all, gateway.RosterEntry{User: member[1], Count: 1})
			}
		}
	})
	return all
}

func (n *node) SetRemote(_ string, name gateway.RosterName, entries []gateway.RosterEntry, isComplete bool) {
	n.locked(func() {
		if isComplete {
			maps.DeleteFunc(n.remote, func(member [2]string, _ bool) bool { return member[0] == name.Name })
		}
		for _, e := range entries {
			n.remote[[2]string{name.Name, e.User}] = e.Count > 0
		}
	})
}

func (n *node) set(key, user string, isPresent bool) {
	n.locked(func() { n.local[[2]string{key, user}] = isPresent })
	n.exchange.Changed(gateway.RosterName{Name: key}, user)
}

func (n *node) expect(want ...string) {
	n.t.Helper()
	var got []string
	n.locked(func() {
		for member, isPresent := range n.remote {
			if isPresent {
				got = append(got, member[0]+"/"+member[1])
			}
		}
	})
	slices.Sort(got)
	if !slices.Equal(got, want) {
		n.t.Errorf("node %s knows the remote members %q, want %q", n.name, got, want)
	}
}

// simulate runs a test in simulated time. Node a follows the key "k", in which node b has the user
// "1".
func simulate(t *testing.T, test func(a, b *node)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, nodes: map[string]*node{}}
		t.Cleanup(func() { time.Sleep(time.Second) }) // Let the requests in progress end.
		a, b := c.start("a"), c.start("b")
		b.set("k", "1", true)
		b.set("other", "1", true)
		a.exchange.Follow(gateway.RosterName{Name: "k"}, true)
		a.exchange.Sync(t.Context())
		a.expect("k/1")
		test(a, b)
	})
}

func TestSyncDoesNotWaitForTheLongPoll(t *testing.T) {
	simulate(t, func(a, b *node) {
		time.Sleep(20 * time.Millisecond)
		started := time.Now()
		a.exchange.Follow(gateway.RosterName{Name: "other"}, true)
		a.exchange.Sync(a.t.Context())
		a.expect("k/1", "other/1")
		if time.Since(started) > 10*time.Millisecond {
			a.t.Errorf("Sync took %v, want a few round trips of 1 ms", time.Since(started))
		}
		b.set("k", "not UTF-8: \xff", true)
		a.exchange.Sync(a.t.Context())
		a.expect("k/1", "k/not UTF-8: \xff", "other/1")
	})
}

func TestSyncCoversMoreRostersThanFitIntoOneRequest(t *testing.T) {
	simulate(t, func(a, b *node) {
		want := []string{"k/1"}
		for i := range 600 {
			key := fmt.Sprintf("long%0240d", i)
			b.set(key, "1", true)
			a.exchange.Follow(gateway.RosterName{Name: key}, true)
			want = append(want, key+"/1")
		}
		a.exchange.Sync(a.t.Context())
		a.expect(want...)
	})
}

func TestLostAnswersAreRepaired(t *testing.T) {
	simulate(t, func(a, b *node) {
		a.locked(func() { a.losesAnswers = true })
		b.set("k", "1", false)
		b.set("k", "2", true)
		time.Sleep(time.Second)
		a.expect("k/1")
		a.locked(func() { a.losesAnswers = false })
		time.Sleep(time.Second)
		a.expect("k/2")
	})
}

func TestMembersOfRestartedOrDeadNodeLeave(t *testing.T) {
	simulate(t, func(a, _ *node) {
		a.start("b").set("k", "2", true)
		time.Sleep(time.Second)
		a.expect("k/2")
		a.locked(func() { delete(a.nodes, "b") })
		time.Sleep(time.Second)
		a.expect()
	})
}

func TestNodesAreSilentWhileNoRosterIsNeeded(t *testing.T) {
	simulate(t, func(a, _ *node) {
		a.exchange.Follow(gateway.RosterName{Name: "k"}, false)
		time.Sleep(time.Second)
		a.locked(func() { a.calls = 0 })
		time.Sleep(time.Minute)
		a.locked(func() {
			if a.calls > 0 {
				a.t.Errorf("the nodes made %d calls, want none", a.calls)
			}
		})
	})
}
