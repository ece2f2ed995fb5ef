package cluster_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/link"
	"gopush/internal/store/memory"
)

// In these tests the registry never removes a node unless the test says so.

func TestCrashedNodeLosesItsKeysAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes := startThreeNodes(t)
		key := ownedKeys(nodes)[2]
		nodes[0].subscribe(t, key)
		nodes[1].subscribe(t, key)
		nodes[0].push(t, key, "1", time.Minute)
		nodes[2].kill()
		synctest.Wait()
		began := time.Now()
		for _, r := range []error{nodes[0].push(t, key, "2", time.Minute).Err, nodes[1].push(t, key, "3", time.Minute).Err} {
			if r != nil || time.Since(began) > time.Second {
				t.Fatalf("a push after the crash returned %v after %v", r, time.Since(began))
			}
		}
		nodes[0].wantPayloads(t, key, "1", "2", "3")
		nodes[1].wantPayloads(t, key, "1", "2", "3")

		// Only the keys have moved. The node may still have clients for all that the others know.
		missing := nodes[0].Peers().Apply(t.Context(), "ended", "n3", func([]string) error { return nil })
		if others := nodes[0].Peers().Others(); len(missing) != 1 || missing[0] != "n3" || len(others) != 2 {
			t.Errorf("a command lists %q as missing, and the other nodes are %q; want n3 in both", missing, others)
		}
		changes := nodes[0].ringChanges()
		nodes[2].registry.remove()
		waitFor(t, "the registry has removed the node", func() bool { return len(nodes[0].Nodes()) == 2 })
		if got := nodes[0].ringChanges(); got != changes {
			t.Errorf("the ring changed %d more times when the registry removed the node", got-changes)
		}
	})
}

func TestLastNodeTakesOverFromAllOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes := startThreeNodes(t)
		keys := ownedKeys(nodes)
		synctest.Wait()
		nodes[1].kill()
		nodes[2].kill()
		synctest.Wait()
		for _, key := range keys {
			if err := nodes[0].push(t, key, "1", time.Minute).Err; err != nil {
				t.Error(err)
			}
		}
	})
}

func (n *node) ringChanges() int64 { return n.Cluster.Stats.RingChanges.Load() }

func TestCrashIsLeftToRegistryNextToCometProcesses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, _, nodes := startThreeNodes(t)
		b.change(func() {
			b.nodes = append(b.nodes, cluster.Node{Name: "comet", Weight: 1, Admin: []string{"comet:1"}, Legacy: true})
		})
		waitFor(t, "the comet process is known", func() bool { return len(nodes[0].Nodes()) == 4 && len(nodes[1].Nodes()) == 4 })
		changes := nodes[0].ringChanges()
		nodes[2].kill()
		time.Sleep(time.Minute)
		if nodes[0].ringChanges() != changes {
			t.Error("keys have moved before the registry removed the node")
		}
	})
}

// firewall resets and refuses the connections between chosen nodes, which keep running.
type firewall struct {
	mu      sync.Mutex
	rejects map[[2]string]bool // by the name of the dialling node and the dialled address
	conns   map[[2]string][]net.Conn
}

func (f *firewall) install(cfg *cluster.Config) {
	name, dial := cfg.Self().Name, cfg.Links.Dial
	cfg.Links.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		f.mu.Lock()
		defer f.mu.Unlock()
		if route := [2]string{name, addr}; err == nil && f.rejects[route] {
			conn.Close()
			return nil, syscall.ECONNREFUSED
		} else if err == nil {
			f.conns[route] = append(f.conns[route], conn)
		}
		return conn, err
	}
}

// set begins or ends the rejection of connections. Each route has the indexes of two nodes.
func (f *firewall) set(nodes []*node, routes [][2]int, rejects bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range routes {
		route := [2]string{nodes[r[0]].name, nodes[r[1]].addr}
		f.rejects[route] = rejects
		if rejects {
			for _, conn := range f.conns[route] {
				conn.Close()
			}
		}
	}
}

// writingProcesses is a cluster.Processes in which a write of any process is seen after half a
// second.
type writingProcesses struct {
	all atomic.Pointer[[]cluster.Process]
}

func (*writingProcesses) Others(context.Context) ([]cluster.Process, bool) { return nil, true }
func (*writingProcesses) Active() []cluster.Process                        { return nil }
func (*writingProcesses) IsHeldSince(time.Time) bool                       { return true }
func (*writingProcesses) Err() error                                       { return nil }

func (w *writingProcesses) ActiveSince(t time.Time) []cluster.Process {
	if time.Since(t) < time.Second/2 {
		return nil
	}
	return *w.all.Load()
}

func TestHalfConnectedNodeDoesNotMoveKeysBackAndForth(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		routes  [][2]int
		changes int64
	}{
		"nobody can dial it":      {[][2]int{{0, 2}, {1, 2}}, 0},
		"it can dial nobody":      {[][2]int{{2, 0}, {2, 1}}, 0},
		"it has lost one node":    {[][2]int{{0, 2}, {2, 0}}, 0},
		"it seems to have ended":  {[][2]int{{0, 2}, {1, 2}, {2, 0}, {2, 1}}, 2},
		"it has one link, inward": {[][2]int{{0, 2}, {2, 0}, {2, 1}}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f, processes := &firewall{rejects: map[[2]string]bool{}, conns: map[[2]string][]net.Conn{}}, new(writingProcesses)
				b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
				var nodes []*node
				var all []cluster.Process
				for _, name := range []string{"n1", "n2", "n3"} {
					n := b.start(t, store, name, func(cfg *cluster.Config) { f.install(cfg); cfg.Processes = processes })
					nodes, all = append(nodes, n), append(all, cluster.Process{Name: name, Instance: name + n.addr})
				}
				processes.all.Store(&all)
				waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
				synctest.Wait()
				before, key := nodes[0].ringChanges(), ownedKeys(nodes)[2]
				ownBefore := nodes[2].ringChanges()
				for range 5 {
					f.set(nodes, test.routes, true)
					time.Sleep(4 * time.Second)
					if owner, _ := nodes[0].Owner(key); owner.Name != "n3" {
						t.Fatalf("a key of the running node n3 belongs to %s", owner.Name)
					}
					f.set(nodes, test.routes, false)
					waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
				}
				if got := nodes[0].ringChanges() - before; got != test.changes {
					t.Errorf("the ring changed %d times, want %d", got, test.changes)
				}
				if got := nodes[2].ringChanges() - ownBefore; got != 0 {
					t.Errorf("the ring of the half-connected node changed %d times", got)
				}
			})
		})
	}
}

func TestNodeThatKeepsCrashingWaitsBeforeItJoins(t *testing.T) {
	t.Parallel()
	t.Run("with takeovers", func(t *testing.T) { testProbation(t, nil) })
	t.Run("next to a comet process", func(t *testing.T) {
		testProbation(t, []cluster.Node{{Name: "comet", Weight: 1, Admin: []string{"comet:1"}, Legacy: true}})
	})
}

// The other nodes can reach a restarted node before it has reached them. It must not conclude that
// it is alone and register, because its keys would then have no owner while it waits.
func TestNodeDoesNotRegisterWhileItWaitsAfterCrashes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store, nodes := startThreeNodes(t)
		nodes[2].kill()
		time.Sleep(2 * heartbeat)
		nodes[2].registry.remove()
		crashed := b.start(t, store, "n3", nil)
		time.Sleep(heartbeat)
		crashed.kill()
		time.Sleep(heartbeat)

		mayDial := make(chan struct{})
		restarted := b.startWithoutJoin(t, crashed.addr, store, "n3", func(cfg *cluster.Config) {
			hello := cfg.Self()
			hello.Instance = "third process"
			cfg.Self = func() link.Hello { return hello }
			cfg.Links.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				<-mayDial
				return b.network.dial(ctx, addr)
			}
		})
		waitFor(t, "the other nodes have links to the restarted node", func() bool {
			return restarted.links.HasLinkFrom("n1") && restarted.links.HasLinkFrom("n2")
		})
		crashed.registry.remove()
		joined := make(chan error)
		go func() { joined <- restarted.Join(t.Context()) }()
		time.Sleep(heartbeat / 4)
		close(mayDial)
		time.Sleep(5 * heartbeat)
		if got := len(nodes[0].Nodes()); got != 2 {
			t.Errorf("%d nodes are registered while the restarted node waits, want 2", got)
		}
		if err := <-joined; err != nil {
			t.Error(err)
		}
	})
}

func testProbation(t *testing.T, others []cluster.Node) {
	synctest.Test(t, func(t *testing.T) {
		b, store, nodes := startThreeNodes(t)
		key := ownedKeys(nodes)[2]
		b.change(func() { b.nodes = append(b.nodes, others...) })
		synctest.Wait()
		restart := func() (waited time.Duration) {
			nodes[2].kill()
			time.Sleep(2 * heartbeat)
			nodes[2].registry.remove()
			began := time.Now()
			nodes[2] = b.start(t, store, "n3", nil)
			waited = time.Since(began)
			waitFor(t, "the key has returned", func() bool { return nodes[2].Owns(key) && !nodes[0].Owns(key) && !nodes[1].Owns(key) })
			time.Sleep(heartbeat)
			return waited
		}
		const probation = 10 * heartbeat
		if waited := restart(); waited >= probation {
			t.Errorf("after one crash, the node joined after %v", waited)
		}
		if waited := restart(); waited < probation {
			t.Errorf("after two crashes, the node joined after %v, want at least %v", waited, probation)
		}
		time.Sleep(time.Minute)
		if waited := restart(); waited >= probation {
			t.Errorf("after a much later crash, the node joined after %v", waited)
		}
	})
}
