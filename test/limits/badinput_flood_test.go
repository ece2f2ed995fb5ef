package limits

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func closeAll(conns []net.Conn) {
	for _, c := range conns {
		c.Close()
	}
}

// cpuTime returns the processor time that the node has used. /proc reports it in units of 10 ms.
func cpuTime(n *testkit.Node) time.Duration {
	n.T.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.Cmd.Process.Pid))
	if err != nil {
		n.T.Fatal(err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')'):]))
	ticks := 0
	for _, field := range fields[12:14] { // These fields are the user time and the system time.
		v, err := strconv.Atoi(field)
		if err != nil {
			n.T.Fatal(err)
		}
		ticks += v
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// loggedAcceptFailures returns the number of log lines about failed accepts.
func loggedAcceptFailures(n *testkit.Node) int {
	return strings.Count(n.Stderr.String(), "accept failed")
}

// At the file descriptor limit, accepting fails. The node counts the failures, logs them at most
// once per second, and does not spin. Existing connections are not affected, and the node recovers
// when connections close.
func TestAloneFloodPastTheDescriptorLimit(t *testing.T) {
	testenv.Slow(t)
	testenv.Linux(t, "/proc")
	t.Parallel()
	for _, engine := range testkit.Engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			testFloodPastLimit(t, testkit.StartNodeWithFileLimit(t, 128, "--engine", engine, "--max-connections", "100000", "--first-packet-timeout", "1h"))
		})
	}
}

func testFloodPastLimit(t *testing.T, n *testkit.Node) {
	const failures = "gopush_accept_failures_total"
	// Pushes and metrics use dedicated connections. On a busy machine, net/http sometimes drops a
	// pooled connection, and the node could not accept a new one.
	backend, ops := testkit.Dial(t, n.Admin[0]), testkit.Dial(t, n.Ops[0])
	ask := func(p *testkit.RawConn, line, body string) string {
		t.Helper()
		resp, answer := p.RoundTrip(fmt.Sprintf("%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", line, p.RemoteAddr(), len(body), body))
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s %s", line, resp.Status, answer)
		}
		return answer
	}
	count := func() float64 { return testkit.SeriesValue(t, failures, ask(ops, "GET /metrics", "")) }
	w := testkit.NewWitness(n)
	w.Push = func(payload string) { ask(backend, "POST /v1/push/witness?expire=0", payload) }
	w.Check(t)
	if got := count(); got != 0 {
		t.Fatalf("%s is %v before the flood", failures, got)
	}
	begin, used := time.Now(), cpuTime(n)
	conns := testkit.OpenIdleConns(t, n.Public[0], 300)
	testkit.Eventually(t, "accepting fails, again and again", func() bool {
		w.Check(t)
		return count() >= 3 && loggedAcceptFailures(n) > 0 && time.Since(begin) > 2*time.Second
	})
	// Measure the time last, so that it includes everything that was counted.
	failed, lines := count(), loggedAcceptFailures(n)
	took := time.Since(begin)
	if failed > 25*took.Seconds() {
		t.Errorf("accepting failed %v times in %v: it spins", failed, took)
	}
	if lines > int(took.Seconds())+2 {
		t.Errorf("%d lines of accepts that failed in %v:\n%s", lines, took, n.Stderr)
	}
	t.Logf("%v of processor time in %v", cpuTime(n)-used, took)

	closeAll(conns)
	w.Check(t)
	n.Subscribe("k")
	testkit.Eventually(t, "the flood's connections are closed", func() bool { return n.MetricValue("gopush_connections") < 10 })
	w.Check(t)
}

// A node that is waiting for free file descriptors uses almost no processor time.
func TestAloneFloodDoesNotSpin(t *testing.T) {
	testenv.Slow(t)
	testenv.Linux(t, "/proc")
	t.Parallel()
	for _, engine := range testkit.Engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNodeWithFileLimit(t, 128, "--engine", engine, "--max-connections", "100000", "--first-packet-timeout", "1h")
			testkit.OpenIdleConns(t, n.Public[0], 300)
			testkit.Eventually(t, "a line of accepts that failed", func() bool { return loggedAcceptFailures(n) > 0 })
			begin, used := time.Now(), cpuTime(n)
			testkit.Eventually(t, "three such lines, and a second of waiting", func() bool {
				return loggedAcceptFailures(n) > 2 && time.Since(begin) > time.Second
			})
			used = cpuTime(n) - used
			if took := time.Since(begin); used > took/4 {
				t.Errorf("used %v of processor time in %v of waiting", used, took)
			}
		})
	}
}

// Above max_connections, the node closes new client connections as soon as it accepts them.
// Backends and operators can still connect.
func TestMaxConnections(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--max-connections", "20", "--first-packet-timeout", "1h"}, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		conns := testkit.OpenIdleConns(t, n.Public[0], 50)
		// The witness and the 50 connections make 51. Only 20 may stay, so the node closes 31.
		n.ExpectClosed("max_connections", 31)
		w.Check(t)
		if got := n.MetricValue("gopush_connections"); got > 20+2 {
			t.Errorf("%v connections are open: max_connections is 20, and there are the backend and the operator", got)
		}
		refused := testkit.Dial(t, n.Public[0])
		refused.ExpectEnd("")
		closeAll(conns)
		testkit.Eventually(t, "a subscriber is admitted", func() bool {
			p := testkit.Dial(t, n.Public[0])
			p.TrySend(testkit.EncodeCommand("sub", "k", "30"))
			answer, _ := p.Reader.ReadString('\n')
			return answer == "+h\r\n"
		})
	})
}

// The default of max_connections leaves file descriptors for other uses, even if the descriptor
// limit is low.
func TestMaxConnectionsFollowTheDescriptorLimit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, descriptors := range []int{200, 400} {
		t.Run(fmt.Sprint(descriptors), func(t *testing.T) {
			n := testkit.StartNodeWithFileLimit(t, descriptors, "--first-packet-timeout", "1h")
			w := testkit.NewWitness(n)
			w.Check(t)
			testkit.OpenIdleConns(t, n.Public[0], descriptors+20)
			n.ExpectClosed("max_connections", 20)
			if got := n.MetricValue("gopush_accept_failures_total"); got != 0 {
				t.Errorf("accepting failed %v times, want never", got)
			}
			w.Check(t)
		})
	}
}
