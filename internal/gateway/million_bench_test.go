package gateway

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store/memory"
	"gopush/internal/testkit"
)

// BenchmarkMillion measures the cost of very many connections, excluding the kernel's part.
// Everything is real except the sockets.
//
//	go test -run '^$' -bench Million ./internal/gateway                # 1,000,000 connections
//	go test -run '^$' -bench Million -short ./internal/gateway         # 100,000

func BenchmarkMillion(b *testing.B) {
	n := 1_000_000
	if testing.Short() {
		n = 100_000
	}
	b.Run("own keys", func(b *testing.B) {
		s := newManyConns(b, n, func(i int) string { return fmt.Sprintf("user%07d", i) })
		b.Run("collect", s.benchCollect)
		b.Run("push", func(b *testing.B) { s.benchPush(b) })
		b.Run("push while collecting", func(b *testing.B) {
			defer collectAlways()()
			s.benchPush(b)
		})
	})
	b.Run("one key", func(b *testing.B) {
		s := newManyConns(b, n, func(int) string { return "everybody" })
		b.Run("collect", s.benchCollect)
		b.Run("broadcast", s.benchBroadcast)
	})
}

// An idle connection with a key of its own uses no more heap than the package comment promises.
// That includes its slot in the loop, its channel, its key and its map entry.
func TestIdleConnectionHeapSize(t *testing.T) {
	// Maps have just grown at this size, so it is the worst case for memory per connection.
	const n = 30_000
	s := newManyConns(t, n, func(i int) string { return fmt.Sprintf("user%07d", i) })
	if got := s.heapPerConn(); got > 271 {
		t.Errorf("each of %d connections takes %.0f bytes of heap, want at most 271", n, got)
	}
	done := make(chan bool)
	s.loop.do(func(l *loop) {
		l.eachConn(func(c *conn) {
			l.tokens.Keep(l, c, &c.first, message.Credential{Kind: message.RegisteredToken, Hash: [32]byte{0: 1, 31: 1}, RecheckIn: time.Hour})
		})
		close(done)
	})
	<-done
	if got := s.heapPerConn(); got > 271+25 {
		t.Errorf("each of %d connections with a token takes %.0f bytes of heap, want at most 25 more than without", n, got)
	}
}

// manyConns is very many connections of a running gateway, without sockets.
type manyConns struct {
	hub    *channel.Hub
	poller *nullPoller
	loop   *loop
	n      int
	key    func(i int) string // returns the key that connection i subscribes to
	before int64              // bytes of live heap without the connections
}

// newManyConns adds n connections. Connection i subscribes to key(i) with a real client request.
// They are closed when the test ends.
func newManyConns(tb testing.TB, n int, key func(i int) string) *manyConns {
	tb.Helper()
	hub, err := channel.Open(tb.Context(), channel.Config{Store: memory.New(memory.Config{}), Node: "n"})
	if err != nil {
		tb.Fatal(err)
	}
	g, v := newNullGateway(tb, hub)
	s := &manyConns{hub: hub, poller: v, loop: g.loops[0], n: n, key: key, before: testkit.LiveHeap()}
	tb.Cleanup(runBoth(hub, g))
	subscribed := v.expect(n)
	for from := 0; from < n; from += turnBudget {
		g.loops[0].do(func(l *loop) {
			for i := from; i < min(from+turnBudget, n); i++ {
				l.input(l.add(&Listener{}, int32(i)), subCommand(key(i)))
			}
		})
	}
	<-subscribed
	return s
}

// subCommand returns the RESP command of the subscriber protocol that subscribes to key.
func subCommand(key string) []byte {
	return fmt.Appendf(nil, "*5\r\n$3\r\nsub\r\n$%d\r\n%s\r\n$5\r\n86400\r\n$0\r\n\r\n$1\r\n1\r\n", len(key), key)
}

// runBoth runs a hub and a gateway. The returned function stops both and waits until they have
// ended.
func runBoth(hub *channel.Hub, g *Gateway) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { hub.Run(ctx) })
	running.Go(func() { g.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// heapPerConn returns the bytes of live heap for each connection.
func (s *manyConns) heapPerConn() float64 {
	return (float64(testkit.LiveHeap()) - float64(s.before)) / float64(s.n)
}

// benchCollect measures one garbage collection.
func (s *manyConns) benchCollect(b *testing.B) {
	before := readGC()
	for b.Loop() {
		runtime.GC()
	}
	after := readGC()
	b.ReportMetric(s.heapPerConn(), "heap-B/conn")
	b.ReportMetric((after.cpu-before.cpu)*1e3/float64(b.N), "gc-cpu-ms/op")
	b.ReportMetric(after.longest(before)*1e6, "longest-pause-µs")
}

// benchPush measures the time from the call of Publish until the message is written. It pushes one
// message at a time, each to a key with one subscriber, and yields the processor between pushes.
func (s *manyConns) benchPush(b *testing.B) {
	const hot = 10_000 // number of keys that are pushed to, spread evenly and warmed up first
	key := func(i int) string { return s.key(i * 7919 % s.n) }
	for i := range hot {
		s.push(key(i))
	}
	latencies := hdrhistogram.New(1, int64(time.Minute), 3)
	for b.Loop() {
		next := time.Now().Add(pushPause)
		latencies.RecordValue(int64(s.push(key(rand.IntN(hot)))))
		for time.Now().Before(next) {
			runtime.Gosched()
		}
	}
	b.ReportMetric(0, "ns/op") // Hide ns/op, which would mostly measure the pause between pushes.
	for name, percent := range map[string]float64{"p50-µs": 50, "p99-µs": 99, "max-µs": 100} {
		b.ReportMetric(float64(latencies.ValueAtPercentile(percent))/1e3, name)
	}
}

// pushPause is the interval between two pushes.
const pushPause = 100 * time.Microsecond

// push pushes an unstored message to a key with one subscriber, and returns the time until it was
// written.
func (s *manyConns) push(key string) time.Duration {
	written := s.poller.expect(1)
	start := time.Now()
	s.hub.Publish(context.Background(), []message.Push{{Key: key, Payload: payload128}})
	return (<-written).Sub(start)
}

// benchBroadcast measures the delivery of one message to all connections after an idle period.
func (s *manyConns) benchBroadcast(b *testing.B) {
	b.ReportAllocs()
	push := []message.Push{{Key: s.key(0), Payload: payload128}}
	for b.Loop() {
		written := s.poller.expect(s.n)
		s.hub.Publish(context.Background(), push)
		<-written
		b.StopTimer()
		time.Sleep(maxPause)
		b.StartTimer()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(s.n), "ns/delivery")
}

// collectAlways disables automatic garbage collection and instead collects continuously until the
// returned function is called.
func collectAlways() (stop func()) {
	percent := debug.SetGCPercent(-1)
	ctx, cancel := context.WithCancel(context.Background())
	var collecting sync.WaitGroup
	collecting.Go(func() {
		for ctx.Err() == nil {
			runtime.GC()
		}
	})
	return func() {
		cancel()
		collecting.Wait()
		debug.SetGCPercent(percent)
	}
}

// gcCost is what garbage collections have cost so far.
type gcCost struct {
	cpu    float64 // CPU time in seconds, including time on otherwise idle processors
	pauses *metrics.Float64Histogram
}

func readGC() gcCost {
	samples := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/sched/pauses/total/gc:seconds"}}
	metrics.Read(samples)
	return gcCost{samples[0].Value.Float64(), samples[1].Value.Float64Histogram()}
}

// longest returns the longest garbage collection pause between an earlier reading and c, in
// seconds, rounded up.
func (c gcCost) longest(before gcCost) (seconds float64) {
	for i, n := range c.pauses.Counts {
		if n > before.pauses.Counts[i] {
			seconds = c.pauses.Buckets[i+1]
		}
	}
	return seconds
}
