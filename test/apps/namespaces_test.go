package apps

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/message"
	"gopush/internal/testkit"
)

const retentionNamespaces = `[
	{"prefix":"chat:","max_stored":3,"expire":"1h","publish":"everybody"},
	{"prefix":"chat:typing:","expire":"0s"},
	{"prefix":"state:","recovery":"cache"}]`

// namespaceWriters returns a function for each path that pushes to key without naming a lifetime.
func namespaceWriters(t *testing.T, n *testkit.Node) map[string]func(key string) {
	post := func(path, body string, header ...string) {
		t.Helper()
		a := testkit.DoHTTP(t, "POST", n.AdminURL(path), body, header...)
		if a.Status != 200 || strings.Contains(a.Body, "error") || strings.Contains(a.Body, `"ret":6`) || strings.Contains(a.Body, "fk") {
			t.Fatalf("POST %s answers %d %s", path, a.Status, a.Body)
		}
	}
	sdk := testkit.ConnectWire(t, n, "{}")
	return map[string]func(string){
		"loop": func(key string) { post("/v1/push/"+key, "1") },
		// The event loop leaves a body in another character set to net/http.
		"http": func(key string) { post("/v1/push/"+key, "\xe9", "Content-Type", "text/plain; charset=iso-8859-1") },
		"batch": func(key string) {
			post("/v1/push", fmt.Sprintf(`{"messages":[{"keys":["other",%q],"payload":1}]}`, key))
		},
		"legacy": func(key string) { post("/1/admin/push/private?key="+key, "1") },
		"many":   func(key string) { post("/1/admin/push/mprivate", fmt.Sprintf(`{"m":"1","k":%q}`, key)) },
		"xadd":   func(key string) { n.AskRedis("XADD", key, "*", "a", "1") },
		"go": func(key string) {
			if _, err := n.Publisher(t).Push(t.Context(), key, []byte("1")); err != nil {
				t.Fatal(err)
			}
		},
		"centrifuge": func(key string) {
			if r := sdk.Ask("publish", `{"channel":%q,"data":1}`, key); r.Error.Code != 0 {
				t.Fatalf("publish to %s fails with %d", key, r.Error.Code)
			}
		},
	}
}

// expectNamespaceRetention checks the stored messages after pushes through each path of n.
func expectNamespaceRetention(t *testing.T, n *testkit.Node) {
	for path, write := range namespaceWriters(t, n) {
		key, start := "chat:"+path, time.Now()
		for range 5 {
			write(key)
		}
		stored := n.History(key, "").Messages
		if len(stored) != 3 {
			t.Fatalf("%s has %d messages, want 3", key, len(stored))
		}
		if end, err := time.Parse(time.RFC3339, stored[0].Expires); err != nil || end.Sub(start).Round(time.Hour) != time.Hour {
			t.Errorf("a message of %s expires at %q, want in an hour", key, stored[0].Expires)
		}
		typing := "chat:typing:" + path
		subscriber := n.Subscribe(typing)
		write(typing)
		subscriber.Next()
		n.ExpectInfo(typing, 0, 1)
	}
}

func TestNamespaceSetsRetentionOnEveryPath(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", retentionNamespaces, "--max-stored-per-key", "2", "--legacy-rpc", "on")
	expectNamespaceRetention(t, n)
	n.ExpectInfo("other", 2, 0)

	// A push that names its lifetime is stored in any namespace, up to max_stored.
	const key = "chat:typing:explicit"
	n.Push(key, "1", "?expire=60")
	n.AskRedis("XADD", key, "EXPIRE", "60", "*", "a", "1")
	n.ExpectInfo(key, 2, 0)
	for range 2 {
		testkit.DialRPC(t, n.Admin[0]).ExpectCall("CometRPC.PushPrivate", testkit.CometPushPrivateArgs{Key: key, Msg: []byte("1"), Expire: 60}, new(int), "")
	}
	n.ExpectInfo(key, 3, 0)

	if err := n.RedisClient(t).Do(t.Context(), "XADD", "chat:typing:id", "1-1", "a", "1").Err(); !strings.Contains(fmt.Sprint(err), "stores no messages") {
		t.Errorf("XADD of an unstored message with an ID returns %v", err)
	}
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/1/admin/push/mprivate"), `{"m":"1","k":"chat:1,other"}`); !strings.Contains(a.Body, `"ret":65534`) {
		t.Errorf("a push without expire to a key outside the namespaces answers %s", a.Body)
	}
}

func TestNamespacesApplyOnEveryNodeOfACluster(t *testing.T) {
	t.Parallel()
	cfg := testkit.ClusterConfig{Flags: []string{"--namespace", retentionNamespaces, "--max-stored-per-key", "2"}}
	c := testkit.NewCluster(t, cfg)
	expectNamespaceRetention(t, c.Members[0].Node)
	for i, m := range c.Members {
		expectCacheRecovery(t, m.Node, fmt.Sprint("state:", i))
	}
}

func TestCacheRecoverySendsOnlyTheNewestMessage(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", retentionNamespaces)
	expectCacheRecovery(t, n, "state:1")

	// A message that is too large for the answer to the subscription follows it.
	large := strconv.Quote(strings.Repeat("x", 200<<10))
	first := n.PushLabeled("state:large", 3, "")[0]
	n.Push("state:large", large, "")
	sdk := testkit.ConnectWire(t, n, "{}")
	if r := sdk.Ask("subscribe", `{"channel":"state:large","recover":true,"offset":%d}`, first).Subscribe; !r.Recovered || len(r.Publications) != 0 {
		t.Fatalf("the answer has recovered = %v and %d publications, want true and 0", r.Recovered, len(r.Publications))
	}
	sdk.ExpectPush("state:large", large)

	// A client that cannot get the newest message any more is told so.
	ids := n.PushLabeled("state:deleted", 3, "")
	n.DeleteMessages("state:deleted", ids[2])
	n.Subscribe("state:deleted", "", "1", fmt.Sprint(ids[0])).Expect(fmt.Sprintf("+g %d\r\n", ids[2]))
}

// expectCacheRecovery resumes key, which must be empty, with every protocol.
func expectCacheRecovery(t *testing.T, n *testkit.Node, key string) {
	resume := func(offset int64) (*testkit.WireClient, testkit.WireResult) {
		c := testkit.ConnectWire(t, n, "{}")
		return c, c.Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d}`, key, offset).Subscribe
	}
	if _, r := resume(0); r.Recovered || len(r.Publications) != 0 {
		t.Errorf("the empty key is recovered with %+v", r)
	}
	ids := n.PushLabeled(key, 5, "old")
	for _, after := range []int64{0, ids[0]} {
		newest := ids[len(ids)-1]
		sdk, r := resume(after)
		if !r.Recovered || len(r.Publications) != 1 || r.Publications[0].Offset != newest {
			t.Errorf("after %d, the key is recovered with %+v, want only %d", after, r, newest)
		}
		current, r := resume(newest)
		if !r.Recovered || len(r.Publications) != 0 {
			t.Errorf("after the newest message, the key is recovered with %+v", r)
		}
		stream := testkit.OpenStream(t, n.Public[0], "/v1/sub/"+key+"?after="+message.FormatID(after))
		if m := stream.Next(); m.ID != message.FormatID(newest) {
			t.Errorf("after %d, the stream begins with %+v, want %d", after, m, newest)
		}
		cfg := client.Config{Addr: n.Public[0], Key: key, After: message.FormatID(after), OnGap: func(g client.Gap) { t.Errorf("the Go client reports %+v", g) }}
		if m := firstMessageOfGoClient(testkit.TimeoutContext(t), cfg); m.Mid != newest {
			t.Errorf("after %d, the Go client begins with %+v, want %d", after, m, newest)
		}
		for _, label := range []string{"a", "b"} {
			ids = append(ids, n.PushLabeled(key, 1, label)...)
			data := `"0 ` + label + `"`
			sdk.ExpectPush(key, data)
			current.ExpectPush(key, data)
			stream.Expect(key, data)
		}
	}
}

func firstMessageOfGoClient(ctx context.Context, cfg client.Config) (first client.Message) {
	_ = client.Subscribe(ctx, cfg, func(m client.Message) error {
		first = m
		return io.EOF
	})
	return first
}

func TestReloadChangesNamespaces(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte("[[namespace]]\nprefix = 'a'\nmax_stored = 4\n"))
	n := testkit.StartNode(t, "--config", file, "--store-timeout", testkit.WaitTimeout.String())
	subscriber := n.Subscribe("a")
	n.PushLabeled("a", 5, "")
	n.ExpectInfo("a", 4, 1)

	testkit.WriteFile(t, file, []byte("[[namespace]]\nprefix = 'a'\nmax_stord = 1\n"))
	n.Reload("did you mean max_stored?")
	n.Push("a", "1", "")
	n.ExpectInfo("a", 4, 1)

	testkit.WriteFile(t, file, []byte("[[namespace]]\nprefix = 'a'\nmax_stored = 2\nrecovery = 'cache'\n"))
	n.Reload("reloaded")
	n.Push("a", `"last"`, "")
	n.ExpectInfo("a", 2, 1)
	testkit.OpenStream(t, n.Public[0], "/v1/sub/a?after=0").Expect("a", `"last"`)
	for range 7 {
		subscriber.Next()
	}
}

func TestEveryFormatNamesTheSender(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", retentionNamespaces, "--jwt.hmac-secret", testkit.JWTSecret)
	live, oldest := n.Subscribe("chat:1", "", "1"), n.Subscribe("chat:1")
	sdk := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)))
	if r := sdk.Ask("publish", `{"channel":"chat:1","data":1}`); r.Error.Code != 0 {
		t.Fatalf("publish fails with %d", r.Error.Code)
	}
	events := testkit.OpenStream(t, n.Public[0], "/v1/sub/chat:1?after=0", "Accept", testkit.EventStreamType)
	events.ReadStart()
	events.Line() // the ID
	printed, _, _ := testkit.RunCommand(t, "", "sub", "--addr", n.Public[0], "--after", "0", "--count", "1", "--json", "chat:1")
	history := testkit.ParseJSON[struct {
		Data struct{ Msgs []json.RawMessage }
	}](t, testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k=chat:1&m=0"), ""))
	for format, text := range map[string]string{
		"subscriber protocol": live.ReadMessage(),
		"JSON lines":          testkit.OpenStream(t, n.Public[0], "/v1/sub/chat:1?after=0").Line(),
		"Server-Sent Events":  strings.TrimPrefix(events.Line(), "data: "),
		"gopush sub":          printed,
		"/1/msg/get":          string(history.Data.Msgs[0]),
	} {
		var m struct{ Sender client.Sender }
		if err := json.Unmarshal([]byte(text), &m); err != nil || m.Sender.User != "42" || m.Sender.Client == "" {
			t.Errorf("%s has %s, want user 42 and a client as the sender", format, text)
		}
	}
	if text := oldest.ReadMessage(); strings.Contains(text, "sender") {
		t.Errorf("a subscriber without a version gets %s, want no new members", text)
	}
}
