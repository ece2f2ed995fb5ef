package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// pongClient is a Centrifuge client that answers pings only when the test says so.
type pongClient struct {
	*testkit.WireClient
	unread []string
	pings  int // the pings that have been read and not answered
}

func connectPongClient(t *testing.T, n *testkit.Node, user, data string) *pongClient {
	t.Helper()
	return &pongClient{WireClient: testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q,"data":%s}`, deviceToken(t, user), data))}
}

// await reads until a line contains text, and returns that line. The text "{}" stands for a ping.
func (c *pongClient) await(text string) string {
	c.T.Helper()
	for {
		if len(c.unread) == 0 {
			_, frame, err := c.Conn.Read(testkit.TimeoutContext(c.T))
			if err != nil {
				c.T.Fatalf("waiting for %s: %v", text, err)
			}
			c.unread = strings.Split(strings.TrimSpace(string(frame)), "\n")
		}
		line := c.unread[0]
		c.unread = c.unread[1:]
		if line == "{}" {
			c.pings++
		}
		if line == text || text != "{}" && strings.Contains(line, text) {
			return line
		}
	}
}

// ask sends a command, and returns its answer.
func (c *pongClient) ask(name, format string, args ...any) string {
	c.T.Helper()
	c.Send(c.Command(name, format, args...))
	return c.awaitAnswer()
}

// awaitAnswer returns the answer to the last command.
func (c *pongClient) awaitAnswer() string {
	c.T.Helper()
	return c.await(fmt.Sprintf(`{"id":%d,`, c.LastID))
}

// pong answers the given number of pings, and returns when the node has handled the pongs.
func (c *pongClient) pong(count int) {
	c.T.Helper()
	c.Send(strings.Repeat("{}\n", count) + "\n")
	c.pings -= count
	c.ask("unsubscribe", `{"channel":"none"}`)
}

// pongUntil answers each ping, until the user's device has acknowledged the given ID.
func (c *pongClient) pongUntil(n *testkit.Node, key, user, device, id string) {
	c.T.Helper()
	for c.pong(c.pings); devicePosition(n, key, user, device) != id; c.pong(c.pings) {
		if c.pings == 0 {
			c.await("{}")
		}
	}
}

func TestPongAcknowledgesOnlyWhatPrecededItsPing(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	c := connectPongClient(t, n, "ann", devicePhone)
	for _, key := range []string{"in:a", "in:b", "in:left"} {
		c.ask("subscribe", `{"channel":%q}`, key)
	}
	c.ask("subscribe", `{"channel":"in:manual","data":{"ack":"manual"}}`)
	// These pongs are unsolicited. They share a frame with the command, so that no ping that they
	// have not answered can precede its answer.
	c.Send("{}\n{}\n{}\n" + c.Command("unsubscribe", `{"channel":"none"}`))
	c.awaitAnswer()
	c.pings = 0

	first := devicePush(n, "in:a", 1, 1)
	c.await(`"data":1`)
	c.await("{}")
	beforeSecond := c.pings
	devicePush(n, "in:manual", 2, 2)
	second, other := devicePush(n, "in:a", 3, 3), devicePush(n, "in:b", 4, 4)
	n.Push("in:b", "5", "?expire=0")
	devicePush(n, "in:left", 6, 6) // Only a stored message is sure to be followed by a ping.
	c.await(`"data":6`)
	c.await("{}")
	expectDevicePosition(n, "in:a", "ann", "phone", deviceNothing)
	c.pong(beforeSecond)
	if got := devicePosition(n, "in:a", "ann", "phone"); got == second {
		t.Fatalf("a pong has acknowledged the message %s, which followed its ping; want at most %s", got, first)
	}

	c.ask("unsubscribe", `{"channel":"in:left"}`)
	c.ask("subscribe", `{"channel":"in:left","data":{"ack":"manual"}}`)
	c.pongUntil(n, "in:a", "ann", "phone", second)
	c.pongUntil(n, "in:b", "ann", "phone", other)
	expectDevicePosition(n, "in:left", "ann", "phone", deviceNothing)
	expectDevicePosition(n, "in:manual", "ann", "phone", deviceNothing)
}

func TestClientWithoutDeviceAcknowledgesAsDefault(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	devicePush(n, "in:wake:a", 1, 1)
	c := connectPongClient(t, n, "ann", `"not an object"`)
	c.ask("subscribe", `{"channel":"in:plain"}`)
	if got := c.ask("subscribe", `{"channel":"in:wake:a"}`); strings.Contains(got, "publications") {
		t.Errorf("got %s, want a subscription that starts at the present", got)
	}
	expectDevicePosition(n, "in:wake:a", "ann", "default", deviceNothing)
	devicePush(n, "in:plain", 2, 2)
	c.pongUntil(n, "in:wake:a", "ann", "default", devicePush(n, "in:wake:a", 3, 3))
	expectDevicePosition(n, "in:plain", "ann", "default", "")
	if got := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"in:wake:a"}`); got.Error.Code != 0 {
		t.Errorf("an anonymous client got %+v", got.Error)
	}
}

func TestDeviceIsToldOfGapUntilItAcknowledges(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	deviceAck(n, "in:a", "device=phone&id="+devicePush(n, "in:a", 1, 1)+"&token="+deviceToken(t, "ann"))
	lost := devicePush(n, "in:a", 2, 2)
	id, _ := message.ParseID(lost)
	n.DeleteMessages("in:a", id)
	if got := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:a?device=phone&token="+deviceToken(t, "ann")).Next(); !got.Gap {
		t.Errorf("the stream has %+v, want a gap notice", got)
	}
	for _, wantRecovered := range []bool{false, true} {
		c := connectPongClient(t, n, "ann", devicePhone)
		if got := c.ask("subscribe", `{"channel":"in:a"}`); !strings.Contains(got, `"was_recovering":true`) || strings.Contains(got, `"recovered":true`) != wantRecovered {
			t.Fatalf("got %s, want recovered: %v", got, wantRecovered)
		}
		c.pongUntil(n, "in:a", "ann", "phone", lost)
	}
}

func TestClientsOwnOffsetWinsButStaysWithinTheKey(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	last := devicePush(n, "in:a", 1, 2)
	later, _ := message.ParseID(devicePush(n, "in:other", 3, 3))
	c := connectPongClient(t, n, "ann", devicePhone)
	if got := c.ask("subscribe", `{"channel":"in:a","recover":true,"offset":%d}`, later); strings.Contains(got, "publications") {
		t.Errorf("got %s, want no message", got)
	}
	c.pongUntil(n, "in:a", "ann", "phone", last)
}

func TestBadDevicesAndAcknowledgementsAreRefused(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	id := devicePush(n, "in:a", 1, 1)
	ann, anonymous := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, deviceToken(t, "ann"))), testkit.ConnectWire(t, n, "{}")
	expect := func(got testkit.WireReply, code int, text string) {
		t.Helper()
		if got.Error.Code != code || !strings.Contains(got.Error.Message, text) {
			t.Errorf("got %+v, want the error %d with %q", got.Error, code, text)
		}
	}
	ack := func(c *testkit.WireClient, data string) testkit.WireReply {
		return c.Ask("rpc", `{"method":"gopush.ack","data":%s}`, data)
	}
	expect(anonymous.Ask("subscribe", `{"channel":"in:a","data":%s}`, devicePhone), 103, "anonymous")
	expect(ann.Ask("subscribe", `{"channel":"in:a","data":{"device":""}}`), 107, "device name")
	expect(ann.Ask("subscribe", `{"channel":"in:a","data":{"ack":"never"}}`), 107, "manual")
	expect(testkit.ConnectWire(t, n, `{"data":{"device":"a\nb"}}`).Connected, 107, "device name")
	expect(testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q,"data":%s}`, sdkToken(t, `{"channels":["in:a"]}`), devicePhone)).Connected, 103, "anonymous")
	expect(ack(anonymous, `{"key":"in:a"}`), 103, "anonymous")
	expect(ack(ann, `{"key":"closed:a"}`), 103, "permission denied")
	expect(ack(ann, `{"key":"in:a","id":"9797964219429-0"}`), 107, "newest")
	for _, data := range []string{`[]`, `null`, `{}`, `{"key":1}`, `{"key":"in:a","id":null}`, `{"key":"in:a","id":-1}`, `{"key":"in:a","id":"x"}`, `{"key":"in:a","device":null}`, `{"key":"in:a","devcie":"x"}`} {
		expect(ack(ann, data), 107, "bad request: ")
	}
	expect(ack(ann, fmt.Sprintf(`{"key":"in:a","id":%q}`, id)), 0, "")
	expectDevicePosition(n, "in:a", "ann", "", id)

	// Without a user, the position belongs to the token, on every protocol.
	token, first := n.RegisterToken("closed:a", ""), devicePush(n, "closed:a", 1, 1)
	devicePush(n, "closed:a", 2, 2)
	if got := anonymous.Ask("subscribe", `{"channel":"closed:a","token":%q,"data":%s}`, token, deviceManualPhone); len(got.Subscribe.Publications) != 2 {
		t.Fatalf("a new device of a token got %+v, want two messages", got)
	}
	expect(ack(anonymous, fmt.Sprintf(`{"key":"closed:a","device":"phone","id":%q}`, first)), 0, "")
	testkit.OpenStream(t, n.Public[0], "/v1/sub/closed:a?device=phone&token="+token).Expect("closed:a", "2")
}

func TestDeviceNeverStartsAtThePresentDuringStoreOutage(t *testing.T) {
	t.Parallel()
	redis := server.StartRedis(t)
	n := testkit.StartNode(t, deviceFlags("--store", "redis", "--redis.address", redis.Addr, "--store-timeout", "2s")...)
	c, path := connectPongClient(t, n, "ann", devicePhone), "/v1/sub/in:a?device=phone&token="+deviceToken(t, "ann")
	redis.Kill()
	var got testkit.WireReply
	if line := c.ask("subscribe", `{"channel":"in:a"}`); json.Unmarshal([]byte(line), &got) != nil || !got.Error.Temporary {
		t.Errorf("got %s, want a temporary error", line)
	}
	expectPresenceError(t, testkit.DoHTTP(t, "GET", n.PublicURL(path), ""), http.StatusServiceUnavailable, "saved position")
	events := testkit.OpenStream(t, n.Public[0], path, "Accept", testkit.EventStreamType)
	if id := events.ReadStart(); id != "" {
		t.Errorf("a browser was given the event ID %q, from which it would resume", id)
	}
}

// A client that gets its keys from its token may be behind a proxy that does not forward /emulation.
func TestFallbackIsAskedForPongsOnlyIfItCanSendThem(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret)
	listener := sdkToken(t, `{"sub":"ann","channels":["a"]}`)
	for connect, want := range map[string]bool{
		fmt.Sprintf(`{"token":%q}`, listener):                        false,
		fmt.Sprintf(`{"token":%q,"data":%s}`, listener, devicePhone): true,
		fmt.Sprintf(`{"token":%q}`, deviceToken(t, "ann")):           true,
	} {
		s := testkit.OpenStream(t, n.Public[0], "/connection/sse?cf_connect="+url.QueryEscape(`{"id":1,"connect":`+connect+`}`))
		if got := s.Line(); !strings.Contains(got, `"session"`) || strings.Contains(got, `"pong":true`) != want {
			t.Errorf("connect %s: got %s, want pongs: %v", connect, got, want)
		}
	}
}
