package registrytest

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/testkit/server"
)

// patience is how long a test waits for an expected event.
const patience = 60 * time.Second

// group is a set of simulated processes that share a registry.
type group struct {
	t       *testing.T
	kind    Kind
	server  *server.Server // may be nil
	prefix  string
	opened  int
	changed chan struct{} // signals that a member got a report; capacity 1
	members []*member
}

// member is a process of a group.
type member struct {
	cluster.Registry
	g     *group
	node  cluster.Node
	proxy *Proxy // the first proxy to the server
	more  []*Proxy
	end   func() // ends Run, and waits for it

	mu   sync.Mutex
	told [][]cluster.Node
}

func newGroup(t *testing.T, k Kind, s *server.Server, name string) *group {
	prefix := regexp.MustCompile(`[^a-z0-9/]+`).ReplaceAllString(strings.ToLower(name), "-")
	return &group{t: t, kind: k, server: s, prefix: prefix, changed: make(chan struct{}, 1)}
}

// open starts a process of the named node, without joining. The optional second argument is the
// number of server addresses that the process gets, 1 by default. Each address has its own proxy to
// the same server.
func (g *group) open(name string, ways ...int) *member {
	g.t.Helper()
	g.opened++
	addr := func(port int) []string { return []string{fmt.Sprintf("10.0.0.%d:%d", g.opened, port)} }
	m := &member{g: g, node: cluster.Node{Name: name, Weight: g.opened%5 + 1, Admin: addr(6970), TCP: addr(6969), WS: addr(6968)}}
	m.proxy = NewProxy(g.t, g.server.Addr)
	addrs := []string{m.proxy.Addr}
	for range append(ways, 1)[0] - 1 {
		m.more = append(m.more, NewProxy(g.t, g.server.Addr))
		addrs = append(addrs, m.more[len(m.more)-1].Addr)
	}
	m.Registry = g.kind.Open(g.t, addrs, g.prefix, m.node)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx, m.see) })
	m.end = func() { cancel(); running.Wait() }
	g.t.Cleanup(m.end)
	g.members = append(g.members, m)
	return m
}

// see records a report of the registry, and checks it against the contract of Registry.Run.
func (m *member) see(nodes []cluster.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	byName := func(a, b cluster.Node) int { return strings.Compare(a.Name, b.Name) }
	if !slices.IsSortedFunc(nodes, byName) || len(slices.CompactFunc(slices.Clone(nodes), func(a, b cluster.Node) bool { return a.Name == b.Name })) < len(nodes) {
		m.g.t.Errorf("%s is told of %v, want each name once, in order", m.node.Name, nodes)
	}
	if n := len(m.told); n > 0 && reflect.DeepEqual(m.told[n-1], nodes) {
		m.g.t.Errorf("%s is told of %v twice in a row", m.node.Name, nodes)
	}
	m.told = append(m.told, slices.Clone(nodes))
	clear(nodes) // the callback owns the slice, so the registry must tolerate this
	select {
	case m.g.changed <- struct{}{}:
	default:
	}
}

// last returns the member's last report and the number of reports.
func (m *member) last() (nodes []cluster.Node, times int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.told) == 0 {
		return nil, 0
	}
	return m.told[len(m.told)-1], len(m.told)
}

// history returns the member's reports from index i on.
func (m *member) history(i int) [][]cluster.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.told[i:])
}

func (m *member) join() {
	m.g.t.Helper()
	m.do("Join", m.Join)
}

func (m *member) leave() {
	m.g.t.Helper()
	m.do("Leave", m.Leave)
}

func (m *member) do(what string, f func(context.Context) error) {
	m.g.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := f(ctx); err != nil {
		m.g.t.Fatalf("%s of %s = %v", what, m.node.Name, err)
	}
}

// kill simulates kill -9: the process ends without notifying the server.
func (m *member) kill() {
	m.proxy.Cut()
	m.end()
}

// serving lists the processes that are expected to serve under their node's name.
type serving []*member

// as returns the list of nodes that the member m should be given when exactly the processes in s
// serve.
func (s serving) as(m *member) []cluster.Node {
	nodes := []cluster.Node{}
	for _, other := range s {
		n := other.node
		n.Self = other == m
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b cluster.Node) int { return strings.Compare(a.Name, b.Name) })
	return nodes
}

// wantSeen waits until the last report of each given member lists exactly the processes in s.
func (g *group) wantSeen(who []*member, s serving) {
	g.t.Helper()
	g.await(func() error {
		for _, m := range who {
			want := s.as(m)
			if got, times := m.last(); times == 0 || !reflect.DeepEqual(got, want) && len(got)+len(want) > 0 {
				return fmt.Errorf("%s of %v was told, the %d. time, of\n  %+v\nwant\n  %+v", m.node.Name, m.node.Admin, times, got, want)
			}
		}
		return nil
	})
}

// wantHealth waits until the registry of each given member is healthy, or unhealthy if the second
// argument is false.
func (g *group) wantHealth(who []*member, healthy bool) {
	g.t.Helper()
	g.await(func() error {
		for _, m := range who {
			if err := m.Healthy(); (err == nil) != healthy {
				return fmt.Errorf("Healthy() of %s = %v, want healthy %t", m.node.Name, err, healthy)
			}
		}
		return nil
	})
}

// await polls the given function until it returns nil. If that takes too long (see patience), the
// test fails with the function's last error.
func (g *group) await(wrong func() error) {
	g.t.Helper()
	deadline := time.After(patience)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		err := wrong()
		if err == nil {
			return
		}
		select {
		case <-g.changed:
		case <-tick.C: // changes of health do not signal g.changed
		case <-deadline:
			g.t.Fatal(err)
		}
	}
}

// marks returns the number of reports that each given member has received so far.
func marks(who []*member) (marks []int) {
	for _, m := range who {
		_, times := m.last()
		marks = append(marks, times)
	}
	return marks
}

// wantConstant checks that the named nodes were in every report that the given members have
// received since the counts in marks were taken.
func (g *group) wantConstant(who []*member, marks []int, names ...string) {
	g.t.Helper()
	for i, m := range who {
		for _, nodes := range m.history(marks[i]) {
			for _, name := range names {
				if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Name == name }) {
					g.t.Errorf("%s was told of %+v, without %s, which was there all the time", m.node.Name, nodes, name)
				}
			}
		}
	}
}

// wantSilence checks that the given members have received no report since the counts in marks were
// taken.
func (g *group) wantSilence(who []*member, marks []int) {
	g.t.Helper()
	for i, m := range who {
		if told := m.history(marks[i]); len(told) > 0 {
			g.t.Errorf("%s was told of %+v, and nothing had changed", m.node.Name, told)
		}
	}
}

// Logger returns a logger that writes to the test's output.
func Logger(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// joined starts processes that join, and returns them when they see each other.
func (g *group) joined(names ...string) (joined []*member) {
	g.t.Helper()
	for _, name := range names {
		m := g.open(name)
		m.join()
		joined = append(joined, m)
	}
	g.await(func() error {
		for _, m := range joined {
			if nodes, _ := m.last(); !containsAll(nodes, names) {
				return fmt.Errorf("%s was told of %+v, want %q among them", m.node.Name, nodes, names)
			}
		}
		return nil
	})
	return joined
}

func containsAll(nodes []cluster.Node, names []string) bool {
	for _, name := range names {
		if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Name == name }) {
			return false
		}
	}
	return true
}
