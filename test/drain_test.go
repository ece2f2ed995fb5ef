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

// DrainStatus is the response of /v1/drain.
type DrainStatus struct {
	Phase       string
	Told        int
	Left        int
	Rate        int
	Connections int
}

func (n *Node) Drain(method string, status int) (v DrainStatus) {
	n.T.Helper()
	a := DoHTTP(n.T, method, n.AdminURL("/v1/drain"), "")
	if a.Status != status {
		n.T.Fatalf("%s /v1/drain answers %d %s, want %d", method, a.Status, a.Body, status)
	}
	if err := json.Unmarshal([]byte(a.Body), &v); err != nil {
		n.T.Fatalf("%s /v1/drain answers %s: %v", method, a.Body, err)
	}
	return v
}

// DrainAndWait starts a drain and waits until it is complete.
func (n *Node) DrainAndWait() DrainStatus {
	n.T.Helper()
	n.Drain("POST", http.StatusOK)
	var v DrainStatus
	Eventually(n.T, "the node is drained", func() bool {
		v = n.Drain("GET", http.StatusOK)
		return v.Phase == "drained"
	})
	return v
}

// A drain sends each subscriber a disconnect notice in its protocol and rejects new subscribers.
// Everything else keeps working, and the drain can be canceled.
func TestDrain(t *testing.T) {
	ForEachEngine(t, nil, func(t *testing.T, n *Node) {
		old, subscriber := n.Subscribe("k"), n.Subscribe("k", "", "1", "0")
		web, reader, backend := n.SubscribeWS("k", "&ver=1"), Dial(t, n.Public[0]), Dial(t, n.Admin[0])
		reader.Send("*2\r\n$9\r\nSUBSCRIBE\r\n$1\r\nk\r\n")
		reader.Expect("*3\r\n$9\r\nsubscribe\r\n$1\r\nk\r\n:1\r\n")
		backend.Send("PING\r\n")
		backend.Expect("+PONG\r\n")

		if v := n.DrainAndWait(); v.Told != 4 || v.Left != 0 || v.Rate != 1000 {
			t.Errorf("drained: %+v, want 4 told of 4, at a rate of 1000", v)
		}
		old.ExpectEnd("")
		subscriber.ExpectMatchAndEnd(`^\+r \d+\r\n$`)
		web.ExpectCloseReason(1001, `^draining, retry-after-ms=\d+$`)
		reader.ExpectEnd("")
		for _, p := range []*RawConn{old, subscriber, web.RawConn, reader} {
			p.Close()
		}
		n.ExpectClosed("draining", 4)

		if a := DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Status != http.StatusServiceUnavailable || !strings.Contains(a.Body, "node: draining: drained") {
			t.Errorf("/readyz answers %d %s, want 503 and that it is drained", a.Status, a.Body)
		}
		if got := n.MetricValue("gopush_draining"); got != 1 {
			t.Errorf("gopush_draining is %v, want 1", got)
		}
		expectSubscribersRejected(n)
		n.Push("k", `"stored"`, "?expire=60")
		backend.Send("SUBSCRIBE k\r\nPING\r\n")
		backend.ExpectMatch(`^-TRYAGAIN the node is draining, connect again in \d+ ms\r\n\+PONG\r\n$`, 2)

		if v := n.Drain("DELETE", http.StatusOK); v.Phase != "serving" {
			t.Errorf("DELETE /v1/drain: phase %s, want serving", v.Phase)
		}
		if a := DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Status != http.StatusOK {
			t.Errorf("/readyz answers %d %s, want 200", a.Status, a.Body)
		}
		p := n.Subscribe("k", "", "1", "0")
		if m := p.Next(); string(m.Msg) != `"stored"` {
			t.Errorf("after the drain was taken back a device resumed with %s, want what was pushed meanwhile", m.Msg)
		}
	})
}

// expectSubscribersRejected checks that the node rejects a new subscription in each protocol.
func expectSubscribersRejected(n *Node) {
	t := n.T
	t.Helper()
	p := Dial(t, n.Public[0])
	p.Send(EncodeCommand("sub", "k", "60"))
	p.ExpectEnd("")
	p = Dial(t, n.Public[0])
	p.Send(EncodeCommand("sub", "k", "60", "", "1", "0"))
	p.ExpectMatchAndEnd(`^\+r \d+\r\n$`)
	p = Dial(t, n.Public[0])
	p.Send(EncodeCommand("SUBSCRIBE", "k"))
	p.ExpectMatchAndEnd(`^-TRYAGAIN the node is draining, connect again in \d+ ms\r\n$`)
	p = Dial(t, n.Public[0])
	p.Send(WSHandshake("k", ""))
	p.ExpectMatchAndEnd(`(?s)^HTTP/1.1 503 Service Unavailable\r\n.*Retry-After: \d+\r\n`)
	p = Dial(t, n.Public[0]) // Send another request first, so that net/http handles the handshake.
	p.Send("GET /1/time/get HTTP/1.1\r\nHost: x\r\n\r\n")
	if _, err := http.ReadResponse(p.Reader, nil); err != nil {
		t.Fatal(err)
	}
	p.Send(WSHandshake("k", ""))
	p.ExpectMatchAndEnd(`(?s)HTTP/1.1 503 Service Unavailable\r\n.*Retry-After: \d+\r\n`)
}

func (p *RawConn) ExpectMatchAndEnd(pattern string) {
	p.T.Helper()
	got, err := io.ReadAll(p.Reader)
	if err != nil || !regexp.MustCompile(pattern).Match(got) {
		p.T.Errorf("got %q and then %v, want %s and the end", got, err, pattern)
	}
}

// ExpectMatch reads the given number of lines and checks that they match pattern.
func (p *RawConn) ExpectMatch(pattern string, lines int) {
	p.T.Helper()
	var got string
	for range lines {
		line, err := p.Reader.ReadString('\n')
		if got += line; err != nil {
			p.T.Fatal(err)
		}
	}
	if !regexp.MustCompile(pattern).MatchString(got) {
		p.T.Errorf("got %q, want %s", got, pattern)
	}
}

// ExpectCloseReason reads a Close frame and checks that it has the given code and that its reason
// matches the regular expression reason.
func (p *WSConn) ExpectCloseReason(code int, reason string) {
	p.T.Helper()
	first, payload := p.ReadFrame()
	if first != FinBit|OpClose || len(payload) < 2 || int(payload[0])<<8|int(payload[1]) != code || !regexp.MustCompile(reason).MatchString(payload[2:]) {
		p.T.Errorf("got a frame %#x %q, want a close frame with %d and %s", first, payload, code, reason)
	}
}

// disconnection records when a client was disconnected and which messages it had received.
type disconnection struct {
	at  time.Time
	ids []int64
}

// readUntilClosed reads messages until the node closes the connection.
func readUntilClosed(p *RawConn) (d disconnection) {
	r := bufio.NewReader(p.Reader)
	for {
		line, err := r.ReadBytes('\n')
		if err != nil {
			d.at = time.Now()
			return d
		}
		var m SubscriberMessage
		if json.Unmarshal(line, &m) == nil && m.ID > 0 {
			d.ids = append(d.ids, m.ID)
		}
	}
}

// BusiestSecond returns the largest number of times that fall within any one second.
func BusiestSecond(times []time.Time) (most int) {
	slices.SortFunc(times, time.Time.Compare)
	for first, last := 0, 0; last < len(times); last++ {
		for times[last].Sub(times[first]) >= time.Second {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

// MeasureStalls starts measuring the scheduling delay of the test process. The delay matters
// because a stalled process observes events closer together than they happened. The returned
// function stops the measurement and returns the longest delay.
func MeasureStalls() (worst func() time.Duration) {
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

// AllowedPerSecond returns how many events the test may observe in one second, given the configured
// rate and the test's own longest delay. The node itself leaves a margin of a tenth for such
// delays.
func AllowedPerSecond(rate int, late time.Duration) int {
	return rate + int(float64(rate)*max(late-50*time.Millisecond, 0).Seconds()+0.999)
}

// The subscribers of all event loops together are disconnected no faster than drain_rate. Each
// receives all messages that are pushed until its turn.
func TestDrainKeepsItsRate(t *testing.T) {
	t.Parallel()
	const clients, rate = 60, 25
	n := StartNode(t, "--loops", "3", "--drain-rate", fmt.Sprint(rate))
	late := MeasureStalls()
	all := make([]disconnection, clients)
	var reading sync.WaitGroup
	for i := range clients {
		p := n.Subscribe("k", "", "1", "0")
		reading.Go(func() { all[i] = readUntilClosed(p) })
	}
	n.Drain("POST", http.StatusOK)
	var pushed []int64
	for n.Drain("GET", http.StatusOK).Phase != "drained" {
		id, err := n.TryPushID("k", `"live"`, "0")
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
	most := BusiestSecond(times)
	took := times[len(times)-1].Sub(times[0])
	t.Logf("%d devices were told to go in %.1f s, at most %d of them in any second, with drain_rate = %d; %d messages were pushed meanwhile",
		clients, took.Seconds(), most, rate, len(pushed))
	if most := BusiestSecond(times); most > AllowedPerSecond(rate, late()) {
		t.Errorf("%d devices were told to go within one second, want at most %d", most, rate)
	}
}

// If drain_rate is too low to finish within drain_timeout, the node raises the rate and logs the
// figures.
func TestDrainRaisesRateToMeetTimeout(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--drain-rate", "1", "--drain-timeout", "1s")
	for range 40 {
		n.Subscribe("k")
	}
	began := time.Now()
	if err := n.Stop(); err != nil {
		t.Errorf("ended with %v, want 0\n%s", err, n.Stderr)
	}
	if took := time.Since(began); took > WaitTimeout/2 {
		t.Errorf("ended after %v with drain_timeout = 1s", took)
	}
	if want := regexp.MustCompile(`drain_rate is too low for drain_timeout.*left=\d+ seconds=[0-9.]+ drain_rate=1 rate=\d\d`); !want.MatchString(n.Stderr.String()) {
		t.Errorf("the log does not say that the rate was raised:\n%s", n.Stderr)
	}
}

// During drain_delay, which gives balancers time to notice, the node serves as usual. A second
// SIGTERM ends it immediately.
func TestDrainDelay(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--drain-delay", "1h")
	p := n.Subscribe("k", "", "1")
	if err := n.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	Eventually(t, "/readyz is red", func() bool {
		a := DoHTTP(t, "GET", n.OpsURL("/readyz"), "")
		return a.Status == http.StatusServiceUnavailable && strings.Contains(a.Body, "stopping: waiting")
	})
	n.Push("k", `"still here"`, "?expire=0")
	if m := p.Next(); string(m.Msg) != `"still here"` {
		t.Errorf("got %s", m.Msg)
	}
	n.Subscribe("k")
	if a := DoHTTP(t, "DELETE", n.AdminURL("/v1/drain"), ""); a.Status != http.StatusConflict {
		t.Errorf("DELETE /v1/drain of a process that stops answers %d %s, want 409", a.Status, a.Body)
	}
	if err := n.Stop(); err == nil {
		t.Error("a second SIGTERM ended it with 0: it should end at once")
	}
}
