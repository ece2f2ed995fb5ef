package limits

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	memoryBudget = 16 << 20 // the lowest allowed value of max_memory_bytes
	// allowedOverhead is how many bytes the process may grow in addition to twice the budget. It
	// covers the message queues of the event loops (8 MiB of payload each), the bodies of pushes,
	// and the store.
	allowedOverhead = 64 << 20
)

// expectBoundedMemory starts a node with a small memory budget and calls the given function, which
// tries to make the node use much memory. It checks that the growth of the process stays bounded,
// and that a well-behaved subscriber receives every message meanwhile.
func expectBoundedMemory(t *testing.T, do func(n *testkit.Node), flags ...string) {
	t.Helper()
	testenv.Slow(t)
	testkit.ForEachEngine(t, append([]string{"--max-memory-bytes", "16MiB", "--loops", "2", "--store", "memory", "--first-packet-timeout", "1h"}, flags...), func(t *testing.T, n *testkit.Node) {
		live := testkit.Dial(t, n.Public[len(n.Public)-1])
		// This subscriber sends no heartbeats.
		live.Send(testkit.EncodeCommand("sub", "live", "3600", "", "1"))
		live.Expect("+h\r\n")
		before := n.ResidentMemory()
		done := make(chan struct{})
		var pushing sync.WaitGroup
		pushed := 0
		pushing.Go(func() {
			for {
				select {
				case <-done:
					return
				case <-time.After(5 * time.Millisecond):
					if n.TryPush("live", fmt.Sprint(pushed), "?expire=0") == nil {
						pushed++
					}
				}
			}
		})
		peak, held := 0, 0.0
		watched := make(chan struct{})
		pushing.Go(func() {
			defer close(watched)
			for tick := 0; ; tick++ {
				select {
				case <-done:
					return
				case <-time.After(10 * time.Millisecond):
					peak = max(peak, n.ResidentMemory())
					// Read the metric less often than the resident memory, because it needs an HTTP
					// request.
					if tick%20 == 0 {
						held = max(held, n.MetricValue("gopush_memory_bytes"))
					}
				}
			}
		})
		do(n)
		close(done)
		pushing.Wait()
		for i := range pushed {
			if m := live.ReadMessage(); !strings.Contains(m, fmt.Sprintf(`"msg":%d,`, i)) {
				t.Fatalf("the regular subscriber got %s, want number %d", m, i)
			}
		}
		if pushed == 0 {
			t.Error("nothing was pushed to the regular subscriber")
		}
		t.Logf("%d messages to the regular subscriber; connections held %.1f MiB at most, the process had %d MiB, then %d at most",
			pushed, held/(1<<20), before>>20, peak>>20)
		// The limit includes the initial memory use because the garbage collector lets the heap double.
		if most := before + 2*memoryBudget + allowedOverhead; peak-before > most {
			t.Errorf("the process grew by %d MiB, want at most %d", (peak-before)>>20, most>>20)
		}
	})
}

// extendDeadline gives a client time to wait for memory. A client calls it again after each
// message, because a whole transfer can take minutes on a busy machine.
func extendDeadline(p *testkit.RawConn) { p.SetDeadline(time.Now().Add(4 * testkit.WaitTimeout)) }

// Each stalled subscriber has its own pending messages. Together they would need many times the
// budget.
func TestStalledReadersKeepWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *testkit.Node) {
		const readers, messages = 20, 6
		for i := range readers {
			p := testkit.DialSmallBuffer(n.T, n.Public[len(n.Public)-1])
			p.Send(testkit.EncodeCommand("sub", fmt.Sprint("deaf", i), "3600", "", "1"))
			p.Expect("+h\r\n")
		}
		payload := `"` + strings.Repeat("x", 900<<10) + `"`
		for range messages {
			for i := range readers {
				n.Push(fmt.Sprint("deaf", i), payload, "?expire=0")
			}
		}
		if closed := n.ClosedCount("max_memory"); closed == 0 || closed == readers {
			n.T.Errorf("%v of %d stalled readers were closed for the budget", closed, readers)
		}
	}, "--max-pending-bytes", "16MiB")
}

// Many connections send incomplete commands and HTTP headers, which together are five times the
// budget.
func TestPartialInputKeepsWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *testkit.Node) {
		const peers = 1500
		part := strings.Repeat("x", 60<<10)
		for i := range peers {
			p := testkit.Dial(n.T, n.Public[len(n.Public)-1])
			first := "*2\r\n$61441\r\n"
			if i%2 == 1 {
				first = "GET /sub HTTP/1.1\r\nX: "
			}
			io.WriteString(p, first+part) // The node may have closed the connection already.
		}
		testkit.Eventually(n.T, "the connections that use the most memory are closed", func() bool { return n.ClosedCount("max_memory") >= peers/2 })
		testkit.Eventually(n.T, "connections hold no more than the budget", func() bool { return n.MetricValue("gopush_memory_bytes") <= memoryBudget })
	}, "--max-head-bytes", "64KiB")
}

// Many clients resume at once, each with a backlog. They wait for memory, and each receives its
// whole backlog.
func TestResumesKeepWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *testkit.Node) {
		const clients, messages = 170, 15
		payload := `"` + strings.Repeat("x", 60<<10) + `"`
		for range messages {
			n.Push("backlog", payload, "?expire=60")
		}
		var reading sync.WaitGroup
		for range clients {
			p := testkit.DialSmallBuffer(n.T, n.Public[len(n.Public)-1])
			extendDeadline(p)
			reading.Go(func() {
				p.TrySend(testkit.EncodeCommand("sub", "backlog", "3600", "", "1", "0"))
				_, err := p.Reader.ReadString('\n') // Skip the confirmation, +h.
				for got := 0; err == nil && got < messages; {
					var line string
					line, err = p.Reader.ReadString('\n')
					if strings.HasPrefix(line, `{"msg"`) {
						got++
						extendDeadline(p)
					}
				}
				if err != nil {
					n.T.Errorf("a client: %v", err)
				}
			})
		}
		reading.Wait()
		if closed := n.ClosedCount("max_memory"); closed > 0 {
			n.T.Errorf("%v clients were closed for the budget though they read", closed)
		}
	})
}

// Many callers send incomplete push bodies, which together are thirty times the limit for bodies.
// Callers that are not admitted get an error response, and small pushes keep working.
func TestBodiesKeepWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *testkit.Node) {
		const callers = 20
		head := fmt.Sprintf("POST /v1/push HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", 7<<20)
		part := strings.Repeat(" ", 6<<20)
		var refused atomic.Int64
		var calling sync.WaitGroup
		var peers []*testkit.RawConn
		for range callers {
			p := testkit.Dial(n.T, n.Admin[0])
			extendDeadline(p)
			peers = append(peers, p)
			go io.WriteString(p, head+part)
			calling.Go(func() {
				if answer, _ := p.Reader.ReadString('\n'); strings.HasPrefix(answer, "HTTP/1.1 503 ") {
					refused.Add(1)
				}
			})
		}
		testkit.Eventually(n.T, "all but one are refused", func() bool { return refused.Load() == callers-1 })
		for _, p := range peers {
			p.Close()
		}
		calling.Wait()
		n.Push("k", `"`+strings.Repeat("x", 900<<10)+`"`, "?expire=60")
	})
}

// Many clients send read commands at once, whose replies together are ten times the budget. Each
// gets its complete reply as soon as memory is available.
func TestRepliesKeepWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *testkit.Node) {
		const clients, messages = 200, 100
		payload := strings.Repeat("x", 9<<10)
		for range messages {
			n.Push("history", payload, "?expire=60")
		}
		var reading sync.WaitGroup
		for i := range clients {
			p := testkit.Dial(n.T, n.Public[len(n.Public)-1])
			extendDeadline(p)
			p.TrySend([]string{testkit.EncodeCommand("XREAD", "STREAMS", "history", "0"), testkit.EncodeCommand("XRANGE", "history", "-", "+"), testkit.EncodeCommand("XREAD", "BLOCK", "0", "STREAMS", "history", "0")}[i%3])
			reading.Go(func() {
				for got := 0; got < messages; {
					line, err := p.Reader.ReadString('\n')
					if err != nil {
						n.T.Errorf("a client has read %d messages: %v", got, err)
						return
					}
					if line == payload+"\r\n" {
						got++
						extendDeadline(p)
					}
				}
			})
		}
		reading.Wait()
	})
}

// Each connection subscribes to very many keys. Together they would need five times the budget.
func TestSubscriptionsKeepWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *testkit.Node) {
		const peers, keys = 20, 10000
		var served sync.WaitGroup
		for i := range peers {
			p := testkit.Dial(n.T, n.Public[len(n.Public)-1])
			p.SetDeadline(time.Now().Add(10 * testkit.WaitTimeout))
			for from := 0; from < keys; from += 100 {
				names := []string{"SUBSCRIBE"}
				for k := range 100 {
					names = append(names, fmt.Sprintf("%0200d", i*keys+from+k))
				}
				// The node may have closed the connection already.
				io.WriteString(p, testkit.EncodeCommand(names...))
			}
			served.Go(func() {
				lastReply := fmt.Sprint(":", keys)
				for lines := bufio.NewScanner(p); lines.Scan(); {
					if lines.Text() == lastReply {
						return
					}
				}
			})
		}
		// On a busy machine, the node needs longer for these commands than Eventually waits.
		served.Wait()
		testkit.Eventually(n.T, "the connections that use the most memory are closed", func() bool { return n.ClosedCount("max_memory") >= peers/2 })
		testkit.Eventually(n.T, "connections hold no more than the budget", func() bool { return n.MetricValue("gopush_memory_bytes") <= memoryBudget })
	})
}

// Each blocking read names the same key very many times. Together the reads would need twice the
// memory budget, although each read waits for only one distinct key.
func TestBlockedReadsKeepWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *testkit.Node) {
		const peers, names = 300, 3000
		words := []string{"XREAD", "BLOCK", "0", "STREAMS"}
		for range names {
			words = append(words, "waits")
		}
		for range names {
			words = append(words, "$")
		}
		for range peers {
			// The node may have closed the connection already.
			io.WriteString(testkit.Dial(n.T, n.Public[len(n.Public)-1]), testkit.EncodeCommand(words...))
		}
		testkit.Eventually(n.T, "the connections that use the most memory are closed", func() bool { return n.ClosedCount("max_memory") >= peers/4 })
		testkit.Eventually(n.T, "connections hold no more than the budget", func() bool { return n.MetricValue("gopush_memory_bytes") <= memoryBudget })
	})
}
