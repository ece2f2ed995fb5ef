package node

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// After SIGTERM, the node sends a slow subscriber its pending messages before it disconnects it.
func TestShutdownFlushesPendingMessages(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--max-pending-bytes", "64MiB", "--shutdown-timeout", "20s"}, func(t *testing.T, n *testkit.Node) {
		// Together these messages do not fit into the socket buffers of a client that does not
		// read.
		const count, size = 16, 512 << 10
		p, web, quick := n.Subscribe("k", "", "1"), n.SubscribeWS("k", "&ver=1"), n.SubscribeWS("other", "")
		pushLarge(n, "k", count, size)
		ended := make(chan error, 1)
		go func() { ended <- n.Terminate() }()
		// The node is now stopping, and the two subscribers of "k" have read nothing yet.
		quick.ExpectClose(1001)
		quick.Close()
		for i := range count {
			expectNumber(t, p.Next(), i)
			expectNumber(t, web.Next(), i)
		}
		p.ExpectEnd("")
		web.ExpectClose(1001)
		p.Close()
		web.Close()
		if err := <-ended; err != nil {
			t.Errorf("ended with %v, want 0\n%s", err, n.Stderr)
		}
	})
}

// pushLarge pushes count numbered unstored messages of more than size bytes each.
func pushLarge(n *testkit.Node, key string, count, size int) {
	n.T.Helper()
	payload := strings.Repeat("x", size)
	for i := range count {
		n.Push(key, fmt.Sprintf(`"%d %s"`, i, payload), "?expire=0")
	}
}

func expectNumber(t *testing.T, m testkit.SubscriberMessage, number int) {
	t.Helper()
	if want := fmt.Sprintf(`"%d x`, number); !strings.HasPrefix(string(m.Msg), want) {
		t.Fatalf("got %.20s, want %s…", m.Msg, want)
	}
}

// During a shutdown, the node waits up to shutdown_timeout for a slow subscriber that keeps
// reading.
func TestShutdownWaitsForSlowReader(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--max-pending-bytes", "64MiB", "--shutdown-timeout", "20s")
	const count, size, pace = 30, 1000 << 10, 250 * time.Millisecond
	p, quick := n.Subscribe("k", "", "1"), n.SubscribeWS("other", "")
	p.SetReadBuffer(64 << 10) // A small buffer keeps the remaining messages in the node.
	pushLarge(n, "k", count, size)
	ended := make(chan error, 1)
	go func() { ended <- n.Terminate() }()
	quick.ExpectClose(1001)
	quick.Close()
	slow := time.NewTicker(pace)
	defer slow.Stop()
	for i := range count {
		<-slow.C
		expectNumber(t, p.Next(), i)
	}
	p.ExpectEnd("")
	p.Close()
	if err := <-ended; err != nil {
		t.Errorf("ended with %v, want 0\n%s", err, n.Stderr)
	}
}

// Clients that do not read cannot delay a shutdown. The node exits in time, with code 0.
func TestShutdownEndsInTime(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachEngine(t, []string{"--max-pending-bytes", "64MiB", "--shutdown-timeout", "1s"}, func(t *testing.T, n *testkit.Node) {
		stuck, web := n.Subscribe("k"), n.SubscribeWS("other", "")
		pushLarge(n, "k", 24, 512<<10)
		silent, half := testkit.Dial(t, n.Public[0]), testkit.Dial(t, n.Admin[0])
		half.Send("POST /v1/push/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\n12345")
		testkit.Eventually(t, "all connections are open", func() bool { return n.MetricValue("gopush_connections") >= 3 })
		begin := time.Now()
		if err := n.Stop(); err != nil {
			t.Errorf("ended with %v, want 0\n%s", err, n.Stderr)
		}
		if took := time.Since(begin); took > testkit.WaitTimeout/2 {
			t.Errorf("ended after %v with shutdown_timeout = 1s", took)
		}
		web.ExpectClose(1001)
		for _, p := range []*testkit.RawConn{stuck, silent, half} {
			if _, err := io.Copy(io.Discard, p); err != nil && strings.Contains(err.Error(), "timeout") {
				t.Errorf("a connection outlives the node: %v", err)
			}
		}
	})
}

// The node answers the pushes that are in progress at SIGTERM, and those that arrive while it
// disconnects subscribers. Each subscriber receives all messages until it is disconnected, and the
// stored messages exist after the next start.
func TestShutdownWhilePushing(t *testing.T) {
	t.Parallel()
	flags := []string{"--max-stored-per-key", "100000"}
	l, n := testkit.NewLedger("a", "b"), testkit.StartNode(t, flags...)
	watched := l.Watch(n, "a")
	var pushing sync.WaitGroup
	for p := range 4 {
		pushing.Go(func() {
			for i := p; l.Push(n, p, i) == nil; i++ {
			}
		})
	}
	testkit.Eventually(t, "pushes are stored", func() bool { return n.MetricValue("gopush_pushes_stored_total") > 50 })
	if err := n.Stop(); err != nil {
		t.Errorf("ended with %v, want 0\n%s", err, n.Stderr)
	}
	pushing.Wait()
	got := <-watched
	if len(got) == 0 {
		t.Fatal("the subscriber got nothing")
	}
	for _, id := range l.Acked["a"] {
		if id <= got[len(got)-1] && !slices.Contains(got, id) {
			t.Errorf("ID %d was acknowledged, and did not reach the subscriber, which got later ones", id)
		}
	}
	l.RecordRestart()
	n = testkit.StartNodeIn(t, n.Dir, flags...)
	l.Check(t, n)
	if count := l.CountUnacknowledged(n); count > 0 {
		t.Errorf("%d messages are stored whose pushes were not answered", count)
	}
	id, err := n.TryPushID("a", `"9 999999"`, "600")
	if err != nil || id <= l.LowerBound["a"] {
		t.Errorf("a push after the restart got ID %d, %v, want one above %d", id, err, l.LowerBound["a"])
	}
}

// A second node with the same address or data directory refuses to start and says why. The first
// node is not affected.
func TestSecondNodeWithSameAddressOrDataFails(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	w := testkit.NewWitness(n)
	for _, tt := range []struct {
		name, want string
		args       []string
	}{
		{"the same public address", n.Public[0], []string{"--public", n.Public[0], "--store", "memory"}},
		{"the same admin address", n.Admin[0], []string{"--admin", n.Admin[0], "--store", "memory"}},
		{"a public address as ops", n.Public[0], []string{"--ops", n.Public[0], "--store", "memory"}},
		{"a taken port, with advice", "stop it, or choose another address with --admin", []string{"--admin", n.Admin[0], "--store", "memory"}},
		{"another machine's address", "this machine does not have this address: choose one of its own with --ops", []string{"--ops", "192.0.2.1:0", "--api-keys", "ops:a-long-secret", "--store", "memory"}},
		{"the same data", "no other process may use it: stop that one, or use another directory", []string{"--data", n.Dir + "/data"}},
		{"the same data by another name", "no other process may use it: stop that one, or use another directory", []string{"--data", n.Dir + "/./data/../data"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			args := append([]string{"serve"}, tt.args...)
			for _, kind := range []string{"--public", "--admin", "--ops"} {
				if tt.args[0] != kind {
					args = append(args, kind, "127.0.0.1:0")
				}
			}
			stdout, stderr, code := testkit.RunCommand(t, "", args...)
			if code != 1 || !strings.Contains(stderr, tt.want) || strings.Contains(stdout, "ready") {
				t.Errorf("gopush %v ended with %d and printed %s%s, want 1 and %q", args, code, stdout, stderr, tt.want)
			}
			w.Check(t)
		})
	}
	n.Push("k", "1", "?expire=60")
	if a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Status != http.StatusOK {
		t.Errorf("/readyz answers %d %s, want 200", a.Status, a.Body)
	}
}
