package test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// drainStatus is the response of /v1/drain.
type drainStatus struct {
	Phase       string
	Told        int
	Left        int
	Rate        int
	Connections int
}

func (n *node) drain(method string, status int) (v drainStatus) {
	n.t.Helper()
	a := doHTTP(n.t, method, n.adminURL("/v1/drain"), "")
	if a.status != status {
		n.t.Fatalf("%s /v1/drain answers %d %s, want %d", method, a.status, a.body, status)
	}
	if err := json.Unmarshal([]byte(a.body), &v); err != nil {
		n.t.Fatalf("%s /v1/drain answers %s: %v", method, a.body, err)
	}
	return v
}

// drainAndWait starts a drain and waits until it is complete.
func (n *node) drainAndWait() drainStatus {
	n.t.Helper()
	n.drain("POST", http.StatusOK)
	var v drainStatus
	eventually(n.t, "the node is drained", func() bool {
		v = n.drain("GET", http.StatusOK)
		return v.Phase == "drained"
	})
	return v
}

// A drain sends each subscriber a disconnect notice in its protocol and rejects new subscribers.
// Everything else keeps working, and the drain can be canceled.
func TestDrain(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		old, subscriber := n.subscribe("k"), n.subscribe("k", "", "1", "0")
		web, reader, backend := n.subscribeWS("k", "&ver=1"), dial(t, n.public[0]), dial(t, n.admin[0])
		reader.send("*2\r\n$9\r\nSUBSCRIBE\r\n$1\r\nk\r\n")
		reader.expect("*3\r\n$9\r\nsubscribe\r\n$1\r\nk\r\n:1\r\n")
		backend.send("PING\r\n")
		backend.expect("+PONG\r\n")

		if v := n.drainAndWait(); v.Told != 4 || v.Left != 0 || v.Rate != 1000 {
			t.Errorf("drained: %+v, want 4 told of 4, at a rate of 1000", v)
		}
		old.expectEnd("")
		subscriber.expectMatchAndEnd(`^\+r \d+\r\n$`)
		web.expectCloseReason(1001, `^draining, retry-after-ms=\d+$`)
		reader.expectEnd("")
		for _, p := range []*rawConn{old, subscriber, web.rawConn, reader} {
			p.Close()
		}
		n.expectClosed("draining", 4)

		if a := doHTTP(t, "GET", n.opsURL("/readyz"), ""); a.status != http.StatusServiceUnavailable || !strings.Contains(a.body, "node: draining: drained") {
			t.Errorf("/readyz answers %d %s, want 503 and that it is drained", a.status, a.body)
		}
		if got := n.metricValue("gopush_draining"); got != 1 {
			t.Errorf("gopush_draining is %v, want 1", got)
		}
		expectSubscribersRejected(n)
		n.push("k", `"stored"`, "?expire=60")
		backend.send("SUBSCRIBE k\r\nPING\r\n")
		backend.expectMatch(`^-TRYAGAIN the node is draining, connect again in \d+ ms\r\n\+PONG\r\n$`, 2)

		if v := n.drain("DELETE", http.StatusOK); v.Phase != "serving" {
			t.Errorf("DELETE /v1/drain: phase %s, want serving", v.Phase)
		}
		if a := doHTTP(t, "GET", n.opsURL("/readyz"), ""); a.status != http.StatusOK {
			t.Errorf("/readyz answers %d %s, want 200", a.status, a.body)
		}
		p := n.subscribe("k", "", "1", "0")
		if m := p.next(); string(m.Msg) != `"stored"` {
			t.Errorf("after the drain was taken back a device resumed with %s, want what was pushed meanwhile", m.Msg)
		}
	})
}

// expectSubscribersRejected checks that the node rejects a new subscription in each protocol.
func expectSubscribersRejected(n *node) {
	t := n.t
	t.Helper()
	p := dial(t, n.public[0])
	p.send(encodeCommand("sub", "k", "60"))
	p.expectEnd("")
	p = dial(t, n.public[0])
	p.send(encodeCommand("sub", "k", "60", "", "1", "0"))
	p.expectMatchAndEnd(`^\+r \d+\r\n$`)
	p = dial(t, n.public[0])
	p.send(encodeCommand("SUBSCRIBE", "k"))
	p.expectMatchAndEnd(`^-TRYAGAIN the node is draining, connect again in \d+ ms\r\n$`)
	p = dial(t, n.public[0])
	p.send(wsHandshake("k", ""))
	p.expectMatchAndEnd(`(?s)^HTTP/1.1 503 Service Unavailable\r\n.*Retry-After: \d+\r\n`)
	p = dial(t, n.public[0]) // Send another request first, so that net/http handles the handshake.
	p.send("GET /1/time/get HTTP/1.1\r\nHost: x\r\n\r\n")
	if _, err := http.ReadResponse(p.reader, nil); err != nil {
		t.Fatal(err)
	}
	p.send(wsHandshake("k", ""))
	p.expectMatchAndEnd(`(?s)HTTP/1.1 503 Service Unavailable\r\n.*Retry-After: \d+\r\n`)
}

func (p *rawConn) expectMatchAndEnd(pattern string) {
	p.t.Helper()
	got, err := io.ReadAll(p.reader)
	if err != nil || !regexp.MustCompile(pattern).Match(got) {
		p.t.Errorf("got %q and then %v, want %s and the end", got, err, pattern)
	}
}

// expectMatch reads the given number of lines and checks that they match pattern.
func (p *rawConn) expectMatch(pattern string, lines int) {
	p.t.Helper()
	var got string
	for range lines {
		line, err := p.reader.ReadString('\n')
		if got += line; err != nil {
			p.t.Fatal(err)
		}
	}
	if !regexp.MustCompile(pattern).MatchString(got) {
		p.t.Errorf("got %q, want %s", got, pattern)
	}
}

// expectCloseReason reads a Close frame and checks that it has the given code and that its reason
// matches the regular expression reason.
func (p *wsConn) expectCloseReason(code int, reason string) {
	p.t.Helper()
	first, payload := p.readFrame()
	if first != finBit|opClose || len(payload) < 2 || int(payload[0])<<8|int(payload[1]) != code || !regexp.MustCompile(reason).MatchString(payload[2:]) {
		p.t.Errorf("got a frame %#x %q, want a close frame with %d and %s", first, payload, code, reason)
	}
}

// disconnection records when a client was disconnected and which messages it had received.
type disconnection struct {
	at  time.Time
	ids []int64
}

// readUntilClosed reads messages until the node closes the connection.
func readUntilClosed(p *rawConn) (d disconnection) {
	r := bufio.NewReader(p.reader)
	for {
		line, err := r.ReadBytes('\n')
		if err != nil {
			d.at = time.Now()
			return d
		}
		var m subscriberMessage
		if json.Unmarshal(line, &m) == nil && m.ID > 0 {
			d.ids = append(d.ids, m.ID)
		}
	}
}

// busiestSecond returns the largest number of times that fall within any one second.
func busiestSecond(times []time.Time) (most int) {
	slices.SortFunc(times, time.Time.Compare)
	for first, last := 0, 0; last < len(times); last++ {
		for times[last].Sub(times[first]) >= time.Second {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

// measureStalls starts measuring the scheduling delay of the test process. The delay matters
// because a stalled process observes events closer together than they happened. The returned
// function stops the measurement and returns the longest delay.
func measureStalls() (worst func() time.Duration) {
	done, longest := make(chan struct{}), make(chan time.Duration)
	go func() {
		const every = 5 * time.Millisecond
		tick := time.NewTicker(every)
		defer tick.Stop()
		most, last := time.Duration(0), time.Now()
		for {
			select {
			case <-tick.C:
				now := time.Now()
				most = max(most, now.Sub(last)-every)
				last = now
			case <-done:
				longest <- most
				return
			}
		}
	}()
	return func() time.Duration { close(done); return <-longest }
}

// allowedPerSecond returns how many events the test may observe in one second, given the configured
// rate and the test's own longest delay. The node itself leaves a margin of a tenth for such
// delays.
func allowedPerSecond(rate int, late time.Duration) int {
	return rate + int(float64(rate)*max(late-50*time.Millisecond, 0).Seconds()+0.999)
}

// The subscribers of all event loops together are disconnected no faster than drain_rate. Each
// receives all messages that are pushed until its turn.
func TestDrainKeepsItsRate(t *testing.T) {
	t.Parallel()
	const clients, rate = 60, 25
	n := startNode(t, "--loops", "3", "--drain-rate", fmt.Sprint(rate))
	late := measureStalls()
	all := make([]disconnection, clients)
	var reading sync.WaitGroup
	for i := range clients {
		p := n.subscribe("k", "", "1", "0")
		reading.Go(func() { all[i] = readUntilClosed(p) })
	}
	n.drain("POST", http.StatusOK)
	var pushed []int64
	for n.drain("GET", http.StatusOK).Phase != "drained" {
		id, err := n.tryPushID("k", `"live"`, "0")
		if err != nil {
			t.Fatal(err)
		}
		pushed = append(pushed, id)
	}
	reading.Wait()
	var times []time.Time
	for i, d := range all {
		times = append(times, d.at)
		if len(d.ids) > len(pushed) || !slices.Equal(d.ids, pushed[:len(d.ids)]) {
			t.Errorf("device %d got %d live-only messages, which are not the first of the %d pushed", i, len(d.ids), len(pushed))
		}
	}
	most := busiestSecond(times)
	took := times[len(times)-1].Sub(times[0])
	t.Logf("%d devices were told to go in %.1f s, at most %d of them in any second, with drain_rate = %d; %d messages were pushed meanwhile",
		clients, took.Seconds(), most, rate, len(pushed))
	if most := busiestSecond(times); most > allowedPerSecond(rate, late()) {
		t.Errorf("%d devices were told to go within one second, want at most %d", most, rate)
	}
}

// If drain_rate is too low to finish within drain_timeout, the node raises the rate and logs the
// figures.
func TestDrainRaisesRateToMeetTimeout(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--drain-rate", "1", "--drain-timeout", "1s")
	for range 40 {
		n.subscribe("k")
	}
	began := time.Now()
	if err := n.stop(); err != nil {
		t.Errorf("ended with %v, want 0\n%s", err, n.stderr)
	}
	if took := time.Since(began); took > waitTimeout/2 {
		t.Errorf("ended after %v with drain_timeout = 1s", took)
	}
	if want := regexp.MustCompile(`drain_rate is too low for drain_timeout.*left=\d+ seconds=[0-9.]+ drain_rate=1 rate=\d\d`); !want.MatchString(n.stderr.String()) {
		t.Errorf("the log does not say that the rate was raised:\n%s", n.stderr)
	}
}

// During drain_delay, which gives balancers time to notice, the node serves as usual. A second
// SIGTERM ends it immediately.
func TestDrainDelay(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--drain-delay", "1h")
	p := n.subscribe("k", "", "1")
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	eventually(t, "/readyz is red", func() bool {
		a := doHTTP(t, "GET", n.opsURL("/readyz"), "")
		return a.status == http.StatusServiceUnavailable && strings.Contains(a.body, "stopping: waiting")
	})
	n.push("k", `"still here"`, "?expire=0")
	if m := p.next(); string(m.Msg) != `"still here"` {
		t.Errorf("got %s", m.Msg)
	}
	n.subscribe("k")
	if a := doHTTP(t, "DELETE", n.adminURL("/v1/drain"), ""); a.status != http.StatusConflict {
		t.Errorf("DELETE /v1/drain of a process that stops answers %d %s, want 409", a.status, a.body)
	}
	if err := n.stop(); err == nil {
		t.Error("a second SIGTERM ended it with 0: it should end at once")
	}
}
