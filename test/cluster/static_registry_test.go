package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// staticRegistryOf returns a static registry with the given members.
func staticRegistryOf(members ...*testkit.Member) string {
	return (&testkit.Cluster{Members: members}).StaticRegistry()
}

// startWith starts m with the given value of cluster.registry. If m is running, startWith stops it
// first.
func startWith(m *testkit.Member, registry string) {
	m.Cluster.T.Helper()
	if m.Node != nil {
		if err := m.Stop(); err != nil {
			m.Cluster.T.Fatal(err)
		}
	}
	m.Flags = []string{"--cluster.registry", registry}
	m.Start()
}

// expectNotAdmitted waits until m is not ready for the given reason, and checks that it
// acknowledges no push.
func expectNotAdmitted(m *testkit.Member, reason string) {
	t := m.Cluster.T
	t.Helper()
	testkit.Eventually(t, m.Name+" is not ready because of "+reason, func() bool {
		a := m.Readyz()
		return a.Status == http.StatusServiceUnavailable && strings.Contains(a.Body, reason)
	})
	// A node without a ring lets each push wait for store_timeout.
	var pushes sync.WaitGroup
	for i := range 20 {
		pushes.Go(func() {
			if m.TryPush(fmt.Sprint("k", i), "1", "?expire=0") == nil {
				t.Errorf("%s is not admitted, but acknowledged a push", m.Name)
			}
		})
	}
	pushes.Wait()
}

// expectInStatus waits until the status of m contains text.
func expectInStatus(m *testkit.Member, text string) {
	m.Cluster.T.Helper()
	var last string
	if !testkit.Poll(func() bool {
		last = testkit.DoHTTP(m.Cluster.T, http.MethodGet, m.AdminURL("/v1/status"), "").Body
		return strings.Contains(last, text)
	}) {
		m.Cluster.T.Fatalf("the status of %s does not contain %q: %s", m.Name, text, last)
	}
}

// expectOneRing waits until all members are ready and name the same owners. It then checks that
// unstored messages that are pushed to any member reach a subscriber of the first member.
func expectOneRing(t *testing.T, members ...*testkit.Member) {
	t.Helper()
	const keys = 40
	testkit.Eventually(t, "all nodes have the same ring", func() bool {
		if slices.ContainsFunc(members, func(m *testkit.Member) bool { return m.Readyz().Status != http.StatusOK }) {
			return false
		}
		owners := map[string]bool{}
		for i := range keys {
			want, _ := members[0].OwnerOf(fmt.Sprint("k", i))
			owners[want] = true
			for _, m := range members[1:] {
				if got, err := m.OwnerOf(fmt.Sprint("k", i)); err != nil || got != want {
					return false
				}
			}
		}
		return len(owners) == len(members)
	})
	for i := range keys {
		key := fmt.Sprint("k", i)
		p := members[0].Subscribe(key, "", "1")
		for _, m := range members {
			m.Push(key, `"`+m.Name+`"`, "?expire=0")
			if got := p.ReadMessage(); !strings.Contains(got, m.Name) {
				t.Fatalf("%s: received %s, want the push to %s", key, got, m.Name)
			}
		}
	}
}

// forEachVersionMix runs test with three members, n1, n2 and n3, that are not started yet. In one
// run, all members use the binary under test. There is one more run for each entry of mixes, in
// which the members that the entry names use the latest released version.
func forEachVersionMix(t *testing.T, mixes []string, test func(t *testing.T, n1, n2, n3 *testkit.Member)) {
	t.Parallel()
	for _, old := range append(mixes, "none") {
		t.Run("released: "+old, func(t *testing.T) {
			t.Parallel()
			testenv.Slow(t)
			c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Idle: true})
			for _, m := range c.Members {
				if strings.Contains(old, m.Name) {
					m.Binary = server.Released(t)
				}
			}
			test(t, c.Members[0], c.Members[1], c.Members[2])
		})
	}
}

func TestNodeWithLongerListJoinsWhenAllListIt(t *testing.T) {
	forEachVersionMix(t, []string{"n1 n2", "n3"}, func(t *testing.T, n1, n2, n3 *testkit.Member) {
		startWith(n1, staticRegistryOf(n1, n2))
		startWith(n2, staticRegistryOf(n1, n2))
		startWith(n3, staticRegistryOf(n1, n2, n3))
		expectNotAdmitted(n3, "node n3 is not in the list of node n")
		expectInStatus(n3, "node n3 is not in the list of node n")
		expectInStatus(n1, "refuses running nodes that are not in its cluster.registry: n3.")
		expectOneRing(t, n1, n2)

		startWith(n1, staticRegistryOf(n1, n2, n3))
		startWith(n2, staticRegistryOf(n1, n2, n3))
		expectOneRing(t, n1, n2, n3)
	})
}

func TestNodeWithShorterListJoinsWhenTheUnlistedNodeStops(t *testing.T) {
	forEachVersionMix(t, []string{"n2 n3"}, func(t *testing.T, n1, n2, n3 *testkit.Member) {
		n1.Cluster.StartAll()
		startWith(n1, staticRegistryOf(n1, n2))
		expectNotAdmitted(n1, "node n3 is not in the list of node n1, and owns keys")
		expectOneRing(t, n2, n3)

		if err := n3.Stop(); err != nil {
			t.Fatal(err)
		}
		expectOneRing(t, n1, n2)
		startWith(n2, staticRegistryOf(n1, n2))
		expectOneRing(t, n1, n2)
	})
}

func TestNodeIsAddedAsTheManualSays(t *testing.T) {
	forEachVersionMix(t, []string{"n1 n3"}, func(t *testing.T, n1, n2, n3 *testkit.Member) {
		startWith(n1, staticRegistryOf(n1, n2))
		startWith(n2, staticRegistryOf(n1, n2))
		for _, m := range []*testkit.Member{n1, n2} {
			startWith(m, staticRegistryOf(n1, n2, n3))
			expectOneRing(t, n1, n2)
		}
		startWith(n3, staticRegistryOf(n1, n2, n3))
		expectOneRing(t, n1, n2, n3)
	})
}

func TestNodeWithWrongAddressInItsListDoesNotJoin(t *testing.T) {
	forEachVersionMix(t, nil, func(t *testing.T, n1, n2, n3 *testkit.Member) {
		n1.Start()
		n2.Start()
		startWith(n3, staticRegistryOf(n1, n3)+",n2="+testenv.FreeAddress(t))
		expectInStatus(n3, "node n2 owns keys and is not linked with this one")
		expectInStatus(n1, "The cluster.registry of n3 differs from that of n1. Only the former has n2=")
		expectOneRing(t, n1, n2)
	})
}

func TestListsWithDifferentWeights(t *testing.T) {
	forEachVersionMix(t, []string{"n1"}, func(t *testing.T, n1, n2, _ *testkit.Member) {
		startWith(n1, staticRegistryOf(n1, n2))
		startWith(n2, staticRegistryOf(n1, n2)+"*3")
		expectOneRing(t, n1, n2)
		expectInStatus(n1, "Only the former has n2="+n2.Proxy.Addr()+"*3.")
	})
}

// Each node starts while it cannot reach the other, so both own all keys.
func TestOneOfTwoOwnersWithDifferentListsYields(t *testing.T) {
	forEachVersionMix(t, nil, func(t *testing.T, n1, n2, _ *testkit.Member) {
		n2.Proxy.Cut()
		startWith(n1, staticRegistryOf(n1, n2))
		startWith(n2, staticRegistryOf(n2))
		n2.Proxy.Release()
		expectNotAdmitted(n2, "node n1 is not in the list of node n2, and owns keys")
		expectOneRing(t, n1)
	})
}

func TestDisjointListsAreReported(t *testing.T) {
	forEachVersionMix(t, []string{"n1"}, func(t *testing.T, n1, n2, _ *testkit.Member) {
		startWith(n1, staticRegistryOf(n1))
		startWith(n2, staticRegistryOf(n2))
		expectInStatus(n2, "node n1 at "+n1.Proxy.Addr()+" uses the same Redis and redis.prefix, and is not in the list of cluster.registry")
	})
}
