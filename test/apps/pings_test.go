//go:build unix

package apps

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// pongTimeout is the time within which a pong is due, and within which the first ping comes.
const pongTimeout = 25 * time.Second

func startNodeWithPings(t *testing.T, interval string) *testkit.Node {
	return testkit.StartNode(t, deviceFlags("--centrifuge-ping-interval", interval)...)
}

// readWithin returns the next frame, which is due within the given time.
func (c *pongClient) readWithin(due time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(c.T.Context(), due+testkit.WaitTimeout)
	defer cancel()
	_, frame, err := c.Conn.Read(ctx)
	return strings.TrimSpace(string(frame)), err
}

func (c *pongClient) expectPingWithin(due time.Duration) {
	c.T.Helper()
	if frame, err := c.readWithin(due); frame != "{}" {
		c.T.Fatalf("got %q, %v; want a ping", frame, err)
	}
}

func (c *pongClient) expectCloseWithin(due time.Duration, code websocket.StatusCode) {
	c.T.Helper()
	if frame, err := c.readWithin(due); websocket.CloseStatus(err) != code {
		c.T.Fatalf("got %q, %v; want the close code %d", frame, err, code)
	}
}

func TestPingIntervalAppliesOnlyToWebSocket(t *testing.T) {
	t.Parallel()
	n := startNodeWithPings(t, "5m")
	if got := n.CentrifugeConnectReply(""); !strings.Contains(got, `"ping":300,`) {
		t.Errorf("a WebSocket gets %s, want pings every 300 seconds", got)
	}

	stream := testkit.OpenStream(t, n.Public[0], "/connection/sse?cf_connect="+url.QueryEscape(`{"id":1,"connect":{}}`))
	got := stream.Line()
	for !strings.Contains(got, `"connect"`) {
		got = stream.Line()
	}
	if !strings.Contains(got, `"ping":25,`) {
		t.Errorf("an event stream gets %s, want pings every 25 seconds", got)
	}
}

func TestLongPingIntervalDelaysNoReceiptOrExpiry(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := startNodeWithPings(t, "5m")
	const lifetime = 45 * time.Second // With its grace period, it outlasts 25 seconds after the first ping.
	token := sdkToken(t, fmt.Sprintf(`{"sub":"bob","exp":%d}`, time.Now().Add(lifetime).Unix()))
	expiring := &pongClient{WireClient: testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, token))}
	expiring.expectPingWithin(pongTimeout)
	expiring.Send("{}")

	device := connectPongClient(t, n, "ann", devicePhone)
	device.expectPingWithin(pongTimeout)
	device.Send("{}")
	device.ask("subscribe", `{"channel":"in:1"}`)
	device.pongUntil(n, "in:1", "ann", "phone", devicePush(n, "in:1", 1, 1))

	expiring.expectCloseWithin(lifetime+25*time.Second, 3005)
}

func TestLongPingIntervalKeepsTheDeadlineOfPongs(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := connectPongClient(t, startNodeWithPings(t, "5m"), "ann", "{}")
	c.expectPingWithin(pongTimeout)
	c.expectCloseWithin(pongTimeout, 3012)
}

// An SDK reconnects if a ping is ten seconds late, so this test has to wait for a whole interval.
func TestSDKsStayConnectedWithPingsEveryFiveMinutes(t *testing.T) {
	testenv.Slow(t)
	testenv.Repetition(t)
	t.Parallel()
	n := startNodeWithPings(t, "5m")
	apps := map[string]*testkit.CentrifugeClient{}
	for _, sdk := range testkit.CentrifugeSDKs() {
		apps[sdk.Name] = startDeviceApp(t, sdkTransport{sdk, "websocket"}, n, sdk.Name, "in:1", devicePhone)
	}

	// This client connects last, and ignores its second ping. So it is closed only when the second
	// pings of all SDKs are due.
	clock := connectPongClient(t, n, "ann", "{}")
	connected := time.Now()
	clock.expectPingWithin(pongTimeout)
	clock.Send("{}")
	clock.expectPingWithin(5 * time.Minute)
	if elapsed := time.Since(connected); elapsed < 5*time.Minute-testkit.WaitTimeout {
		t.Errorf("the second ping comes after %v, want five minutes", elapsed)
	}
	clock.expectCloseWithin(pongTimeout, 3012)
	testkit.WaitOut(t, 10*time.Second)

	id := devicePush(n, "in:1", 1, 1)
	for name, app := range apps {
		app.ExpectMessages("in:1", "1")
		awaitDevicePosition(n, "in:1", name, "phone", id)
		if got := len(app.EventsOf("subscribed", "in:1")); got != 1 {
			t.Errorf("%s has subscribed %d times, want once", name, got)
		}
	}
}
