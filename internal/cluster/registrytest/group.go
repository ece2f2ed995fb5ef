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

// testTimeout is how long a test waits for an expected event.
const testTimeout = 60 * time.Second

// group is a set of simulated processes that share a registry.
type group struct {
	t       *testing.T
	kind    Kind
	server  *server.Server // the registry's server; may be nil
	prefix  string
	timeout time.Duration // the default session timeout of new members
	opened  int           // the number of processes so far, from which each gets its own address and weight
	changed chan struct{} // signals that a member got a report; capacity 1
	members []*member
}

// member is a process of a group. Its registry reaches the server through proxies, and passes it
// reports: each report is the list of all nodes that serve.
type member struct {
	cluster.Registry
	g       *group
	node    cluster.Node
	proxy   *Proxy   // the first of proxies
	proxies []*Proxy // one for each server address
	stop    func()   // ends Run and waits until it has returned

	mu      sync.Mutex
	reports [][]cluster.Node
}

func newGroup(t *testing.T, k Kind, s *server.Server, name string) *group {
	prefix := regexp.MustCompile(`[^a-z0-9/]+`).ReplaceAllString(strings.ToLower(name), "-")
	return &group{t: t, kind: k, server: s, prefix: prefix, timeout: LongTimeout, changed: make(chan struct{}, 1)}
}

// open starts a process of the named node, without joining.
func (g *group) open(name string) *member {
	g.t.Helper()
	return g.openWith(name, g.timeout, 1)
}

// joinWithShortSession starts a process whose session the test will let expire, and registers it.
func (g *group) joinWithShortSession(name string) *member {
	g.t.Helper()
	m := g.openWith(name, g.kind.Timeout, 1)
	m.join()
	return m
}

// startJoined starts processes that join, and returns them when they see each other.
func (g *group) startJoined(names ...string) (joined []*member) {
	g.t.Helper()
	for _, name := range names {
		m := g.open(name)
		m.join()
		joined = append(joined, m)
	}
	g.waitFor(func() error {
		for _, m := range joined {
			if nodes, _ := m.lastReport(); !containsAll(nodes, names) {
				return fmt.Errorf("%s got the report %+v, want %q among them", m.node.Name, nodes, names)
			}
		}
		return nil
	})
	return joined
}

// openWith is like open, but sets the session timeout and the number of server addresses. Each
// address has its own proxy to the same server.
func (g *group) openWith(name string, timeout time.Duration, addresses int) *member {
	g.t.Helper()
	g.opened++
	addr := func(port int) []string { return []string{fmt.Sprintf("10.0.0.%d:%d", g.opened, port)} }
	m := &member{g: g, node: cluster.Node{Name: name, Weight: g.opened%5 + 1, Admin: addr(6970), TCP: addr(6969), WS: addr(6968)}}
	var addrs []string
	for range addresses {
		proxy := NewProxy(g.t, g.server.Addr)
		m.proxies, addrs = append(m.proxies, proxy), append(addrs, proxy.Addr)
	}
	m.proxy = m.proxies[0]
	m.Registry = g.kind.Open(g.t, addrs, g.prefix, timeout, m.node)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx, m.record) })
	m.stop = func() { cancel(); running.Wait() }
	g.t.Cleanup(m.stop)
	g.members = append(g.members, m)
	return m
}

// record records a report of the registry, and checks it against the contract of Registry.Run.
func (m *member) record(nodes []cluster.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	byName := func(a, b cluster.Node) int { return strings.Compare(a.Name, b.Name) }
	distinct := slices.CompactFunc(slices.Clone(nodes), func(a, b cluster.Node) bool { return a.Name == b.Name })
	if !slices.IsSortedFunc(nodes, byName) || len(distinct) < len(nodes) {
		m.g.t.Errorf("%s got the report %v, want each name once, in order", m.node.Name, nodes)
	}
	if n := len(m.reports); n > 0 && reflect.DeepEqual(m.reports[n-1], nodes) {
		m.g.t.Errorf("%s got the report %v twice in a row", m.node.Name, nodes)
	}
	m.reports = append(m.reports, slices.Clone(nodes))
	clear(nodes) // the callback owns the slice, so the registry must tolerate this
	select {
	case m.g.changed <- struct{}{}:
	default:
	}
}

// lastReport returns the member's last report and the number of reports.
func (m *member) lastReport() (nodes []cluster.Node, count int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.reports) == 0 {
		return nil, 0
	}
	return m.reports[len(m.reports)-1], len(m.reports)
}

// reportsSince returns the member's reports from index i on.
func (m *member) reportsSince(i int) [][]cluster.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.reports[i:])
}

func (m *member) join() {
	m.g.t.Helper()
	m.call("Join", m.Join)
}

func (m *member) leave() {
	m.g.t.Helper()
	m.call("Leave", m.Leave)
}

func (m *member) call(what string, f func(context.Context) error) {
	m.g.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := f(ctx); err != nil {
		m.g.t.Fatalf("%s of %s = %v", what, m.node.Name, err)
	}
}

// kill simulates kill -9: the process ends without notifying the server.
func (m *member) kill() {
	m.proxy.Cut()
	m.stop()
}

// serving lists the processes that are expected to serve under their node's name.
type serving []*member

// nodesFor returns the list of nodes that the member m should be given when exactly the processes
// in s serve.
func (s serving) nodesFor(m *member) []cluster.Node {
	nodes := []cluster.Node{}
	for _, other := range s {
		n := other.node
		n.Self = other == m
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b cluster.Node) int { return strings.Compare(a.Name, b.Name) })
	return nodes
}

// wantReported waits until the last report of each given member lists exactly the processes in s.
func (g *group) wantReported(members []*member, s serving) {
	g.t.Helper()
	g.waitFor(func() error {
		for _, m := range members {
			want := s.nodesFor(m)
			got, count := m.lastReport()
			isEqual := slices.EqualFunc(got, want, func(a, b cluster.Node) bool { return reflect.DeepEqual(a, b) })
			if count == 0 || !isEqual {
				return fmt.Errorf("%s of %v got as report %d\n  %+v\nwant\n  %+v", m.node.Name, m.node.Admin, count, got, want)
			}
		}
		return nil
	})
}

// wantHealth waits until the registry of each given member is healthy, or unhealthy if the second
// argument is false.
func (g *group) wantHealth(members []*member, healthy bool) {
	g.t.Helper()
	g.waitFor(func() error {
		for _, m := range members {
			if err := m.Healthy(); (err == nil) != healthy {
				return fmt.Errorf("Healthy() of %s = %v, want healthy %t", m.node.Name, err, healthy)
			}
		}
		return nil
	})
}

// waitFor polls the given function until it returns nil. If that takes too long (see testTimeout),
// the test fails with the function's last error.
func (g *group) waitFor(check func() error) {
	g.t.Helper()
	deadline := time.After(testTimeout)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		err := check()
		if err == nil {
			return
		}
		select {
		case <-g.changed:
		// poll as well, because a change of a registry's health does not signal g.changed
		case <-tick.C:
		case <-deadline:
			g.t.Fatal(err)
		}
	}
}

// reportCounts returns the number of reports that each given member has received so far.
func reportCounts(members []*member) (counts []int) {
	for _, m := range members {
		_, count := m.lastReport()
		counts = append(counts, count)
	}
	return counts
}

// wantAlwaysReported checks that the named nodes were in every report that the given members have
// received since reportCounts returned the given counts.
func (g *group) wantAlwaysReported(members []*member, counts []int, names ...string) {
	g.t.Helper()
	for i, m := range members {
		for _, nodes := range m.reportsSince(counts[i]) {
			for _, name := range names {
				if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Name == name }) {
					g.t.Errorf("%s got the report %+v, without %s, which never left", m.node.Name, nodes, name)
				}
			}
		}
	}
}

// wantNeverReported checks that the named node was in no report that the given members have
// received.
func (g *group) wantNeverReported(members []*member, name string) {
	g.t.Helper()
	for _, m := range members {
		for _, nodes := range m.reportsSince(0) {
			if containsAll(nodes, []string{name}) {
				g.t.Errorf("%s got the report %+v, want it without %s", m.node.Name, nodes, name)
			}
		}
	}
}

// wantNoReports checks that the given members have received no report since reportCounts returned
// the given counts.
func (g *group) wantNoReports(members []*member, counts []int) {
	g.t.Helper()
	for i, m := range members {
		if reports := m.reportsSince(counts[i]); len(reports) > 0 {
			g.t.Errorf("%s got the report %+v, and nothing had changed", m.node.Name, reports)
		}
	}
}

// Logger returns a logger that writes to the test's output.
func Logger(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func containsAll(nodes []cluster.Node, names []string) bool {
	for _, name := range names {
		if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Name == name }) {
			return false
		}
	}
	return true
}
