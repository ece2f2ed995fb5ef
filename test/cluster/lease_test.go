package cluster

import (
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// startWithUsers starts two nodes that accept the tokens of testkit.SignCentrifuge. The
// function "prepare", if not nil, may change the last member before it starts.
func startWithUsers(t *testing.T, cfg testkit.ClusterConfig, prepare func(c *testkit.Cluster, last *testkit.Member)) *testkit.Cluster {
	t.Helper()
	cfg.Nodes, cfg.Idle, cfg.Flags = 2, true, append(cfg.Flags, "--jwt.hmac-secret", testkit.JWTSecret, sessionFlag(shortSession))
	cfg.HasFaults = true
	c := testkit.NewCluster(t, cfg)
	first, last := c.Members[0], c.Members[1]
	ready := first.Launch()
	if prepare != nil {
		prepare(c, last)
	}
	last.Start()
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	c.AwaitRing(first, last)
	return c
}

// routeStore makes the members that start later reach the store through the returned proxy.
func routeStore(c *testkit.Cluster) *testkit.FaultProxy {
	if c.Postgres != nil {
		proxy := testkit.NewFaultProxy(c.T, c.Postgres.Address())
		c.Postgres = c.Postgres.Via(proxy.Addr())
		return proxy
	}
	proxy := testkit.NewFaultProxy(c.T, c.Store.Addr)
	c.Store = &server.Server{Addr: proxy.Addr()}
	return proxy
}

// deleteAt sends a DELETE request that must succeed, and returns the nodes that it reports missing.
func deleteAt(n *testkit.Node, path string) []string {
	n.T.Helper()
	response := testkit.DoHTTP(n.T, "DELETE", n.AdminURL(path), "")
	if response.Status != http.StatusOK {
		n.T.Fatalf("DELETE %s: %d %s", path, response.Status, response.Body)
	}
	return testkit.ParseJSON[struct{ Missing []string }](n.T, response).Missing
}

// deleteEverywhere repeats a DELETE request until no node is missing, as a backend does.
func deleteEverywhere(n *testkit.Node, path string) {
	n.T.Helper()
	testkit.Eventually(n.T, "DELETE "+path+" reaches all nodes", func() bool { return len(deleteAt(n, path)) == 0 })
}

func expectMissing(n *testkit.Node, path string, want ...string) {
	n.T.Helper()
	if got := deleteAt(n, path); !slices.Equal(got, want) {
		n.T.Errorf("DELETE %s reports %q as missing, want %q", path, got, want)
	}
}

func awaitReadiness(m *testkit.Member, status int) {
	m.T.Helper()
	if !testkit.Poll(func() bool { return m.Readyz().Status == status }) {
		m.T.Fatalf("/readyz of %s answers %+v, want %d; its log:\n%s", m.Name, m.Readyz(), status, m.Stderr)
	}
}

// A ban succeeds while a node is frozen. When the node resumes, it finds later messages in the store
// and requests in its sockets, and must pass on none of the messages.
func TestFrozenNodeDeliversNothingAfterBan(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startWithUsers(t, testkit.ClusterConfig{Registry: storeRegistry, Flags: []string{"--auth", "token"}}, nil)
	healthy, frozen := c.Members[0], c.Members[1]
	keys, tokens := c.KeysOfAll(c.Members...), map[string]string{}
	var conns, readers []*testkit.RawConn
	for _, key := range keys {
		tokens[key] = testkit.SignCentrifuge(t, testkit.JWTSecret, key, time.Hour)
		reader := frozen.DialPublic()
		reader.Send(testkit.EncodeCommand("AUTH", key, tokens[key]))
		reader.Expect("+OK\r\n")
		readers = append(readers, reader)
		conns = append(conns, frozen.Subscribe(key, tokens[key], "1"), reader)
	}

	resume := frozen.Suspend()
	defer resume()
	expectMissing(healthy.Node, "/v1/users/42/tokens", frozen.Name)
	deleteEverywhere(healthy.Node, "/v1/users/42/tokens")
	c.AwaitRing(healthy)
	for i, key := range keys {
		healthy.Push(key, `"secret"`, "")
		readers[i].Send(testkit.EncodeCommand("XREAD", "STREAMS", key, "0"))
		late, history := frozen.DialPublic(), frozen.DialPublic()
		late.Send(testkit.EncodeCommand("sub", key, "60", tokens[key], "1", "0"))
		history.Send("GET /1/msg/get?m=0&k=" + key + "&token=" + tokens[key] + " HTTP/1.0\r\n\r\n")
		conns = append(conns, late, history)
	}
	resume()
	for i, conn := range conns {
		if got := readUntilClosed(t, conn); strings.Contains(got, "secret") {
			t.Errorf("connection %d of the banned user got %q", i, got)
		}
	}
	awaitReadiness(frozen, http.StatusOK)
	token := frozen.RegisterToken(keys[0], "")
	other := frozen.Subscribe(keys[0], token, "1", "0")
	if m := other.Next(); string(m.Msg) != `"secret"` {
		t.Errorf("another client got %s", m.Msg)
	}
}

// readUntilClosed returns what arrives until the node closes or resets the connection.
func readUntilClosed(t *testing.T, conn *testkit.RawConn) string {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(testkit.WaitTimeout))
	got, err := io.ReadAll(conn)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the connection is still open, and got %q", got)
	}
	return string(got)
}

// A node that loses the store or the registry on its own sends its clients to the other nodes, which
// take over its keys. It comes back by itself.
func TestCutOffNodeSendsItsClientsAway(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	external := func(start func(*testing.T) *testkit.RegistryServer, losesStore bool) func(*testing.T) (*testkit.Cluster, *testkit.FaultProxy) {
		return func(t *testing.T) (c *testkit.Cluster, cut *testkit.FaultProxy) {
			srv := start(t)
			cfg := testkit.ClusterConfig{Registry: func(*testkit.Cluster) string { return srv.Setting() }}
			c = startWithUsers(t, cfg, func(c *testkit.Cluster, last *testkit.Member) {
				if losesStore {
					cut = routeStore(c)
					return
				}
				cut = testkit.NewFaultProxy(t, srv.Addr)
				last.Flags = []string{"--cluster.registry", srv.SettingThrough(cut)}
			})
			return c, cut
		}
	}
	withoutStore := func(t *testing.T, cfg testkit.ClusterConfig) (c *testkit.Cluster, cut *testkit.FaultProxy) {
		c = startWithUsers(t, cfg, func(c *testkit.Cluster, _ *testkit.Member) { cut = routeStore(c) })
		return c, cut
	}
	for name, start := range map[string]func(*testing.T) (*testkit.Cluster, *testkit.FaultProxy){
		"redis": func(t *testing.T) (*testkit.Cluster, *testkit.FaultProxy) {
			return withoutStore(t, testkit.ClusterConfig{Registry: storeRegistry})
		},
		"postgres": func(t *testing.T) (*testkit.Cluster, *testkit.FaultProxy) {
			return withoutStore(t, testkit.ClusterConfig{Registry: storeRegistry, Postgres: server.SharedPostgres(t)})
		},
		"redis with a static list": func(t *testing.T) (*testkit.Cluster, *testkit.FaultProxy) {
			return withoutStore(t, testkit.ClusterConfig{})
		},
		"redis with etcd": external(testkit.StartEtcd, true),
		"etcd":            external(testkit.StartEtcd, false),
		"zookeeper":       external(testkit.StartZooKeeper, false),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, cut := start(t)
			healthy, lone := c.Members[0], c.Members[1]
			keys := c.KeysOfAll(c.Members...)
			moving := []*testClient{startClient(c, resumingProtocols()[0], keys[0], lone, healthy), startClient(c, resumingProtocols()[1], keys[1], lone, healthy)}
			staying := startClient(c, resumingProtocols()[0], keys[1], healthy)

			if name == "zookeeper" {
				cut.Cut() // Hold would let the heartbeats of the session through.
			} else {
				cut.Hold()
			}
			awaitReadiness(lone, http.StatusServiceUnavailable)
			c.AwaitRing(healthy)
			for _, key := range keys {
				healthy.Push(key, `"later"`, "")
			}
			for _, d := range append(moving, staying) {
				testkit.Eventually(t, d.name+" gets the message", func() bool { return len(d.messages()) == 1 })
			}
			expectNoReconnects(t, staying)
			deleteEverywhere(healthy.Node, "/v1/users/42/connections")

			cut.Release()
			c.AwaitRing(c.Members...)
			awaitReadiness(lone, http.StatusOK)
			lone.ExpectDelivery(c.KeysOf(lone, 2)[1])
		})
	}
}

// Nodes that have lost only their links keep their clients, read each other's messages from the
// store, and say that a request has not reached the other node.
func TestUnlinkedNodesReadEachOthersMessages(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, registry := range map[string]func(*testkit.Cluster) string{"store": storeRegistry, "static": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startWithUsers(t, testkit.ClusterConfig{Registry: registry}, nil)
			first, second := c.Members[0], c.Members[1]
			key := c.KeyOf(first)
			conn := second.Subscribe(key, "", "1")
			first.Proxy.Cut()
			second.Proxy.Cut()
			for _, payload := range []string{"1", "2", "3"} {
				first.Push(key, payload, "")
				if m := conn.Next(); string(m.Msg) != payload {
					t.Fatalf("got %s, want %s", m.Msg, payload)
				}
			}
			expectMissing(first.Node, "/v1/users/42/connections", second.Name)
		})
	}
}

// A standby is in no ring, and no node has a link to it.
func TestRequestsReachStandby(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, testkit.ClusterConfig{Registry: storeRegistry, Flags: []string{"--auth", "token"}}, nil)
	standby := &testkit.Member{Cluster: c, Name: c.Members[1].Name, Addrs: testkit.FreeAddresses(t)}
	standby.Proxy = testkit.NewFaultProxy(t, standby.Addrs[1])
	standby.Start()
	for _, asking := range c.Members {
		user := standby.Subscribe("k", testkit.SignCentrifuge(t, testkit.JWTSecret, "k", time.Hour), "1")
		deleteEverywhere(asking.Node, "/v1/users/42/connections")
		readUntilClosed(t, user)

		token := asking.RegisterToken("k", "")
		conn := standby.Subscribe("k", token, "1")
		deleteEverywhere(asking.Node, "/v1/keys/k/tokens")
		readUntilClosed(t, conn)
		standby.ExpectTokenRejected("k", token, "-a\r\n")
	}
	conn := c.Members[1].Subscribe("k", standby.RegisterToken("k", ""), "1")
	deleteEverywhere(standby.Node, "/v1/keys/k/connections")
	readUntilClosed(t, conn)
}

func TestNodeWithoutClusterReportsOtherNodeOfItsStore(t *testing.T) {
	t.Parallel()
	flags := append(testkit.StoreFlags(t, "redis"), "--jwt.hmac-secret", testkit.JWTSecret)
	first := testkit.StartNode(t, append(flags, "--node", "first")...)
	second := testkit.StartNode(t, append(flags, "--node", "second")...)
	expectMissing(first, "/v1/users/42/connections", "second")
	expectMissing(second, "/v1/keys/k/connections", "first")
	if err := second.Stop(); err != nil {
		t.Fatal(err)
	}
	deleteEverywhere(first, "/v1/users/42/connections")
}
