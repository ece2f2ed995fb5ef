package node

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/coder/websocket"
	"github.com/redis/go-redis/v9"
	"golang.org/x/text/encoding/simplifiedchinese"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// sampleText is a sample payload. It has characters of one to four bytes in UTF-8.
const sampleText = `{"text":"Grüße, “你好” 👋"}`

// littleEndian encodes text as Notepad and PowerShell save it: in little-endian UTF-16 with a
// byte-order mark.
func littleEndian(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b.Write([]byte{byte(unit), byte(unit >> 8)})
	}
	return b.String()
}

// bigEndian is like littleEndian, but in big-endian byte order.
func bigEndian(text string) string {
	b := []byte(littleEndian(text))
	for i := 0; i < len(b); i += 2 {
		b[i], b[i+1] = b[i+1], b[i]
	}
	return string(b)
}

// A text arrives unchanged, regardless of its encoding and of the APIs that push and read it.
func TestTextArrivesUnchanged(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	over := func(path, contentType string, body string) func(*testing.T, string) {
		return func(t *testing.T, key string) {
			header := []string{"Content-Type", contentType}
			if contentType == "" {
				header = nil
			}
			if a := testkit.DoHTTP(t, "POST", n.AdminURL(strings.ReplaceAll(path, "KEY", key)), body, header...); a.Status != 200 || strings.Contains(a.Body, "error") || strings.Contains(a.Body, "warning") {
				t.Fatalf("push: %d %s", a.Status, a.Body)
			}
		}
	}
	command := func(stdin string, args ...string) func(*testing.T, string) {
		return func(t *testing.T, key string) {
			_, stderr, code := testkit.RunCommand(t, stdin, append([]string{"push", "--addr", n.Admin[0], key}, args...)...)
			if code != 0 {
				t.Fatalf("gopush push ended with %d: %s", code, stderr)
			}
		}
	}
	const form, one, old = "application/x-www-form-urlencoded", "/v1/push/KEY", "/1/admin/push/private?key=KEY&expire=60"
	batch := `{"messages":[{"key":"KEY","payload":` + sampleText + `}]}`
	for name, push := range map[string]func(t *testing.T, key string){
		"HTTP":                       over(one, "", sampleText),
		"curl -d":                    over(one, form, sampleText),
		"a file with a mark":         over(one, form, "\ufeff"+sampleText),
		"a file in UTF-16":           over(one, form, littleEndian(sampleText+"\r\n")),
		"fetch":                      over(one, "text/plain;charset=UTF-8", sampleText),
		"JSON with a mark":           over(one, "application/json", "\ufeff"+sampleText),
		"JSON in UTF-16, big endian": over(one, "application/json; charset=utf-16", bigEndian(sampleText)),
		"GB 18030":                   over(one, "text/plain; charset=gb18030", encodeGB18030(t, sampleText)),
		"legacy":                     over(old, form, sampleText),
		"legacy with a mark":         over(old, "", "\ufeff"+sampleText),
		"legacy in UTF-16":           over(old, "", littleEndian(sampleText)),
		"an argument":                command("", sampleText),
		"a line":                     command(sampleText + "\n"),
		"a line with a mark and CR":  command("\ufeff" + sampleText + "\r\n"),
		"a line of PowerShell":       command(littleEndian(sampleText + "\r\n")),
		"a batch with a mark": func(t *testing.T, key string) {
			over("/v1/push", "application/json", "\ufeff"+strings.ReplaceAll(batch, "KEY", key))(t, key)
		},
		"a batch in UTF-16": func(t *testing.T, key string) {
			over("/v1/push", "application/json", littleEndian(strings.ReplaceAll(batch, "KEY", key)))(t, key)
		},
		"XADD": func(t *testing.T, key string) {
			if err := n.RedisClient(t).XAdd(t.Context(), &redis.XAddArgs{Stream: key, Values: []any{"msg", sampleText}}).Err(); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			key := "text-" + strings.NewReplacer(" ", "-", ",", "").Replace(name)
			n := n.WithT(t)
			socket, resp := subscribeWithLibrary(n, key), n.Subscribe(key, "", "1")
			push(t, key)
			want := `{"msg":` + sampleText + `,"mid":`
			if got := socket(); !strings.HasPrefix(got, want) {
				t.Errorf("WebSocket: %s, want %s…", got, want)
			}
			if got := resp.ReadMessage(); !strings.HasPrefix(got, want) {
				t.Errorf("RESP: %s, want %s…", got, want)
			}
			expectOnlyMessage(n, key, sampleText)
		})
	}
}

// If a payload is recognizably text but is not valid UTF-8, the node rejects it with the reason and
// does not store it.
func TestUndecodableTextIsRejected(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	const latin1 = "{\"text\":\"Gr\xfc\xdfe\"}"
	for _, tt := range []struct{ path, contentType, body, want string }{
		{"/v1/push/k", "application/x-www-form-urlencoded", latin1, "line 1, column 12: not UTF-8; save the text as UTF-8"},
		{"/v1/push/k", "text/plain", "Gr\xfc\xdfe", "line 1, column 3: not UTF-8"},
		{"/v1/push/k", "text/plain; charset=klingon", "a", `unknown charset \"klingon\"`},
		{"/v1/push", "application/json", "{\"messages\":[{\"key\":\"k\",\"payload\":\"\xfc\"}]}", "not UTF-8"},
		{"/1/admin/push/private?key=k&expire=60", "", latin1, `{"ret":65534}`},
	} {
		if a := testkit.DoHTTP(t, "POST", n.AdminURL(tt.path), tt.body, "Content-Type", tt.contentType); !strings.Contains(a.Body, tt.want) {
			t.Errorf("POST %s %q: %d %s, want %s", tt.path, tt.body, a.Status, a.Body, tt.want)
		}
	}
	for _, args := range [][]string{{"k", "Gr\xfc\xdfe"}, {"k"}, {"b\xfcro", "text"}} {
		_, stderr, code := testkit.RunCommand(t, "Gr\xfc\xdfe\n", append([]string{"push", "--addr", n.Admin[0]}, args...)...)
		if code == 0 || !strings.Contains(stderr, "not UTF-8; ") {
			t.Errorf("gopush push %q ended with %d: %s", args, code, stderr)
		}
	}
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k/messages"), ""); a.Body != `{"messages":[]}` {
		t.Errorf("stored: %s, want nothing", a.Body)
	}
}

// A binary payload arrives byte for byte.
func TestBinaryPayloadArrivesUnchanged(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	const bytes = "\ufeff\xff\x00\r\n\xfc"
	client := n.RedisClient(t)
	for name, push := range map[string]func(key string) string{
		"octets": func(key string) string {
			return testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/"+key), bytes, "Content-Type", "application/octet-stream").Body
		},
		"untyped": func(key string) string { return testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/"+key), bytes).Body },
		"XADD": func(key string) string {
			return client.XAdd(t.Context(), &redis.XAddArgs{Stream: key, Values: []any{"msg", bytes}}).Val()
		},
	} {
		answer := push(name)
		if warned := strings.Contains(answer, `"warning":"the body is not UTF-8 and has no Content-Type`); warned != (name == "untyped") {
			t.Errorf("%s: answered %s", name, answer)
		}
		if got := firstStoredPayload(n, t, name); got != bytes {
			t.Errorf("%s: XREAD gives %q, want %q", name, got, bytes)
		}
	}
	if _, stderr, code := testkit.RunCommand(t, "\ufeff\xfc\n", "push", "--bytes", "--addr", n.Admin[0], "lines"); code != 0 || firstStoredPayload(n, t, "lines") != "\ufeff\xfc" {
		t.Errorf("gopush push --bytes ended with %d: %s; XREAD gives %q", code, stderr, firstStoredPayload(n, t, "lines"))
	}
}

// firstStoredPayload returns the first stored payload of key, as XREAD gives it.
func firstStoredPayload(n *testkit.Node, t *testing.T, key string) string {
	t.Helper()
	streams, err := n.RedisClient(t).XRead(t.Context(), &redis.XReadArgs{Streams: []string{key, "0"}, Block: -1}).Result()
	if err != nil || len(streams) == 0 || len(streams[0].Messages) == 0 {
		t.Fatalf("XREAD %s: %v, %v", key, streams, err)
	}
	return streams[0].Messages[0].Values["msg"].(string)
}

// expectOnlyMessage checks that the JSON payload is the only stored message of key.
func expectOnlyMessage(n *testkit.Node, key, payload string) {
	n.T.Helper()
	if got := firstStoredPayload(n, n.T, key); got != payload && got != payload+"\r\n" {
		n.T.Errorf("XREAD: %q, want %q", got, payload)
	}
	page := testkit.ParseJSON[struct {
		Messages []struct{ Payload json.RawMessage }
	}](n.T, testkit.DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/"+url.PathEscape(key)+"/messages"), ""))
	if len(page.Messages) != 1 || strings.TrimSpace(string(page.Messages[0].Payload)) != payload {
		n.T.Errorf("GET messages: %s, want %s", page.Messages, payload)
	}
}

// subscribeWithLibrary subscribes to key over WebSocket and returns a function that reads the next
// message.
func subscribeWithLibrary(n *testkit.Node, key string) func() string {
	n.T.Helper()
	ctx, cancel := context.WithTimeout(n.T.Context(), testkit.WaitTimeout)
	n.T.Cleanup(cancel)
	c, _, err := websocket.Dial(ctx, "ws://"+n.Public[0]+"/sub?key="+url.QueryEscape(key)+"&heartbeat=30&ver=1", nil)
	if err != nil {
		n.T.Fatal(err)
	}
	n.T.Cleanup(func() { c.CloseNow() })
	read := func() string {
		n.T.Helper()
		_, data, err := c.Read(ctx)
		if err != nil {
			n.T.Fatal(err)
		}
		return string(data)
	}
	if got := read(); got != "+h\r\n" {
		n.T.Fatalf("the first reply is %q", got)
	}
	return read
}

func encodeGB18030(t *testing.T, text string) string {
	t.Helper()
	encoded, err := simplifiedchinese.GB18030.NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}
