package apps

import (
	"fmt"
	"net/http"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func startPresenceCluster(t *testing.T, withEtcd bool, flags ...string) *testkit.Cluster {
	t.Helper()
	cfg := testkit.ClusterConfig{HasFaults: true, Flags: append(presenceFlags(), flags...)}
	if withEtcd {
		cfg.Registry = func(*testkit.Cluster) string { return testkit.StartEtcd(t).Setting() }
	}
	return testkit.NewCluster(t, cfg)
}

// awaitMirrored waits until m has a copy of the given number of members of other nodes.
func awaitMirrored(m *testkit.Member, members int) {
	m.T.Helper()
	testkit.Eventually(m.T, fmt.Sprintf("%s mirrors %d members", m.Name, members), func() bool {
		return m.MetricValue("gopush_presence_mirrored_members") == float64(members)
	})
}

func TestPresenceThroughSDKsOnThreeNodes(t *testing.T) {
	t.Parallel()
	nodes := startPresenceCluster(t, false).Members
	exercisePresence(t, nodes[0].Public[0], nodes[1].Public[0], nodes[2].Public[0])
}

func TestPresenceBesideAReleasedNode(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true, Flags: presenceFlags()})
	nodes := c.Members
	nodes[1].Binary = server.Released(t)
	c.StartAll()
	exercisePresence(t, nodes[0].Public[0], nodes[1].Public[0], nodes[2].Public[0])
}

func TestMembersOfKilledOwnerLeave(t *testing.T) {
	t.Parallel()
	for name, withEtcd := range map[string]bool{"static": false, "etcd": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startPresenceCluster(t, withEtcd)
			var owner *testkit.Member
			var others []*testkit.Member
			for _, m := range c.Members {
				if m.Name == testkit.RingOf(c.Members).Owner(presenceRoom) {
					owner = m
				} else {
					others = append(others, m)
				}
			}
			// One member is there before the listeners, and one comes after them.
			early := enterRoom(t, "go-json", owner.Public[0], "early", false)
			ann := enterRoom(t, "js-json", others[0].Public[0], "ann", true)
			bob := enterRoom(t, "go-protobuf", others[1].Public[0], "bob", true)
			late := enterRoom(t, "go-json", owner.Public[0], "late", false)
			awaitMirrored(others[0], 3)
			awaitMirrored(others[1], 3)

			owner.Kill()
			for _, m := range []roomMember{ann, bob} {
				m.expectEvents("leave", early, late)
				m.expectPresence(2, ann, bob)
			}
		})
	}
}

func TestPresenceSurvivesBrokenLinkAndQuickRestart(t *testing.T) {
	t.Parallel()
	// The node stays registered throughout, so only its answers can reveal the changes.
	c := startPresenceCluster(t, true, "--cluster.session-timeout", "5m")
	n1, n2 := c.Members[0], c.Members[1]
	ann := enterRoom(t, "go-json", n1.Public[0], "ann", true)
	bob := enterRoom(t, "go-json", n2.Public[0], "bob", false)
	stays := enterRoom(t, "go-json", n2.Public[0], "stays", false)
	ann.expectEvents("join", ann, bob, stays)

	n2.Proxy.Cut()
	expectPresenceError(t, askPresence(n1.Node, presenceRoom, ""), http.StatusServiceUnavailable, `node \"n2\" has not answered`)
	bob.Do(testkit.CentrifugeRequest{Do: "disconnect"})
	eve := enterRoom(t, "go-json", n2.Public[0], "eve", false)
	n2.Proxy.Release()
	ann.expectEvents("join", ann, bob, stays, eve)
	ann.expectEvents("leave", bob)
	ann.expectPresence(3, ann, stays, eve)

	n2.Kill()
	n2.Launch()
	ann.expectEvents("leave", bob, stays, eve)
}

func TestMembersOfDrainingNodeStayUntilTheyAreDisconnected(t *testing.T) {
	t.Parallel()
	c := startPresenceCluster(t, true, "--drain-rate", "1", "--drain-timeout", "10m")
	n1, n2 := c.Members[0], c.Members[1]
	const members = 200
	conns := make([]*testkit.RawConn, members)
	for i := range conns {
		conns[i] = n2.Subscribe(presenceRoom)
	}
	n1.Subscribe(presenceRoom)
	watcher := testkit.OpenStream(t, n1.Admin[0], "/v1/sub/"+presenceRoom+"?join_leave=1")
	awaitMirrored(n1, members)

	n2.Drain("POST", http.StatusOK)
	c.AwaitRingOn(n1, n1, c.Members[2])
	// The node disconnects one client per second, so most are still there.
	var got testkit.Response
	answersAtOnce(func() bool { got = askPresence(n1.Node, presenceRoom, ""); return got.Status == http.StatusOK })
	if page := testkit.ParseJSON[presencePage](t, got); page.NumClients < 2 {
		t.Errorf("the room has %d members during the drain, want those of the draining node too", page.NumClients)
	}
	for _, conn := range conns {
		conn.Close()
	}
	left := map[string]bool{}
	for len(left) < members {
		if e := nextPresenceLine(t, watcher); e.Leave != nil && left[e.Leave.Client] {
			t.Fatalf("the client %s has left twice", e.Leave.Client)
		} else if e.Leave != nil {
			left[e.Leave.Client] = true
		}
	}
	n2.Kill()
	awaitPresenceCount(n1.Node, presenceRoom, 1)
}
