package limits

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// soakTime is the duration of the load in TestAloneSoak. "make soak" sets it to minutes.
var soakTime = flag.Duration("soak", 6*time.Second, "duration of the load in TestAloneSoak")

// soakClients is the number of concurrent clients in TestAloneSoak.
var soakClients = flag.Int("soak-devices", 0, "concurrent clients in TestAloneSoak; 0 means 100, or 1000 for a run of more than a minute")

// soakPause is the longest pause of each participant of TestAloneSoak between two actions.
var soakPause = flag.Duration("soak-rest", 0, "longest pause of a participant of TestAloneSoak between two actions; set it to reduce the load")

// Well-behaved and misbehaving clients connect and disconnect under load. No client may miss a
// message, or receive one twice or out of order. After all have left, the node's resource use must
// return to its level after the warm-up round, and no goroutine may have leaked.
func TestAloneSoak(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, engine := range []string{"auto", "net"} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, "--engine", engine, "--cache-bytes", "1MiB", "--max-pending-bytes", "256KiB", "--first-packet-timeout", testkit.WaitTimeout.String())
			s := newSoak(n, soakClientCount())
			s.maxPause = *soakPause
			s.run(min(*soakTime/2, time.Minute))
			// The node returns memory to the system only after a delay.
			time.Sleep(min(*soakTime/20, 15*time.Second))
			before := measureFootprint(n)
			t.Logf("after the first:  %+v", before)
			s.run(*soakTime)
			s.check(t)
			slow, kicked := n.ClosedCount("slow"), n.ClosedCount("kicked")
			t.Logf("%v were closed as slow and %v kicked", slow, kicked)
			if min(slow, kicked) == 0 && isLongSoak() {
				t.Error("want some of both")
			}
			expectFootprint(n, before)
			if err := server.CheckLeaks(testkit.DoHTTP(t, "GET", n.OpsURL(server.LeakProfile), "").Body); err != nil {
				t.Error(err)
			}
		})
	}
}

// isLongSoak reports whether this is a long run, for which TestAloneSoak assumes that it has the
// machine to itself.
func isLongSoak() bool { return *soakTime > time.Minute }

// soakClientCount returns the number of concurrent clients.
func soakClientCount() int {
	if *soakClients > 0 {
		return *soakClients
	}
	if isLongSoak() {
		return 1000
	}
	return 100
}

// run runs the load for d and logs the node's resource use meanwhile. Then every client reads its
// remaining messages and disconnects.
func (s *soak) run(d time.Duration) {
	s.n.T.Helper()
	ctx, cancel := context.WithTimeout(s.n.T.Context(), d)
	defer cancel()
	began := time.Now()
	ended := s.start(ctx)
	ticker := time.NewTicker(max(d/10, time.Second))
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			s.n.T.Logf("%4.0f s: %d connections, %d messages, %+v", time.Since(began).Seconds(), s.connections.Load(), s.messages.Load(), measureFootprint(s.n))
		case <-ended:
			s.finish()
			return
		}
	}
}

// footprint is the resource use of a node after a garbage collection.
type footprint struct {
	RSS, Heap, Goroutines, Sockets, Keys, Connections int
}

func measureFootprint(n *testkit.Node) footprint {
	n.T.Helper()
	testkit.DoHTTP(n.T, "GET", n.OpsURL("/debug/pprof/heap?gc=1"), "")
	number := func(kind, name string) int { return int(n.Stat(kind)[name].(float64)) }
	return footprint{
		RSS: n.ResidentMemory(), Heap: number("memory", "heap_alloc"), Goroutines: number("golang", "goroutine_num"),
		Sockets: socketCount(n), Keys: number("channel", "current"), Connections: number("connection", "current"),
	}
}

// socketCount returns how many descriptors of the process are sockets.
func socketCount(n *testkit.Node) (count int) {
	n.T.Helper()
	dir := fmt.Sprintf("/proc/%d/fd", n.Cmd.Process.Pid)
	files, err := os.ReadDir(dir)
	if err != nil {
		n.T.Fatal(err)
	}
	for _, f := range files {
		if to, _ := os.Readlink(dir + "/" + f.Name()); strings.HasPrefix(to, "socket:") {
			count++
		}
	}
	return count
}

// maxCacheBytes is the maximum size of the store's caches with cache_bytes = 1MiB, including its
// write buffers. They may have been empty at the first measurement.
const maxCacheBytes = 1<<20 + 16<<20

// maxGarbageBytes is the most uncollected garbage that a small heap may hold. Go does not collect
// while the heap is below 4 MiB.
const maxGarbageBytes = 4 << 20

// expectFootprint waits until the node's resource use is close to the given earlier measurement.
// The counts of goroutines, sockets and connections may grow only through the test's own requests,
// and the memory mainly through the store's caches. After many connections, even a leak of a few
// bytes per connection shows in the heap.
func expectFootprint(n *testkit.Node, before footprint) {
	n.T.Helper()
	most := footprint{
		RSS: before.RSS + before.RSS/10 + maxCacheBytes + maxGarbageBytes, Heap: before.Heap + before.Heap/10 + maxGarbageBytes,
		Goroutines: before.Goroutines + 3, Sockets: before.Sockets + 1, Keys: 0, Connections: before.Connections + 1,
	}
	var now footprint
	for deadline := time.Now().Add(testkit.WaitTimeout); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		now = measureFootprint(n)
		if now.within(most) {
			n.T.Logf("when all had left: %+v", now)
			return
		}
	}
	n.T.Errorf("when all had left, the node took %+v; after the first %+v, want at most %+v", now, before, most)
}

func (f footprint) within(most footprint) bool {
	return f.RSS <= most.RSS && f.Heap <= most.Heap && f.Goroutines <= most.Goroutines &&
		f.Sockets <= most.Sockets && f.Keys <= most.Keys && f.Connections <= most.Connections
}
