package limits

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	signer "github.com/golang-jwt/jwt/v5"
	"github.com/redis/go-redis/v9"
	"google.golang.org/protobuf/encoding/protowire"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

const openPublishRule = "chat/=subscribe:everybody publish:everybody"

// commandResult is the result of a Centrifuge client's command. The zero value means success.
type commandResult struct {
	Code      int // the error code
	Temporary bool
	Closed    websocket.StatusCode
}

var (
	tooManyRequests = commandResult{Code: 111, Temporary: true}
	invalidCommand  = commandResult{Code: 107}
)

// publishingClient is a Centrifuge client that speaks JSON over a WebSocket, and waits for each
// reply.
type publishingClient struct {
	t    *testing.T
	conn *websocket.Conn
}

// connectPublisher connects a client as the given user, or anonymously if user is "".
func connectPublisher(t *testing.T, n *testkit.Node, user string, options *websocket.DialOptions) *publishingClient {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	token := ""
	if user != "" {
		if token, err = signer.NewWithClaims(signer.SigningMethodHS256, signer.MapClaims{"sub": user}).SignedString([]byte(testkit.JWTSecret)); err != nil {
			t.Fatal(err)
		}
	}
	c := &publishingClient{t, conn}
	if got := c.ask(`{"id":1,"connect":{"token":"` + token + `"}}`); got != (commandResult{}) {
		t.Fatalf("connect as %q: %+v", user, got)
	}
	return c
}

// ask sends a frame and returns the outcome of its first command.
func (c *publishingClient) ask(frame string) commandResult {
	c.t.Helper()
	if err := c.conn.Write(c.t.Context(), websocket.MessageText, []byte(frame)); err != nil {
		c.t.Fatal(err)
	}
	for {
		_, answer, err := c.conn.Read(c.t.Context())
		if err != nil {
			return commandResult{Closed: websocket.CloseStatus(err)}
		}
		for line := range strings.Lines(string(answer)) {
			var reply struct {
				ID    int
				Error commandResult
			}
			if err := json.Unmarshal([]byte(line), &reply); err != nil {
				c.t.Fatalf("reply %q: %v", line, err)
			}
			if reply.ID != 0 {
				return reply.Error
			}
			// the frame was a ping, which needs a pong
			_ = c.conn.Write(c.t.Context(), websocket.MessageText, []byte("{}"))
		}
	}
}

// publishCommand returns a publish command with size bytes of data. The ID comes last, as
// centrifuge-js sends it.
func publishCommand(key string, size int) string {
	return fmt.Sprintf(`{"publish":{"channel":%q,"data":"%s"},"id":2}`, key, strings.Repeat("x", size-2))
}

func (c *publishingClient) expectPublish(key string, size int, want commandResult) {
	c.t.Helper()
	if got := c.ask(publishCommand(key, size)); got != want {
		c.t.Errorf("publish of %d bytes to %s: %+v, want %+v", size, key, got, want)
	}
}

// The initial burst always allows one message of the largest size. So with a limit of one byte per
// second, each client can publish one such message, but not a second.
func TestClientPublishesAreLimitedByUserOrAddress(t *testing.T) {
	t.Parallel()
	const largest = 100_000
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte("client_publish_bytes = 1"))
	n := testkit.StartNode(t, "--config", file, "--rules", openPublishRule, "--jwt.hmac-secret", testkit.JWTSecret,
		"--max-message-bytes", fmt.Sprint(largest), "--trusted-proxies", "127.0.0.1/32", "--log-level", "debug")
	var last *publishingClient
	for _, c := range []struct {
		user, address string
		want          commandResult
	}{
		{"ada", "192.0.2.1", commandResult{}},
		{"ada", "192.0.2.2", tooManyRequests},
		{"bob", "192.0.2.1", commandResult{}},
		{"", "192.0.2.1", commandResult{}},
		{"", "192.0.2.1", tooManyRequests},
		{"", "2001:db8::1", commandResult{}},
		{"", "2001:db8::2", tooManyRequests},
	} {
		last = connectPublisher(t, n, c.user, &websocket.DialOptions{HTTPHeader: http.Header{"X-Forwarded-For": {c.address}}})
		last.expectPublish("chat/"+c.user+c.address, largest, c.want)
	}
	// a permanent error takes precedence over the rate limit
	last.expectPublish("chat/large", largest+1, invalidCommand)
	last.expectPublish("other", largest, commandResult{Code: 103})
	if got := n.MetricValue(`gopush_client_writes_refused_total{limit="client_publish_bytes"}`); got != 3 {
		t.Errorf("%v refusals are counted, want 3", got)
	}
	testkit.Eventually(t, "the refusal in the debug log", func() bool {
		return strings.Contains(n.Stderr.String(), `msg="client publish refused" part=quota user=ada peer=192.0.2.2`)
	})

	testkit.WriteFile(t, file, []byte("client_publish_bytes = 0"))
	n.Reload("reloaded")
	last.expectPublish("chat/again", largest, commandResult{})
}

func TestClientPublishesAreLimitedByDefault(t *testing.T) {
	t.Parallel()
	c := connectPublisher(t, testkit.StartNode(t, "--rules", openPublishRule, "--store", "memory"), "", nil)
	c.expectPublish("chat/large", 1<<20, commandResult{})
	for sent := 1; sent < 1000; sent++ {
		if got := c.ask(publishCommand("chat/room", 10)); got != (commandResult{}) {
			if sent < 100 || got != tooManyRequests {
				t.Errorf("after %d publishes: %+v, want a burst of 100 and then %+v", sent, got, tooManyRequests)
			}
			return
		}
	}
	t.Error("1000 publishes in a row were accepted")
}

// A client without a rate limit publishes until the node refuses, to keep a part of the store free
// for backends. A backend can then still push.
func TestClientsLeaveReserveForBackends(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string]func(*testing.T) []string{
		"memory": func(*testing.T) []string { return []string{"--store", "memory", "--max-memory-bytes", "16MiB"} },
		// Other programs share the disk, so the test reserves all of it instead of filling it.
		"pebble": func(*testing.T) []string { return []string{"--backend-reserve", "100"} },
		"redis": func(t *testing.T) []string {
			user, err := filepath.Abs("../../packaging/redis-user.conf")
			if err != nil {
				t.Fatal(err)
			}
			srv := server.StartRedis(t, "--include", user, "--maxmemory", "24mb", "--maxmemory-policy", "noeviction")
			return []string{"--store", "redis", "--redis.address", srv.Addr, "--redis.username", "gopush", "--redis.password", "CHANGE-THIS-PASSWORD"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, append(flags(t), "--rules", openPublishRule, "--client-publish-rate", "0", "--client-publish-bytes", "0")...)
			c := connectPublisher(t, n, "", nil)
			var got commandResult
			for i := 0; i < 300 && got == (commandResult{}); i++ {
				got = c.ask(publishCommand(fmt.Sprint("chat/", i), 100_000))
			}
			if got != tooManyRequests {
				t.Fatalf("the last publish: %+v, want %+v", got, tooManyRequests)
			}
			for i := range 10 {
				n.Push(fmt.Sprint("user-", i), strings.Repeat("x", 100_000), "?expire=600")
			}
		})
	}
}

func TestConsumerGroupsOfClientsLeaveReserveForBackends(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory", "--max-memory-bytes", "16MiB", "--backend-reserve", "100")
	public := redis.NewClient(&redis.Options{Addr: n.Public[0]})
	defer public.Close()
	ctx := t.Context()
	if err := public.XGroupCreateMkStream(ctx, "k", "g", "0").Err(); err != nil {
		t.Fatal(err)
	}
	for range 9 {
		n.Push("k", strings.Repeat("x", 1<<20), "?expire=600")
	}
	testkit.Eventually(t, "XGROUP CREATE to be refused", func() bool {
		return redis.HasErrorPrefix(public.XGroupCreate(ctx, "k", "g", "0").Err(), "OOM")
	})
	for _, args := range [][]any{
		{"XGROUP", "CREATECONSUMER", "k", "g", "c"},
		{"XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">"},
		{"XCLAIM", "k", "g", "c", "0", "1-0"},
		{"XAUTOCLAIM", "k", "g", "c", "0", "0"},
	} {
		if err := public.Do(ctx, args...).Err(); !redis.HasErrorPrefix(err, "OOM") {
			t.Errorf("%v on a public listener: %v, want OOM", args, err)
		}
	}
	if err := public.XAck(ctx, "k", "g", "1-0").Err(); err != nil {
		t.Errorf("XACK on a public listener: %v", err)
	}
	if err := n.RedisClient(t).XGroupCreate(ctx, "k", "backend", "0").Err(); err != nil {
		t.Errorf("XGROUP CREATE on an admin listener: %v", err)
	}
}

// An oversized command gets an error reply if possible. Otherwise the node closes the connection.
// It must choose the close code carefully, because the SDKs never reconnect after code 1009
// (message too big).
func TestOversizedCommandsGetReplyOrFinalCloseCode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--rules", openPublishRule, "--max-message-bytes", "64KiB")
	for _, mode := range []websocket.CompressionMode{websocket.CompressionDisabled, websocket.CompressionNoContextTakeover} {
		connect := func() *publishingClient {
			return connectPublisher(t, n, "", &websocket.DialOptions{CompressionMode: mode})
		}
		c := connect()
		c.expectPublish("chat/room", 64<<10+1, invalidCommand)
		c.expectPublish("chat/room", 1_100_000, invalidCommand)
		c.expectPublish("chat/room", 64<<10, commandResult{})
		c.expectPublish("chat/room", 3<<20, commandResult{Closed: websocket.StatusMessageTooBig})

		if got := connect().ask("{}\n" + publishCommand("chat/room", 3<<20)); got.Closed != websocket.StatusMessageTooBig {
			t.Errorf("a small and a huge command in one frame: %+v, want the close code 1009", got)
		}
		if got := connect().ask(strings.Repeat(publishCommand("chat/room", 1000)+"\n", 3000)); got.Closed != 3000 {
			t.Errorf("too many small commands in one frame: %+v, want the close code 3000", got)
		}
	}
	for size, want := range map[int]websocket.StatusCode{3 << 20: websocket.StatusMessageTooBig, 1 << 10: 3000} {
		c := testkit.DialProtobuf(t, n, strings.NewReplacer())
		c.Send(strings.Repeat(string(protowire.AppendBytes(nil, make([]byte, size))), 3<<20/size))
		if _, _, err := c.Conn.Read(t.Context()); websocket.CloseStatus(err) != want {
			t.Errorf("3 MiB of protobuf commands of %d bytes: %v, want the close code %d", size, err, want)
		}
	}
}

func TestBlockingReadCountsAsSubscriptions(t *testing.T) {
	t.Parallel()
	p := testkit.Dial(t, testkit.StartNode(t, "--max-subscriptions-per-connection", "2").Public[0])
	p.Send(testkit.EncodeCommand("XREAD", "BLOCK", "1", "STREAMS", "a", "b", "$", "$") + testkit.EncodeCommand("XREAD", "BLOCK", "1", "STREAMS", "a", "b", "c", "$", "$", "$"))
	p.Expect("*-1\r\n-ERR max_subscriptions_per_connection reached")
}

// A client sends so many commands in one frame that the replies exceed max_pending_bytes and the
// socket buffers. The node must wait for the client to read, instead of closing it as slow.
func TestBatchWaitsForClientToReadReplies(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const count = 100_000
	n := testkit.StartNode(t, "--max-pending-bytes", "2MiB", "--max-pending-messages", "16")
	c := connectPublisher(t, n, "", nil)
	c.conn.SetReadLimit(-1)
	if err := c.conn.Write(t.Context(), websocket.MessageText, []byte(strings.Repeat(`{"id":2,"rpc":{}}`+"\n", count))); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the node to wait for the client, or to close it", func() bool {
		return n.ClosedCount("slow") > 0 || n.MetricValue("gopush_memory_bytes") > 2<<20
	})
	for answers := 0; answers < count; {
		_, frame, err := c.conn.Read(t.Context())
		if err != nil {
			t.Fatalf("after %d of %d answers: %v", answers, count, err)
		}
		answers += strings.Count(string(frame), `"error"`)
	}
}

func TestChannelsOfConnectionTokenObeyLimits(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--max-subscriptions-per-connection", "2", "--max-key-bytes", "4")
	refused := commandResult{Closed: 3500}
	for channels, want := range map[string]commandResult{"a b": {}, "a b c": refused, "abcde": refused} {
		conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
		if err != nil {
			t.Fatal(err)
		}
		token := testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, strings.Fields(channels)...)
		if got := (&publishingClient{t, conn}).ask(`{"id":1,"connect":{"token":"` + token + `"}}`); got != want {
			t.Errorf("connect with the channels %q: %+v, want %+v", channels, got, want)
		}
		_ = conn.CloseNow()
	}
}
