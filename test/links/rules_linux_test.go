package links

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The SDKs wait five seconds for the answers to their subscriptions, however many they have.
func TestAnswersToSubscriptionsFitASlowLink(t *testing.T) {
	t.Parallel()
	const limit = 4 * bytesPerSecond
	n := testkit.StartNode(t, "--store", "memory")
	text := strings.Repeat("x", 300)
	for name, tt := range map[string]struct {
		keys, messages int
		payload        string
		isOneFrame     bool
	}{
		"long":     {1, 100, text, true},
		"large":    {1, 1, strings.Repeat(text, 100), true},
		"escaped":  {1, 15, strings.Repeat("\x01", 300), true},
		"together": {70, 1, text, true},
		"apart":    {10, 15, text, false},
	} {
		c := testkit.ConnectWire(t, n, "{}")
		var frames []string
		for i := range tt.keys {
			key := fmt.Sprint(name, i)
			for range tt.messages {
				n.Push(key, tt.payload, "?expire=3600")
			}
			frames = append(frames, c.Command("subscribe", `{"channel":%q,"recover":true}`, key))
		}
		if tt.isOneFrame {
			frames = []string{strings.Join(frames, "")}
		}
		for _, frame := range frames {
			c.Send(frame)
		}
		if size := sizeOfAnswers(c, tt.keys*tt.messages); size > limit {
			t.Errorf("%s: the answers have %d bytes, want at most %d", name, size, limit)
		}
	}
}

// sizeOfAnswers reads the given number of messages, and returns the size of the answers among them.
func sizeOfAnswers(c *testkit.WireClient, messages int) (size int) {
	for messages > 0 {
		_, frame, err := c.Conn.Read(testkit.TimeoutContext(c.T))
		if err != nil {
			c.T.Fatalf("%d messages are missing: %v", messages, err)
		}
		for line := range strings.Lines(string(frame)) {
			messages -= strings.Count(line, `"data":`)
			if line == "{}\n" {
				c.Send(line)
			} else if strings.Contains(line, `"subscribe":`) {
				size += len(line)
			}
		}
	}
	return size
}

// A few missed messages need no second read and no pause.
func TestShortBacklogIsPartOfTheAnswer(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory")
	for range 10 {
		n.Push("k", strings.Repeat("x", 500), "?expire=3600")
	}
	answer := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"k","recover":true}`)
	if got := len(answer.Subscribe.Publications); got != 10 {
		t.Errorf("the answer has %d messages, want 10", got)
	}
}

type countingConn struct {
	net.Conn
	received atomic.Int64
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

func TestLargeRepliesAreCompressed(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory")
	for range 100 {
		n.Push("k", strings.Repeat("hello ", 500), "?expire=3600")
	}
	socket := &countingConn{Conn: testkit.Dial(t, n.Public[0]).Conn}
	dial := func(context.Context, string, string) (net.Conn, error) { return socket, nil }
	conn, _, err := websocket.Dial(t.Context(), n.PublicURL("/connection/websocket"), &websocket.DialOptions{
		CompressionMode: websocket.CompressionNoContextTakeover,
		HTTPClient:      &http.Client{Transport: &http.Transport{DialContext: dial}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()
	conn.SetReadLimit(1 << 20)
	c := &testkit.WireClient{T: t, Conn: conn}
	c.Ask("connect", "{}")
	for _, limit := range []int{4, 100} { // Very long replies take another path.
		socket.received.Store(0)
		got := len(c.Ask("history", `{"channel":"k","limit":%d}`, limit).History.Publications)
		if bytes := socket.received.Load(); got != limit || bytes > 6000 {
			t.Errorf("got %d messages in %d bytes, want %d in at most 6000", got, bytes, limit)
		}
	}
}

// By default, package net probes an idle connection every 15 seconds.
func TestIdleConnectionsAreNotProbedForMinutes(t *testing.T) {
	ss := testenv.Program(t, "ss")
	testkit.ForEachEngine(t, []string{"--store", "memory"}, func(t *testing.T, n *testkit.Node) {
		expectNoProbes := func(filter ...string) {
			var sockets string
			testkit.Eventually(t, "the timers for retransmissions have stopped", func() bool {
				sockets = testkit.RunToEnd(t, exec.Command(ss, append([]string{"-Htno", "state", "established"}, filter...)...))
				return sockets != "" && !strings.Contains(sockets, "timer:(on")
			})
			if strings.Count(sockets, "keepalive") != strings.Count(sockets, "min") {
				t.Errorf("a probe is due within a minute:\n%s", sockets)
			}
		}
		n.Push("k", "1", "?expire=3600")
		device := testkit.SubscribeSDK(t.Context(), "device", client.Config{Addr: n.Public[0], Key: "k", After: "0"})
		testkit.Eventually(t, "the device has its message", func() bool { return device.Count() == 1 })
		expectNoProbes("dst", n.Public[0])
		for _, path := range []string{"/v1/sub/k", "/1/time/get"} {
			c := testkit.Dial(t, n.Public[0])
			c.Send("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
			c.Expect("HTTP/1.1 200")
		}
		expectNoProbes("src", n.Public[0])
	})
}

// A client may send a heartbeat while the last output of its closed connection is on its way. That
// must not reset the connection.
func TestClosingConnectionWaitsForASlowLink(t *testing.T) {
	t.Parallel()
	for _, engine := range testkit.Engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			const size = 40_000
			s := startNode(t, subject{engine: engine})
			conn, err := s.link.Client.DialContext(t.Context(), "tcp", s.addr())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			s.push(1, size)
			io.WriteString(conn, testkit.EncodeCommand("sub", "room:0", "30", "", "1", "0"))
			r := bufio.NewReader(conn)
			if _, err := r.Peek(100); err != nil {
				t.Fatal(err)
			}
			for received := 0; received < size; received += size / 2 {
				io.WriteString(conn, "?") // This is no heartbeat, so the node closes the connection.
				if _, err := r.Discard(size / 2); err != nil {
					t.Fatalf("after %d of %d bytes: %v", received, size, err)
				}
			}
		})
	}
}

// After the status 404 for a pong, centrifuge-js would drop its stream, and with it the reason for
// which the node is closing that stream.
func TestClosingStreamAcceptsPongs(t *testing.T) {
	t.Parallel()
	s := startNode(t, subject{kind: "subscribe"})
	device := http.Client{Transport: &http.Transport{DialContext: s.link.Client.DialContext}}
	connect := fmt.Sprintf(`{"id":1,"connect":{"token":%q}}`, testkit.SignCentrifuge(t, secret, "", time.Hour))
	stream, err := device.Post("http://"+s.addr()+"/connection/http_stream", "application/json", strings.NewReader(connect))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	var answer struct{ Connect struct{ Session string } }
	if err := json.NewDecoder(stream.Body).Decode(&answer); err != nil {
		t.Fatal(err)
	}
	go io.Copy(io.Discard, stream.Body)
	s.push(1, 300_000)
	s.call("POST", "/api/disconnect", `{"user":"42"}`)
	pong := fmt.Sprintf(`{"session":%q,"data":"{}"}`, answer.Connect.Session)
	response, err := s.backend.Post("http://"+s.addr()+"/emulation", "application/json", strings.NewReader(pong))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		t.Errorf("the pong gets the status %d, want 204", response.StatusCode)
	}
}
