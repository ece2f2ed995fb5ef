package width

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/bench/measure"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A way is how a backend pushes a message, and how a subscriber gets it.
type way struct {
	name    string
	takes   kind
	push    func(s *target, payload string)
	prepare func(*target) // may be nil
	// subscribe asks for all messages of the key, and returns when no new message can be missed.
	subscribe func(*target) receiver
	only      func(load) bool // nil means all loads
}

// A receiver copies what a subscriber gets to w, until that fails.
type receiver func(w io.Writer) error

func (w way) allows(c content, l load) bool { return c.kind <= w.takes && (w.only == nil || w.only(l)) }

func isStored(l load) bool  { return l.isStored }
func isCatchUp(l load) bool { return l.isCatchUp }

// isPrivate selects the loads of a way that differs from another one only in its push.
func isPrivate(l load) bool { return l.subscribers == 1 }

func ways() []way {
	return []way{
		{name: "TCP", takes: binaryKind, push: pushHTTP, subscribe: subscribeTCP},
		{name: "WebSocket", takes: binaryKind, push: pushHTTP, subscribe: func(s *target) receiver {
			return s.dial(upgrade("/sub?heartbeat=600&ver=1&mid=0&key="+s.key, ""), "+h")
		}},
		{name: "SSE", takes: binaryKind, push: pushHTTP, subscribe: follows("/v1/sub/%s?after=0", "text/event-stream")},
		{name: "JSON lines", takes: binaryKind, push: pushHTTP, subscribe: follows("/v1/sub/%s?after=0", "*/*")},
		{name: "Centrifuge", takes: binaryKind, push: pushHTTP, subscribe: subscribeCentrifuge},
		{name: "Centrifuge with Protobuf", takes: binaryKind, push: pushHTTP, subscribe: subscribeProtobuf},
		{name: "Pusher", takes: textKind, push: trigger, subscribe: subscribePusher},
		publishWay(),
		streamsWay(),
		// These events have binary data in base64, which hides the marks.
		{name: "Durable Streams with SSE", takes: textKind, only: isStored, prepare: createStream, push: appendToStream, subscribe: follows("/v1/stream/%s?offset=-1&live=sse", "*/*")},
		{name: "Durable Streams with long polls", takes: binaryKind, only: isStored, prepare: createStream, push: appendToStream, subscribe: pollStream},

		{name: "GET /1/msg/get", takes: binaryKind, only: isCatchUp, push: pushHTTP, subscribe: follows("/1/msg/get?k=%s&m=0", "*/*")},
		{name: "GET /v1/keys/KEY/messages", takes: textKind, only: isCatchUp, push: pushHTTP, subscribe: listMessages},

		{name: "POST /v1/push", takes: binaryKind, only: isPrivate, push: pushBatch, subscribe: subscribeTCP},
		{name: "POST /1/admin/push/private", only: isPrivate, subscribe: subscribeTCP, push: func(s *target, payload string) {
			s.send("POST", fmt.Sprintf("/1/admin/push/private?expire=%d&key=%s", s.expire, s.key), jsonKind, payload)
		}},
		{name: "POST /api/publish", only: isPrivate, subscribe: subscribeCentrifuge, push: func(s *target, payload string) {
			s.send("POST", "/api/publish", jsonKind, fmt.Sprintf(`{"channel":%q,"data":%s}`, s.key, payload))
		}},
		{name: "CometRPC.PushPrivate", only: isPrivate, subscribe: subscribeTCP, prepare: func(s *target) { s.rpc = testkit.DialRPC(s.t, s.admin) }, push: func(s *target, payload string) {
			s.check(s.rpc.Call("CometRPC.PushPrivate", testkit.CometPushPrivateArgs{Key: s.key, Msg: []byte(payload), Expire: s.expire}, new(int)))
		}},
	}
}

// A target is a node or a redis-server, with the state of the current load.
type target struct {
	t             *testing.T
	public, admin string
	pid           int
	expire        uint // in seconds
	redis         *redis.Client
	rpc           testkit.RPCClient

	key     string
	content content
}

const pusherSecret = "the-secret-of-the-Pusher-app"

func startNode(t *testing.T, l load) *target {
	s, resume := &target{t: t}, ""
	if l.isStored {
		s.expire, resume = 3600, `,"resume":"1h","resume_from_id":true`
	}
	n := testkit.StartNode(t, "--legacy-rpc", "on", "--namespace", fmt.Sprintf(`[{"prefix":"k","expire":"%ds"}]`, s.expire),
		"--pusher", fmt.Sprintf(`[{"id":"1","key":"app","secret":%q%s}]`, pusherSecret, resume))
	s.public, s.admin, s.pid = n.Public[0], n.Admin[0], n.Process.PID()
	s.connect()
	return s
}

func startRedis(t *testing.T) *target {
	addr := server.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0").Addr
	s := &target{t: t, public: addr, admin: addr}
	s.connect()
	pid, err := strconv.Atoi(s.redis.InfoMap(t.Context(), "server").Item("Server", "process_id"))
	s.check(err)
	s.pid = pid
	return s
}

func (s *target) connect() {
	s.redis = redis.NewClient(&redis.Options{Addr: s.admin, Protocol: 2, ReadTimeout: testkit.WaitTimeout})
	s.t.Cleanup(func() { s.redis.Close() })
}

func (s *target) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *target) startClock() (stop func() time.Duration) {
	clock, err := (&measure.Target{PID: s.pid}).StartCPU()
	s.check(err)
	return func() time.Duration {
		defer clock.Close()
		used, err := clock.Read()
		s.check(err)
		return used
	}
}

// send makes a request to the admin listener.
func (s *target) send(method, path string, k kind, body string) {
	req, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.admin+path, strings.NewReader(body))
	s.check(err)
	req.Header.Set("Content-Type", k.contentType())
	resp, err := http.DefaultClient.Do(req)
	s.check(err)
	s.check(copyBody(io.Discard, resp))
}

func copyBody(w io.Writer, resp *http.Response) error {
	defer resp.Body.Close()
	if err := checkStatus(resp); err != nil {
		return err
	}
	_, err := io.Copy(w, resp.Body)
	return err
}

// dial sends a request to the public listener, and waits for the text that confirms it.
func (s *target) dial(request, confirmation string) receiver {
	c := testkit.Dial(s.t, s.public)
	c.Send(request)
	for got := []byte(nil); !bytes.Contains(got, []byte(confirmation)); {
		var err error
		if got, err = c.Reader.Peek(len(got) + 1); err != nil {
			s.t.Fatalf("got %q and %v, want %q", got, err, confirmation)
		}
	}
	return func(w io.Writer) error {
		defer c.Close()
		_, err := io.Copy(w, c.Reader)
		return err
	}
}

// upgrade returns a WebSocket handshake.
func upgrade(path, header string) string {
	return "GET " + path + " HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: " + testkit.WSKey + "\r\n" + header + "\r\n"
}

func textFrame(format string, args ...any) string {
	return testkit.MaskedFrame(testkit.FinBit|testkit.OpText, fmt.Sprintf(format, args...))
}

// quote returns v as JSON.
func quote(v any) []byte {
	text, _ := json.Marshal(v) // Strings and bytes cause no error.
	return text
}

func pushHTTP(s *target, payload string) { s.send("POST", "/v1/push/"+s.key, s.content.kind, payload) }

func pushBatch(s *target, payload string) {
	field := `"payload":` + payload
	switch s.content.kind {
	case textKind:
		field = fmt.Sprintf(`"text":%s`, quote(payload))
	case binaryKind:
		field = fmt.Sprintf(`"base64":%s`, quote([]byte(payload)))
	}
	s.send("POST", "/v1/push", jsonKind, fmt.Sprintf(`{"messages":[{"key":%q,%s}]}`, s.key, field))
}

func subscribeTCP(s *target) receiver {
	return s.dial(testkit.EncodeCommand("sub", s.key, "600", "", "1", "0"), "+h")
}

// follows returns a subscriber that makes one GET request. The path has a placeholder for the key.
//
// It passes on only whole lines, because a binary payload's copy in base64 follows the last mark. If
// the next push came before that copy was read, the node would close the subscriber as slow.
func follows(path, accept string) func(*target) receiver {
	return func(s *target) receiver {
		req, err := http.NewRequestWithContext(s.t.Context(), "GET", "http://"+s.public+fmt.Sprintf(path, s.key), nil)
		s.check(err)
		req.Header.Set("Accept", accept)
		resp, err := http.DefaultClient.Do(req)
		s.check(err)
		s.check(checkStatus(resp))
		return func(w io.Writer) error {
			defer resp.Body.Close()
			lines := bufio.NewScanner(resp.Body)
			lines.Buffer(nil, math.MaxInt)
			for lines.Scan() {
				if _, err := w.Write(lines.Bytes()); err != nil {
					return err
				}
			}
			return lines.Err()
		}
	}
}

func subscribeCentrifuge(s *target) receiver {
	commands := textFrame(`{"id":1,"connect":{}}`+"\n"+`{"id":2,"subscribe":{"channel":%q,"recover":true}}`, s.key)
	return s.dial(upgrade("/connection/websocket", "")+commands, `"subscribe":`)
}

func subscribeProtobuf(s *target) receiver {
	sized := func(text string) string { return string(rune(len(text))) + text }
	const first, second, connect, subscribe, subscribed, channel, recovers = "\x08\x01", "\x08\x02", "\x22", "\x2a", "\x32", "\x0a", "\x18\x01"
	commands := sized(first+connect+sized("")) + sized(second+subscribe+sized(channel+sized(s.key)+recovers))
	handshake := upgrade("/connection/websocket", "Sec-WebSocket-Protocol: centrifuge-protobuf\r\n")
	return s.dial(handshake+testkit.MaskedFrame(testkit.FinBit|testkit.OpBinary, commands), second+subscribed)
}

func trigger(s *target, payload string) {
	const path = "/apps/1/events"
	body := fmt.Appendf(nil, `{"name":"event","channel":%q,"data":%s}`, s.key, quote(payload))
	query := fmt.Sprintf("auth_key=app&auth_timestamp=%d&auth_version=1.0&body_md5=%x", time.Now().Unix(), md5.Sum(body))
	mac := hmac.New(sha256.New, []byte(pusherSecret))
	mac.Write([]byte("POST\n" + path + "\n" + query))
	s.send("POST", fmt.Sprintf("%s?%s&auth_signature=%x", path, query, mac.Sum(nil)), jsonKind, string(body))
}

func subscribePusher(s *target) receiver {
	request := upgrade("/app/app?protocol=7", "")
	if s.expire > 0 {
		request += textFrame(`{"event":"gopush:resume","data":{"ids":{%q:"0"}}}`, s.key)
	}
	return s.dial(request+textFrame(`{"event":"pusher:subscribe","data":{"channel":%q}}`, s.key), "subscription_succeeded")
}

func publishWay() way {
	return way{
		name: "PUBLISH and SUBSCRIBE", takes: binaryKind, only: func(l load) bool { return !l.isStored },
		push:      func(s *target, payload string) { s.check(s.redis.Publish(s.t.Context(), s.key, payload).Err()) },
		subscribe: func(s *target) receiver { return s.dial(testkit.EncodeCommand("SUBSCRIBE", s.key), ":1") },
	}
}

func streamsWay() way {
	return way{name: "XADD and XREAD", takes: binaryKind, only: isStored, subscribe: readStream, push: func(s *target, payload string) {
		s.check(s.redis.Do(s.t.Context(), "XADD", s.key, "*", "msg", payload).Err())
	}}
}

func readStream(s *target) receiver {
	c, key := redis.NewClient(&redis.Options{Addr: s.public, Protocol: 2}), s.key
	s.check(c.Ping(s.t.Context()).Err())
	return func(w io.Writer) error {
		defer c.Close()
		for after := "0"; ; {
			streams, err := c.XRead(s.t.Context(), &redis.XReadArgs{Streams: []string{key, after}, Block: testkit.WaitTimeout}).Result()
			if err != nil {
				return err
			}
			for _, m := range streams[0].Messages {
				if _, err := fmt.Fprint(w, m.Values["msg"]); err != nil {
					return err
				}
				after = m.ID
			}
		}
	}
}

func createStream(s *target) { s.send("PUT", "/v1/stream/"+s.key, s.content.kind, "") }

func appendToStream(s *target, payload string) {
	s.send("POST", "/v1/stream/"+s.key, s.content.kind, payload)
}

// pages returns a receiver that makes one GET request after another, on one connection. Each URL
// ends with a position, and the function next finds the next position in a response.
func pages(url, position string, next func(header http.Header, body []byte) string) receiver {
	return func(w io.Writer) error {
		client := &http.Client{Transport: new(http.Transport), Timeout: testkit.WaitTimeout}
		defer client.CloseIdleConnections()
		for {
			resp, err := client.Get(url + position)
			if err != nil {
				return err
			}
			var body bytes.Buffer
			if err := copyBody(io.MultiWriter(w, &body), resp); err != nil {
				return err
			}
			position = next(resp.Header, body.Bytes())
		}
	}
}

func pollStream(s *target) receiver {
	return pages("http://"+s.public+"/v1/stream/"+s.key+"?live=long-poll&offset=", "-1", func(header http.Header, _ []byte) string {
		return header.Get("Stream-Next-Offset")
	})
}

var lastID = regexp.MustCompile(`\d+-\d+`)

func listMessages(s *target) receiver {
	return pages("http://"+s.admin+"/v1/keys/"+s.key+"/messages?after=", "0", func(_ http.Header, body []byte) string {
		return string(lastID.Find(body[max(0, bytes.LastIndex(body, []byte(`"next":`))):]))
	})
}
