package limits

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Many disconnected clients reconnect at once and read the messages that they missed, while other
// subscribers receive live messages. The latency of the live messages must stay low, and every
// client must get all its messages.
func TestAloneReconnectStormKeepsLatencyLow(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const clients, keys, missed = 2000, 40, 20
	n := testkit.StartNode(t, "--max-joining", "256", "--first-packet-timeout", testkit.WaitTimeout.String())
	var want [keys][]int64
	for key := range keys {
		want[key] = n.PushLabeled("storm-"+strconv.Itoa(key), missed, strings.Repeat("x", 500))
	}
	live := startLatencyProbe(n, 10)
	beforeStorm := live.during(func() { live.awaitSamples(500) })
	began := time.Now()
	var took time.Duration
	var got []reconnectResult
	duringStorm := live.during(func() {
		got = reconnectInChild(n, clients, keys, missed)
		took = time.Since(began)
	})
	live.stop()
	for i, c := range got {
		if !slices.Equal(c.IDs, want[c.Key]) {
			t.Errorf("client %d resumed with %d messages, %s; want %d; %v were late with their first packet, %v kicked", i, len(c.IDs), c.Err, missed, n.ClosedCount("first_packet_timeout"), n.ClosedCount("kicked"))
		}
	}
	t.Logf("%d clients reconnected at once and read %d messages in %.1f s; %v waited to join, %v were rejected with a retry time; "+
		"live messages took %v (median) and %v (99 %%) meanwhile, %v and %v before: %.1f and %.1f times as long",
		clients, clients*missed, took.Seconds(), n.MetricValue("gopush_accepts_paused_total"), n.ClosedCount("busy"),
		duringStorm.percentile(50), duringStorm.percentile(99), beforeStorm.percentile(50), beforeStorm.percentile(99), ratio(duringStorm.percentile(50), beforeStorm.percentile(50)), ratio(duringStorm.percentile(99), beforeStorm.percentile(99)))
	// The node, the clients and other programs share the processors, so an absolute limit would be
	// meaningless. Compare the latency with the duration of the storm instead.
	if duringStorm.percentile(50) > took/20 {
		t.Errorf("half of the live messages took more than %v, a twentieth of the storm", took/20)
	}
}

func ratio(a, b time.Duration) float64 { return float64(a) / float64(max(b, time.Microsecond)) }

// reconnectResult is the result of one reconnecting client.
type reconnectResult struct {
	Key int
	IDs []int64
	Err string
}

// reconnectVariable tells a child process of the test binary to act as the reconnecting clients. A
// separate process keeps their work from distorting the latency measurement.
const reconnectVariable = "GOPUSH_TEST_COMERS"

// reconnectInChild starts a child process in which the given number of clients reconnect at once,
// and returns their results.
func reconnectInChild(n *testkit.Node, clients, keys, count int) (got []reconnectResult) {
	n.T.Helper()
	self, err := os.Executable()
	if err != nil {
		n.T.Fatal(err)
	}
	// Thousands of clients need more time.
	ctx, cancel := context.WithTimeout(n.T.Context(), 6*testkit.WaitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%s %d %d %d", reconnectVariable, n.Public[0], clients, keys, count))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &got)
	}
	if err != nil || len(got) != clients {
		n.T.Fatalf("%d clients reconnected, %v", len(got), err)
	}
	return got
}

// reconnectMain is the main function of the child process that reconnectInChild starts.
func reconnectMain(setting string) (exitCode int) {
	var addr string
	var clients, keys, count int
	if _, err := fmt.Sscan(setting, &addr, &clients, &keys, &count); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	got := make([]reconnectResult, clients)
	var resuming sync.WaitGroup
	for i := range got {
		resuming.Go(func() {
			ids, err := resumeWithRetries(addr, "storm-"+strconv.Itoa(i%keys), count)
			got[i] = (reconnectResult{Key: i % keys, IDs: ids})
			if err != nil {
				got[i].Err = err.Error()
			}
		})
	}
	resuming.Wait()
	if err := json.NewEncoder(os.Stdout).Encode(got); err != nil {
		return 1
	}
	return 0
}

// resumeWithRetries subscribes after ID 0 and reads count messages. If the node rejects it with a
// retry time, it waits and tries again.
func resumeWithRetries(addr, key string, count int) (ids []int64, err error) {
	for end := time.Now().Add(3 * testkit.WaitTimeout); time.Now().Before(end); {
		ids, err = resumeOnce(addr, key, count)
		if err == nil || len(ids) > 0 {
			return ids, err
		}
		var ms int
		if _, scanErr := fmt.Sscanf(err.Error(), "got +r %d", &ms); scanErr != nil {
			return nil, err
		}
		time.Sleep(time.Duration(ms) * time.Millisecond)
	}
	return ids, err
}

func resumeOnce(addr, key string, count int) (ids []int64, err error) {
	c, err := net.DialTimeout("tcp", addr, 2*testkit.WaitTimeout)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(2 * testkit.WaitTimeout))
	fmt.Fprint(c, testkit.EncodeCommand("sub", key, "60", "", "1", "0"))
	lines := bufio.NewReader(c)
	if line, err := lines.ReadString('\n'); line != "+h\r\n" {
		return nil, fmt.Errorf("got %s(%v)", line, err)
	}
	for len(ids) < count {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return ids, err
		}
		var m testkit.SubscriberMessage
		if json.Unmarshal(line, &m) == nil && m.ID > 0 {
			ids = append(ids, m.ID)
		}
	}
	return ids, nil
}

// latencyProbe is a group of subscribers that measure the latency of unstored messages.
type latencyProbe struct {
	n       *testkit.Node
	ended   chan struct{}
	reading sync.WaitGroup

	mu      sync.Mutex
	samples []time.Duration // guarded by mu
}

// startLatencyProbe connects count subscribers and starts pushing to them 100 times per second.
func startLatencyProbe(n *testkit.Node, count int) *latencyProbe {
	n.T.Helper()
	l := &latencyProbe{n: n, ended: make(chan struct{})}
	for range count {
		p := n.Subscribe("live", "", "1")
		p.SetDeadline(time.Time{})
		l.reading.Go(func() {
			for {
				line, err := p.Reader.ReadBytes('\n')
				if err != nil {
					return
				}
				var m struct{ Msg int64 }
				if json.Unmarshal(line, &m) == nil && m.Msg > 0 {
					l.mu.Lock()
					l.samples = append(l.samples, time.Since(time.Unix(0, m.Msg)))
					l.mu.Unlock()
				}
			}
		})
		n.T.Cleanup(func() { p.Close() })
	}
	l.reading.Go(func() {
		pusher := testkit.Dial(n.T, n.Admin[0])
		pusher.SetDeadline(time.Time{})
		go drainReplies(pusher)
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-l.ended:
				pusher.Close()
				return
			case <-tick.C:
				fmt.Fprint(pusher, testkit.EncodeCommand("PUBLISH", "live", strconv.FormatInt(time.Now().UnixNano(), 10)))
			}
		}
	})
	return l
}

// drainReplies reads until the connection is closed.
func drainReplies(p *testkit.RawConn) {
	for {
		if _, err := p.Reader.Discard(1); err != nil {
			return
		}
	}
}

// latencies is a sorted list of message latencies.
type latencies []time.Duration

// percentile returns the latency at the given percentile, or 0 if the list is empty.
func (l latencies) percentile(percent int) time.Duration {
	if len(l) == 0 {
		return 0
	}
	return l[min(len(l)*percent/100, len(l)-1)].Round(10 * time.Microsecond)
}

// during returns the latencies of the messages that arrive while f runs.
func (l *latencyProbe) during(f func()) latencies {
	l.mu.Lock()
	l.samples = nil
	l.mu.Unlock()
	f()
	l.mu.Lock()
	defer l.mu.Unlock()
	all := slices.Clone(l.samples)
	slices.Sort(all)
	if len(all) == 0 {
		l.n.T.Error("no live message arrived")
	}
	return all
}

// awaitSamples waits until the current measurement has count latencies.
func (l *latencyProbe) awaitSamples(count int) {
	l.n.T.Helper()
	testkit.Eventually(l.n.T, "enough live messages", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.samples) >= count
	})
}

// stop stops the pushes.
func (l *latencyProbe) stop() { close(l.ended) }
