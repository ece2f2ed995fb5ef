package clients

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func dialHTTP2(n *testkit.Node) *testkit.HTTP2Conn {
	n.T.Helper()
	return testkit.DialHTTP2(n.T, testkit.HTTP2Transport(), n.Public[1])
}

func TestHTTP2CarriesAllKindsOfSubscribers(t *testing.T) {
	testkit.ForEachEngine(t, testkit.HTTP2Flags(t), func(t *testing.T, n *testkit.Node) {
		c := dialHTTP2(n)
		expectLineWith := func(s *testkit.HTTPStream, want string) {
			t.Helper()
			for !strings.Contains(s.Line(), want) {
				continue
			}
		}
		live := c.Subscribe("k")
		centrifuge := c.Open("POST", "/connection/http_stream", `{"id":1,"connect":{}}`+"\n"+`{"id":2,"subscribe":{"channel":"k"}}`)
		expectLineWith(centrifuge, `"subscribe"`)
		payloads := []string{"1", `"` + strings.Repeat("large", 20_000) + `"`, `"last"`}
		for _, payload := range payloads {
			n.Push("k", payload, "")
		}
		for _, payload := range payloads {
			live.Expect("k", payload)
		}
		expectLineWith(centrifuge, `"last"`)
		expectLineWith(c.Open("GET", "/v1/sub/k?after=0", ""), `"last"`)

		testkit.DoHTTP(t, "PUT", n.AdminURL("/v1/stream/s"), "", "Content-Type", "text/plain")
		events := c.Open("GET", "/v1/stream/s?offset=-1&live=sse", "")
		polled := make(chan *http.Response, 1)
		go func() {
			defer close(polled)
			r, _ := http.NewRequest("GET", "https://"+n.Public[1]+"/v1/stream/s?offset=now&live=long-poll", nil)
			resp, _ := c.RoundTrip(r) // An error leaves resp nil.
			polled <- resp
		}()
		testkit.Eventually(t, "the long poll waits", func() bool { return len(n.Connections("?key=s", "").Connections) == 2 })
		testkit.DoHTTP(t, "POST", n.AdminURL("/v1/stream/s"), "word", "Content-Type", "text/plain")
		expectLineWith(events, "word")
		if resp := <-polled; resp == nil {
			t.Error("the long poll has no response")
		} else if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "word" {
			t.Errorf("the long poll returns %q and %v", body, err)
		}

		c.Close()
		testkit.Eventually(t, "the subscribers and their memory are released", func() bool {
			return len(n.Connections("?key=k", "").Connections) == 0 && n.MetricValue("gopush_memory_bytes") == 0
		})
	})
}

// The node sends the headers before it ends a request, so only the body shows a stream that is
// reset.
func TestHTTP2CompletesResponsesThatDoNotSubscribe(t *testing.T) {
	t.Parallel()
	c := dialHTTP2(testkit.StartNode(t, testkit.HTTP2Flags(t)...))
	for path, want := range map[string]int{
		"/1/time/get": http.StatusOK, "/v1/sub/k?after=never": http.StatusBadRequest, "/unknown": http.StatusNotFound,
	} {
		resp := c.Do("GET", path, "")
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != want || len(body) == 0 || err != nil {
			t.Errorf("GET %s returns %s with %q and %v, want the status %d and a complete body", path, resp.Status, body, err, want)
		}
	}
}

// Some WebSocket clients offer h2 in the TLS handshake, although they speak only HTTP/1.1.
func TestHTTP2ListenerServesWebSockets(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.HTTP2Flags(t)...)
	c := testkit.NewConn(t, tls.Client(testkit.Dial(t, n.Public[1]).Conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2", "http/1.1"}}))
	c.Send(testkit.WSHandshake("k", ""))
	c.ReadUpgrade()
}

func TestHTTP2IsOffByDefault(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.HTTP2Flags(t)[1:]...)
	if _, err := testkit.HTTP2Transport().NewClientConn(t.Context(), "https", n.Public[1]); err == nil {
		t.Error("the node offers HTTP/2")
	}
}

func TestHTTP2ClientsLeaveADrainedNode(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.HTTP2Flags(t)...)
	c := dialHTTP2(n)
	s := c.Subscribe("k")
	n.DrainAndWait()
	if m := s.Next(); m.End != "draining" {
		t.Errorf("the subscriber gets %+v, want a disconnect notice", m)
	}
	s.ExpectEnd()
	if resp := c.Do("GET", "/v1/sub/k", ""); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("a new subscriber gets %s, want 503", resp.Status)
	}
	testkit.Eventually(t, "the connection is closed", func() bool { return c.Err() != nil })
}

func TestHTTP2SubscribersCountAsConnections(t *testing.T) {
	t.Parallel()
	for limit, want := range map[string]int{"--max-connections": 503, "--max-connections-per-address": 429} {
		n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), limit, "4", "--max-handshakes-per-address", "1", "--trusted-proxies", "127.0.0.1/32")...)
		// Loopback has no limits per address, so a PROXY header names another client.
		transport := testkit.HTTP2Transport()
		transport.DialContext = func(_ context.Context, network, addr string) (net.Conn, error) {
			c, err := net.Dial(network, addr)
			if err == nil {
				_, err = fmt.Fprint(c, "PROXY TCP4 192.0.2.1 192.0.2.2 1000 443\r\n")
			}
			return c, err
		}
		c := testkit.DialHTTP2(t, transport, n.Public[1])
		first := c.Do("GET", "/v1/sub/k", "")
		c.Subscribe("k")
		s := c.Subscribe("k")
		if resp := c.Do("GET", "/v1/sub/k", ""); resp.StatusCode != want {
			t.Errorf("with %s, the fourth subscriber gets %s, want %d", limit, resp.Status, want)
		}
		n.Push("k", "1", "")
		s.Expect("k", "1")
		first.Body.Close()
		if want == 429 {
			testkit.Eventually(t, "the address may subscribe again", func() bool { return c.Do("GET", "/v1/sub/k", "").StatusCode == http.StatusOK })
		}
	}
}

func TestHTTP2SlowSubscriberDoesNotDelayItsNeighbor(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), "--max-pending-bytes", "64KiB")...)
	transport := testkit.HTTP2Transport()
	transport.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 16 << 10}
	c := testkit.DialHTTP2(t, transport, n.Public[1])
	c.Subscribe("k")
	neighbor, payload := c.Subscribe("k"), `"`+strings.Repeat("x", 10_000)+`"`
	for range 20 {
		n.Push("k", payload, "?expire=0")
		neighbor.Expect("k", payload)
	}
	n.ExpectClosed("slow", 1)
}

func TestHTTP2SubscriberGetsNoticeAtShutdown(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.HTTP2Flags(t)...)
	s := dialHTTP2(n).Subscribe("k")
	n.Push("k", "1", "")
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	s.Expect("k", "1")
	if s.Next().End == "" {
		t.Error("the subscriber gets no disconnect notice")
	}
}

func TestHTTP2AccessEndsWithTheClientCA(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key, _ := testkit.SelfSigned(t, dir)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	n := testkit.StartNode(t, "--http2", "--public", testkit.TLSListener("127.0.0.1:0", cert, key, cert))
	transport := testkit.HTTP2Transport()
	transport.TLSClientConfig.Certificates = []tls.Certificate{pair}
	c := testkit.DialHTTP2(t, transport, n.Public[1])
	s := c.Subscribe("k")
	testkit.SelfSigned(t, dir)
	n.Reload("configuration reloaded")
	if m := s.Next(); m.End != "kicked" {
		t.Errorf("the subscriber gets %+v, want a disconnect notice", m)
	}
	if resp := c.Do("GET", "/v1/sub/k", ""); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("a further request gets %s, want 401", resp.Status)
	}
}
