package cluster

import (
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// checkedBalancer is an HAProxy in front of the nodes of a cluster. It checks /readyz of each node
// ten times per second, and counts how often each node was not ready.
type checkedBalancer struct {
	t          *testing.T
	clientAddr string // the address for clients
	pushAddr   string // the address for pushes
	statsAddr  string
}

// closeSessionsWhenDown is the HAProxy option that closes all connections to a node that is not
// ready.
const closeSessionsWhenDown = "on-marked-down shutdown-sessions"

// startCheckedBalancer starts a checkedBalancer and waits until it has found all nodes ready.
func startCheckedBalancer(c *testkit.Cluster, serverOptions string) *checkedBalancer {
	c.T.Helper()
	at := testkit.FreeAddresses(c.T)
	b := &checkedBalancer{t: c.T, clientAddr: at[0], pushAddr: at[1], statsAddr: at[2]}
	text := new(strings.Builder)
	fmt.Fprintf(text, "defaults\n  mode http\n  timeout connect 5s\n  timeout client 60s\n  timeout server 60s\n  timeout check 20s\n"+
		"  option httpchk GET /readyz\n  default-server inter 100ms fall 2 rise 1 %s\n"+
		"listen stats\n  bind %s\n  stats enable\n  stats uri /\n", serverOptions, b.statsAddr)
	writeBalancerSection(c, text, "backends", b.pushAddr, func(i int) string { return c.Members[i].Addrs[1] })
	writeBalancerSection(c, text, "devices", b.clientAddr, func(i int) string { return c.Members[i].Addrs[0] })
	// This line applies to the last section, which is the one for clients.
	text.WriteString("  mode tcp\n")
	testkit.RunHAProxy(c.T, text.String(), b.statsAddr)
	testkit.Eventually(c.T, "haproxy has checked all nodes", func() bool {
		servers := b.servers()
		return len(servers) == 2*len(c.Members) && !slices.ContainsFunc(servers, func(s serverStats) bool { return s.status != "UP" || s.checkStatus != "L7OK" })
	})
	return b
}

// serverStats holds HAProxy's statistics for a node. Each node has one entry for clients and one
// for pushes.
type serverStats struct {
	proxy, name, status string
	checkStatus         string // the result of the last health check
	downCount           string // how often the node was marked down
	sessions            string // how many sessions were sent to the node
}

func (b *checkedBalancer) servers() (all []serverStats) {
	resp, err := http.Get("http://" + b.statsAddr + "/;csv")
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	rows, err := csv.NewReader(resp.Body).ReadAll()
	if err != nil || len(rows) == 0 {
		return nil
	}
	at := func(row []string, column string) string { return row[slices.Index(rows[0], column)] }
	for _, row := range rows[1:] {
		if name := at(row, "svname"); name != "FRONTEND" && name != "BACKEND" {
			all = append(all, serverStats{at(row, "# pxname"), name, at(row, "status"), at(row, "check_status"), at(row, "chkdown"), at(row, "stot")})
		}
	}
	return all
}

// expectAllUp fails the test if the balancer has ever marked a node down.
func (b *checkedBalancer) expectAllUp() {
	b.t.Helper()
	for _, s := range b.servers() {
		if s.status != "UP" || s.downCount != "0" {
			b.t.Errorf("%s for %s has the status %s and was down %s times, want it always up", s.name, s.proxy, s.status, s.downCount)
		}
	}
}

// subscribe connects a subscriber of key through the balancer.
func (b *checkedBalancer) subscribe(key string) *testkit.RawConn {
	b.t.Helper()
	p := testkit.Dial(b.t, b.clientAddr)
	p.Send(testkit.EncodeCommand("sub", key, "60", "", "1"))
	p.Expect("+h\r\n")
	return p
}

// push pushes a message through the balancer. The parameter "expire" is how long the message is
// stored, in seconds. With 0, the message is not stored.
func (b *checkedBalancer) push(key, payload string, expire int) testkit.Response {
	b.t.Helper()
	return testkit.DoHTTP(b.t, "POST", fmt.Sprintf("http://%s/v1/push/%s?expire=%d", b.pushAddr, key, expire), payload)
}

// expectDelivery pushes an unstored message through the balancer and waits until each subscriber
// has received it. It skips earlier messages.
func (b *checkedBalancer) expectDelivery(key, payload string, subscribers ...*testkit.RawConn) {
	b.t.Helper()
	if a := b.push(key, payload, 0); a.Status != http.StatusOK {
		b.t.Fatalf("push to %s, not stored: %d %s", key, a.Status, a.Body)
	}
	for _, p := range subscribers {
		p.SetDeadline(time.Now().Add(testkit.WaitTimeout))
		for !strings.Contains(p.ReadMessage(), payload) {
		}
	}
}

// A balancer keeps using all nodes while the registry or Redis is down, even for longer than its
// health checks take. Subscribers stay connected, new ones can connect, and unstored messages are
// delivered. While Redis is down, stored pushes fail with a retry time. They work again as soon as
// Redis is back.
func TestBalancerKeepsNodesDuringRegistryOrStoreOutage(t *testing.T) {
	t.Parallel()
	registry := func(start func(*testing.T) *testkit.RegistryServer) func(*testing.T) (testkit.ClusterConfig, func(*testkit.Cluster) func()) {
		return func(t *testing.T) (testkit.ClusterConfig, func(*testkit.Cluster) func()) {
			srv := start(t)
			return faultFree(func(*testkit.Cluster) string { return srv.Setting() }, sessionFlag(shortSession)), func(*testkit.Cluster) func() {
				srv.Kill()
				return srv.MustRestart
			}
		}
	}
	store := func(*testing.T) (testkit.ClusterConfig, func(*testkit.Cluster) func()) {
		return testkit.ClusterConfig{HasFaults: true, Flags: []string{sessionFlag(shortSession)}}, func(c *testkit.Cluster) func() {
			c.Store.Kill()
			return c.Store.MustRestart
		}
	}
	for _, tt := range []struct {
		name, says string
		prepare    func(*testing.T) (testkit.ClusterConfig, func(*testkit.Cluster) func())
	}{{"zookeeper", "registry: ", registry(testkit.StartZooKeeper)}, {"etcd", "registry: ", registry(testkit.StartEtcd)}, {"redis", "store: ", store}} {
		t.Run(tt.name, func(t *testing.T) {
			repeatsOnZooKeeper(t, tt.name)
			t.Parallel()
			cfg, stop := tt.prepare(t)
			c := testkit.NewCluster(t, cfg)
			b := startCheckedBalancer(c, closeSessionsWhenDown)
			keys, subscribers := c.KeysOfAll(c.Members...), map[string][]*testkit.RawConn{}
			for _, key := range keys {
				for range c.Members {
					subscribers[key] = append(subscribers[key], b.subscribe(key))
				}
				if a := b.push(key, `"stored"`, 60); a.Status != http.StatusOK {
					t.Fatalf("stored push: %d %s", a.Status, a.Body)
				}
			}
			round := 0
			resume := func() {
				round++
				for _, key := range keys {
					b.expectDelivery(key, fmt.Sprintf(`"round %d"`, round), subscribers[key]...)
				}
			}
			resume()

			start := stop(c)
			c.ExpectReady(tt.says)
			const pause = 100 * time.Millisecond // the pause between two rounds of pushes
			for outageStart := time.Now(); time.Since(outageStart) < shortSession*3/2; time.Sleep(pause) {
				resume()
				key := keys[round%len(keys)]
				late := b.subscribe(key)
				b.expectDelivery(key, fmt.Sprintf(`"late %d"`, round), late)
				a := b.push(key, `"stored"`, 60)
				if tt.name != "redis" && a.Status != http.StatusOK {
					t.Errorf("stored push while the registry is down: %d %s", a.Status, a.Body)
				}
				if tt.name == "redis" && (a.Status != http.StatusServiceUnavailable || a.Header.Get("Retry-After") == "") {
					t.Errorf("stored push while Redis is down: %d %s, Retry-After %q; want 503, and when to try again", a.Status, a.Body, a.Header.Get("Retry-After"))
				}
				late.Close()
			}
			start()
			c.ExpectReady("")
			for _, key := range keys {
				testkit.Eventually(t, "stored pushes work again", func() bool { return b.push(key, `"again"`, 60).Status == http.StatusOK })
			}
			for back := time.Now(); time.Since(back) < shortSession*5/4; time.Sleep(pause) {
				resume()
			}
			b.expectAllUp()
		})
	}
}

// A balancer sends no new connections to a draining node. Clients see no errors, because
// drain_delay is longer than the health checks take.
func TestBalancerAvoidsDrainedNode(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, faultFree(nil, "--drain-delay", "2s"))
	b := startCheckedBalancer(c, "")
	drained := c.Members[0]
	drained.Drain("POST", http.StatusOK)
	of := func(name string) (s []serverStats) {
		return slices.DeleteFunc(b.servers(), func(s serverStats) bool { return s.name != name })
	}
	isDown := func(s serverStats) bool { return strings.HasPrefix(s.status, "DOWN") }
	testkit.Eventually(t, "the balancer finds the node not ready", func() bool {
		s := of(drained.Name)
		return len(s) == 2 && isDown(s[0]) && isDown(s[1])
	})
	before := of(drained.Name)
	for _, key := range c.KeysOfAll(c.Members...) {
		for range 2 * len(c.Members) {
			b.expectDelivery(key, `"hello"`, b.subscribe(key))
		}
	}
	for i, s := range of(drained.Name) {
		if s.sessions != before[i].sessions {
			t.Errorf("%s got %s sessions, and %s more since it was found not ready", s.name, before[i].sessions, s.sessions)
		}
	}
}

// Three nodes are restarted one after another behind a balancer that notices each drain within
// drain_delay. No push fails, and no new connection is rejected.
func TestRollingRestartBehindBalancerCausesNoErrors(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, faultFree(nil, "--drain-delay", "2s"))
	b := startCheckedBalancer(c, "")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var using sync.WaitGroup
	var done [2]atomic.Int64 // counts of pushes and of connections
	repeat := func(what int, once func() error) {
		using.Go(func() {
			for ctx.Err() == nil {
				if err := once(); err != nil {
					t.Errorf("%s: %v", []string{"push", "connect"}[what], err)
				}
				done[what].Add(1)
				time.Sleep(5 * time.Millisecond) // This sets the rate of the load.
			}
		})
	}
	for _, key := range c.KeysOfAll(c.Members...) {
		for _, expire := range []int{0, 60} {
			// Each simulated backend has its own HTTP client, so that it reuses its connection.
			backend := &http.Client{Timeout: testkit.WaitTimeout, Transport: new(http.Transport)}
			defer backend.CloseIdleConnections()
			repeat(0, func() error { return b.tryPush(backend, key, expire) })
		}
		repeat(1, func() error { return b.trySubscribe(key) })
	}
	for _, m := range c.Members {
		if err := m.Stop(); err != nil {
			t.Errorf("%s ended with %v\n%s", m.Name, err, m.Stderr)
		}
		m.Start()
		testkit.Eventually(t, "the balancer sends clients to the node again", func() bool {
			return !slices.ContainsFunc(b.servers(), func(s serverStats) bool { return s.status != "UP" })
		})
	}
	stop()
	using.Wait()
	t.Logf("%d pushes and %d connections during three restarts", done[0].Load(), done[1].Load())
}

// tryPush is like push, but returns an error, so any goroutine may call it.
func (b *checkedBalancer) tryPush(backend *http.Client, key string, expire int) error {
	resp, err := backend.Post(fmt.Sprintf("http://%s/v1/push/%s?expire=%d", b.pushAddr, key, expire), "", strings.NewReader("1"))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s, %v", resp.Status, body, err)
	}
	return nil
}

// trySubscribe subscribes to key through the balancer and then disconnects.
func (b *checkedBalancer) trySubscribe(key string) error {
	conn, err := net.DialTimeout("tcp", b.clientAddr, testkit.WaitTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(testkit.WaitTimeout)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, testkit.EncodeCommand("sub", key, "60", "", "1")); err != nil {
		return err
	}
	answer := make([]byte, len("+h\r\n"))
	if n, err := io.ReadFull(conn, answer); string(answer) != "+h\r\n" {
		return fmt.Errorf("subscribe to %s: %q, %v", key, answer[:n], err)
	}
	return nil
}
