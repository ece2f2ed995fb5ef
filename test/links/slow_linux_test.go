package links

import (
	"io"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
	"gopush/test/proof/lab"
)

func TestSlowLinks(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	// The cases only wait, so they do not use t.Parallel, which would limit their number. They start
	// one after the other, because a burst of new processes would exceed the clients' own timeouts.
	var cases sync.WaitGroup
	defer cases.Wait()
	starts := time.Tick(time.Second)
	run := func(name string, of subject, test func(*testing.T, subject)) {
		cases.Go(func() {
			t.Run(name+"/"+of.name, func(t *testing.T) {
				<-starts
				test(t, of)
			})
		})
	}
	for _, s := range subjects() {
		run("vanished", s, testVanishedClient)
		run("backlog", s, testBacklog)
		run("large", s, testLargeMessage)
		if s.is("pusher") {
			run("idle", s, testIdleFromTheStart)
		}
		if s.is("feed", "inbox") {
			run("list", s, testList)
		}
		if s.is("centrifuge") && s.keys == 0 {
			run("reason", s, testReasonFollowsOutput)
		}
	}
	run("list", subject{name: "stream", kind: "stream"}, testList)
	run("read", subject{name: "stream", kind: "stream"}, testReadOverHTTP)
	run("read", subject{name: "history"}, testReadOverHTTP)
}

// subscribe starts the client, and returns when it has received a first message.
func (s *site) subscribe(pingDelay int) *app {
	a := s.startApp(pingDelay)
	if !s.startsAtOldest() {
		a.await("subscribed", len(s.keyNames()))
	}
	s.push(1, 30)
	a.await("publication", 1)
	return a
}

// resume lets the client miss messages, and returns when it begins to connect.
func (s *site) resume(pingDelay, count, size int) *app {
	if s.startsAtOldest() {
		s.push(count, size)
		return s.startApp(pingDelay)
	}
	a := s.startApp(pingDelay)
	a.await("subscribed", len(s.keyNames()))
	a.request(`{"do":"disconnect"}`)
	if !poll(patience, func() bool { established, _ := s.sockets(); return established == 0 }) {
		s.t.Fatal("the client does not disconnect")
	}
	s.push(count, size)
	s.link.TakeTraffic()
	a.request(`{"do":"reconnect"}`)
	return a
}

// hasAll reports whether the client has caught up. A list may skip older messages.
func (s *site) hasAll(a *app) bool {
	numbers, _ := a.messages()
	return len(numbers) >= s.pushed || s.is("feed", "inbox") && slices.Contains(numbers, s.pushed-1)
}

// measure waits until the client has caught up or the timeout has passed, and logs the traffic.
func (s *site) measure(a *app, timeout time.Duration) lab.Traffic {
	s.t.Helper()
	poll(timeout, func() bool { return s.hasAll(a) })
	traffic := s.link.TakeTraffic()
	numbers, lastAt := a.messages()
	seconds, needed := max(lastAt.Sub(traffic.Began).Seconds(), 0), float64(traffic.Download)/bytesPerSecond
	s.t.Logf("%s: %d messages in %.1f s, %.2f times what %d bytes of frames need; %d connections, %d bytes, %d packets",
		s.t.Name(), len(numbers), seconds, seconds/needed, traffic.Download, traffic.Connections, traffic.Bytes, traffic.Packets)
	return traffic
}

// expectAll checks that the client gets the messages of each key once and in order, within the
// given numbers of connections and downloaded bytes.
func (s *site) expectAll(a *app, connections, bytes int) {
	s.t.Helper()
	traffic := s.measure(a, patience)
	if !s.hasAll(a) {
		s.t.Fatalf("the client has not caught up on %d messages\n%s", s.pushed, &a.stderr)
	}
	numbers, _ := a.messages()
	lowest := make([]int, len(s.keyNames()))
	for _, n := range numbers {
		if n < lowest[n%len(lowest)] {
			s.t.Fatalf("message %d is duplicated or reordered: %v", n, numbers)
		}
		lowest[n%len(lowest)] = n + 1
	}
	if s.transport == "http_stream" {
		connections += 8 // Commands and pongs are requests of their own.
	}
	if probes := a.count("probe"); probes > 0 {
		s.t.Logf("%s: %d probes for the fallback to HTTP", s.t.Name(), probes)
		connections += min(probes, connections-1) // Each probe follows a failed connection.
	}
	if traffic.Connections > connections || traffic.Download > bytes {
		s.t.Errorf("got %+v, want at most %d connections and a download of %d bytes", traffic, connections, bytes)
	}
}

// expectHeartbeats checks and logs the traffic of an idle client, whose heartbeats have the given
// interval or a longer one.
func (s *site) expectHeartbeats(interval time.Duration) {
	const (
		settling = 40 * time.Second
		period   = 150 * time.Second // a multiple of all intervals between heartbeats
		perHour  = int(time.Hour / period)
	)
	time.Sleep(settling)
	s.link.TakeTraffic()
	time.Sleep(period)
	traffic := s.link.TakeTraffic()
	s.t.Logf("%s: an idle hour has %d bytes and %d packets, extrapolated from %v", s.t.Name(), traffic.Bytes*perHour, traffic.Packets*perHour, period)
	if traffic.Probes > 0 && !s.is("centrifuge-go") { // That SDK uses Go's default dialer.
		s.t.Errorf("the idle link has carried %d probes of TCP keep-alive", traffic.Probes)
	}
	limit := 6 * int(period/interval+1)
	if traffic.Connections > 0 || traffic.Packets == 0 || traffic.Packets > limit || traffic.Bytes > 80*limit {
		s.t.Errorf("the idle link has carried %+v, want only heartbeats", traffic)
	}
}

func testBacklog(t *testing.T, of subject) {
	s := startNode(t, of)
	a := s.resume(defaultPingDelay, 300, 300)
	s.expectAll(a, 1, 150_000)
	if s.is("pusher") {
		s.expectHeartbeats(10 * time.Second) // After a short connection, pusher-js pings more often.
	} else {
		s.expectHeartbeats(25 * time.Second)
	}
}

func testIdleFromTheStart(t *testing.T, of subject) {
	s := startNode(t, of)
	s.subscribe(defaultPingDelay)
	s.expectHeartbeats(25 * time.Second)
}

func testList(t *testing.T, of subject) {
	s := startNode(t, of)
	s.push(50, 1200)
	s.expectAll(s.startApp(defaultPingDelay), 1, 80_000)
}

func testLargeMessage(t *testing.T, of subject) {
	s := startNode(t, of)
	connections, bytes := 1, 320_000
	if s.is("subscribe", "feed", "inbox", "websocket.js") {
		connections, bytes = 4, 2*bytes // These clients lengthen a wait that has run out.
	}
	a := s.resume(longPingDelay, 1, 300_000)
	s.expectAll(a, connections, bytes)
	s.push(1, 30)
	a.await("publication", 2)
	if traffic := s.link.TakeTraffic(); traffic.Connections > 0 && s.transport != "http_stream" {
		t.Errorf("the connection has not outlasted the large message: %+v", traffic)
	}
}

func testVanishedClient(t *testing.T, of subject) {
	s := startNode(t, of)
	s.subscribe(defaultPingDelay)
	s.link.Cut()
	s.push(10, 60_000)
	s.expectRelease(s.release + 30*time.Second)
}

// expectRelease checks that the node closes the client's connection, and the kernel drops its
// output.
func (s *site) expectRelease(timeout time.Duration) {
	s.t.Helper()
	began := time.Now()
	established, bytes := s.sockets()
	if established == 0 {
		s.t.Fatal("the client is not connected")
	}
	isReleased := poll(timeout, func() bool {
		established, bytes = s.sockets()
		return established == 0 && bytes < 5000
	})
	if !isReleased {
		s.t.Fatalf("after %v, %d connections are open, and the kernel holds %d bytes", timeout, established, bytes)
	}
	s.t.Logf("%s: released after %.0f s", s.t.Name(), time.Since(began).Seconds())
}

func testReasonFollowsOutput(t *testing.T, of subject) {
	s := startNode(t, of)
	a := s.subscribe(defaultPingDelay)
	s.push(100, 5000)
	s.call("POST", "/api/disconnect", `{"user":"42"}`)
	a.await("disconnected 3503", 1)
}

func testReadOverHTTP(t *testing.T, of subject) {
	const count, size = 2, 300_000
	s := startNode(t, of)
	s.push(count, size)
	path := "/1/msg/get?k=room:0&m=0"
	if s.is("stream") {
		path = "/v1/stream/room:0?offset=-1"
	}
	device := http.Client{Transport: &http.Transport{DialContext: s.link.Client.DialContext}, Timeout: patience}
	response, err := device.Get("http://" + s.addr() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || len(body) < count*size {
		t.Errorf("GET %s: %d bytes (%.100q) and the error %v, want all messages", path, len(body), body, err)
	}
}
