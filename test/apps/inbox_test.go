package apps

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// inboxClient is a Centrifuge client that shows the data of RPC results and of message pushes.
type inboxClient struct {
	*testkit.WireClient
	lines []string
}

// connectInbox connects with the given data, and subscribes to the keys.
func connectInbox(t *testing.T, n *testkit.Node, token, data string, keys ...string) *inboxClient {
	t.Helper()
	c := &inboxClient{WireClient: testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q,"data":%s}`, token, data))}
	for _, key := range keys {
		if r := c.Ask("subscribe", `{"channel":%q}`, key); r.Error.Code != 0 {
			t.Fatalf("subscribe to %s: %+v", key, r.Error)
		}
	}
	return c
}

// next returns the data of the next result or push, or "error CODE".
func (c *inboxClient) next() string {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), testkit.WaitTimeout)
	defer cancel()
	for len(c.lines) == 0 {
		_, frame, err := c.Conn.Read(ctx)
		if err != nil {
			c.T.Fatalf("read the next frame: %v", err)
		}
		for line := range strings.SplitSeq(strings.TrimSpace(string(frame)), "\n") {
			if line == "{}" {
				c.Send(line)
			} else {
				c.lines = append(c.lines, line)
			}
		}
	}
	type data struct{ Data json.RawMessage }
	var r struct {
		Error struct{ Code int }
		RPC   data
		Push  struct{ Message, Pub data }
	}
	if err := json.Unmarshal([]byte(c.lines[0]), &r); err != nil {
		c.T.Fatal(err)
	}
	c.lines = c.lines[1:]
	if r.Error.Code != 0 {
		return fmt.Sprint("error ", r.Error.Code)
	}
	return string(slices.Concat(r.RPC.Data, r.Push.Message.Data, r.Push.Pub.Data))
}

func (c *inboxClient) expect(want string) {
	c.T.Helper()
	if got := c.next(); got != want {
		c.T.Fatalf("the client got %s, want %s", got, want)
	}
}

func (c *inboxClient) expectUnread(data, want string) {
	c.T.Helper()
	c.Send(c.Command("rpc", `{"method":"gopush.unread","data":%s}`, data))
	c.expect(want)
}

func keysBody(keys ...string) string {
	body, _ := json.Marshal(map[string][]string{"keys": keys})
	return string(body)
}

func countsBody(rows ...string) string { return `{"counts":[` + strings.Join(rows, ",") + `]}` }

func countRow(key, id string, unread int) string {
	return fmt.Sprintf(`{"key":%q,"acknowledged":%q,"unread":%d}`, key, id, unread)
}

func refusedRow(key string) string {
	return fmt.Sprintf(`{"key":%q,"error":{"code":"token","message":"the client may not subscribe to this key"}}`, key)
}

func deletedNotice(key string, ids ...string) string {
	if len(ids) == 0 {
		return fmt.Sprintf(`{"deleted":{"key":%q}}`, key)
	}
	return fmt.Sprintf(`{"deleted":{"key":%q,"ids":["%s"]}}`, key, strings.Join(ids, `","`))
}

func expectPosted(t *testing.T, url, body, want string, header ...string) {
	t.Helper()
	if got := testkit.DoHTTP(t, "POST", url, body, header...); got.Body != want {
		t.Fatalf("POST %s: the answer is %d %s, want %s", url, got.Status, got.Body, want)
	}
}

// checkInbox checks the counts, marking as read and the notices, with a backend that calls one node
// and a client that is connected to another. The key must be open to users.
func checkInbox(t *testing.T, backend, front *testkit.Node, key string) {
	t.Helper()
	ann, ids, request := deviceToken(t, "ann"), pushForReceipts(backend, key, 4), keysBody(key, "in:empty")
	c := connectInbox(t, front, ann, `{"deletions":true}`, key)
	expectCounts := func(id string, unread int) {
		t.Helper()
		want := countsBody(countRow(key, id, unread), countRow("in:empty", "0-0", 0))
		expectPosted(t, backend.AdminURL("/v1/users/ann/unread"), request, want)
		expectPosted(t, front.PublicURL("/v1/unread?token="+ann), request, want)
		c.expectUnread(request, want)
	}
	expectCounts("0-0", 4)
	expectUnreadOfReceipts(backend, key, "", "") // Counting has created no position.

	markRead := backend.AdminURL("/v1/keys/" + key + "/receipts?user=ann")
	expectAckAnswer(t, testkit.DoHTTP(t, "POST", markRead+"&id="+ids[1], ""), ids[1], 3)
	c.expect(deviceReadNotice(key, ids[1], 3))
	expectCounts(ids[1], 3)

	testkit.DoHTTP(t, "DELETE", backend.AdminURL("/v1/keys/"+key+"/messages?id="+ids[3]+"&id="+ids[2]), "")
	c.expect(deletedNotice(key, ids[2], ids[3]))
	expectCounts(ids[1], 1)

	expectAckAnswer(t, testkit.DoHTTP(t, "POST", markRead, ""), ids[4], 0)
	c.expect(deviceReadNotice(key, ids[4], 0))
	expectAckAnswer(t, testkit.DoHTTP(t, "POST", markRead+"&id="+ids[1], ""), ids[4], 0)
	backend.DeleteMessages(key)
	c.expect(deletedNotice(key))
}

func TestInboxOnOneNode(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "memory"}, func(t *testing.T, store []string) {
		n := testkit.StartNode(t, deviceFlags(store...)...)
		checkInbox(t, n, n, "in:a")
	})
}

func TestInboxAcrossNodesWithAKeyOfAReleasedNode(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		cfg.Idle, cfg.Flags = true, deviceFlags("--namespace", `[{"prefix":"","subscribe":"users"}]`)
		c := testkit.NewCluster(t, cfg)
		old, backend, front := c.Members[0], c.Members[1], c.Members[2]
		old.Binary = server.Released(t)
		c.StartAll()
		key := c.KeysOf(old, 1, c.Members...)[0]
		checkInbox(t, backend.Node, front.Node, key)
	})
}

func TestUnreadCountsNeedTheRightToSubscribe(t *testing.T) {
	t.Parallel()
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		return map[string]string{
			"ask:yes": `{"result":{}}`, "ask:no": `{"error":{"code":103,"message":"no"}}`, "ask:broken": "not JSON",
		}[call.Channel]
	})
	n := testkit.StartNode(t, deviceFlags(append(backend.flags("subscribe"), "--namespace", `[{"prefix":"ask:","subscribe":"backend"}]`)...)...)
	keys, ann := []string{"ask:yes", "closed:a", "in:a", "ask:no", "in:#bob"}, deviceToken(t, "ann")
	for _, key := range keys {
		devicePush(n, key, 1, 2)
	}
	c, url := connectInbox(t, n, ann, "{}"), n.PublicURL("/v1/unread?token="+ann)
	want := countsBody(countRow("ask:yes", "0-0", 2), refusedRow("closed:a"), countRow("in:a", "0-0", 2), refusedRow("ask:no"), refusedRow("in:#bob"))
	c.expectUnread(keysBody(keys...), want)
	expectPosted(t, url, keysBody(keys...), want)

	c.expectUnread(keysBody("in:a", "ask:broken"), "error 100")
	expectAckRefused(t, testkit.DoHTTP(t, "POST", url, keysBody("in:a", "ask:broken")), 503, "unavailable")

	anonymous := countsBody(fmt.Sprintf(`{"key":"in:a","error":{"code":"anonymous","message":%q}}`, message.ErrAnonymous))
	connectInbox(t, n, "", "{}").expectUnread(keysBody("in:a"), anonymous)
	expectPosted(t, n.PublicURL("/v1/unread"), keysBody("in:a"), anonymous)

	expired := sdkToken(t, `{"sub":"ann","exp":1000}`)
	expectAckRefused(t, testkit.DoHTTP(t, "POST", n.PublicURL("/v1/unread?token="+expired), keysBody("closed:a")), 403, "token")
	deleteOfUser(n, "ann", "/tokens", `{"closed":1}`)
	if got := testkit.DoHTTP(t, "POST", url, keysBody("ask:yes", "in:#ann")); strings.Contains(got.Body, `"unread"`) {
		t.Errorf("a banned user got %d %s", got.Status, got.Body)
	}
}

func TestInboxRequestsHaveLimits(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags("--store", "memory", "--max-stored-per-key", "2000")...)
	ann := deviceToken(t, "ann")
	c, urls := connectInbox(t, n, ann, "{}"), []string{n.PublicURL("/v1/unread?token=" + ann), n.AdminURL("/v1/users/ann/unread")}
	n.PushBatch("in:a", 1000)
	c.expectUnread(keysBody(slices.Repeat([]string{"in:a"}, 100)...), countsBody(slices.Repeat([]string{countRow("in:a", "0-0", 1000)}, 100)...))
	n.PushBatch("in:a", 1)
	c.expectUnread(keysBody("in:a"), countsBody(`{"key":"in:a","acknowledged":"0-0","unread":1000,"more_unread":true}`))

	for body, code := range map[string]string{
		keysBody(slices.Repeat([]string{"in:a"}, 101)...): "bad_body",

		`{}`: "bad_body", `null`: "bad_body", `["in:a"]`: "bad_body", `{"keys":[]}`: "bad_body", `{"keys":"in:a"}`: "bad_body",
		`{"keys":["in:a"],"user":"bob"}`: "bad_body", `{"keys":["in:a",""]}`: "bad_key", `{"keys":[null]}`: "bad_key",
	} {
		c.expectUnread(body, "error 107")
		for _, url := range urls {
			expectAckRefused(t, testkit.DoHTTP(t, "POST", url, body), 400, code)
		}
	}
	expectAckRefused(t, testkit.DoHTTP(t, "POST", urls[0], strings.Repeat(" ", 256<<10+1)), 413, "too_large")
	expectAckRefused(t, testkit.DoHTTP(t, "POST", n.AdminURL("/v1/users/%ff/unread"), keysBody("in:a")), 400, "bad_user")

	markRead := n.AdminURL("/v1/keys/in:a/receipts?")
	for query, code := range map[string]string{
		"": "bad_user", "user=": "bad_user", "user=ann&id=": "bad_parameter", "user=ann&device=phone": "bad_parameter", "user=ann&id=9000000000000-0": "bad_id",
	} {
		expectAckRefused(t, testkit.DoHTTP(t, "POST", markRead+query, ""), 400, code)
	}
	expectAckRefused(t, testkit.DoHTTP(t, "POST", markRead+"user=ann", `{"id":"1-0"}`), 400, "bad_body")
	expectUnreadOfReceipts(n, "in:a", "", "")
}

func TestOnlyClientsThatAskAreToldOfDeletions(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	ids := pushForReceipts(n, "in:a", 4)
	lines := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:a?deletions=1")
	events := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:a?deletions=1", "Accept", testkit.EventStreamType)
	plain := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:a")
	otherKey := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:b?deletions=1")
	sdk := connectInbox(t, n, "", `{"deletions":"some"}`, "in:a")
	events.ReadStart()
	expectNotice := func(ids ...string) {
		t.Helper()
		lines.ExpectLine(deletedNotice("in:a", ids...))
		events.ExpectLine("event: deleted")
		events.ExpectLine("data: " + deletedNotice("in:a", ids...))
	}
	n.AskRedis("XDEL", "in:a", "1-0") // This deletes nothing, and causes no notice.
	n.AskRedis("XDEL", "in:a", ids[2])
	expectNotice(ids[2])
	n.AskRedis("XTRIM", "in:a", "MAXLEN", "2")
	expectNotice()
	n.AskRedis("DEL", "in:a")
	expectNotice()

	devicePush(n, "in:a", 5, 5)
	devicePush(n, "in:b", 6, 6)
	plain.Expect("in:a", "5")
	sdk.expect("5")
	otherKey.Expect("in:b", "6")
	expectPresenceError(t, testkit.DoHTTP(t, "GET", n.PublicURL("/v1/sub/in:a?deletions=yes"), ""), 400, "deletions")
}

func TestSlowClientIsClosedInsteadOfMissingADeletion(t *testing.T) {
	t.Parallel()
	// With this policy, messages alone never close a client.
	n := testkit.StartNode(t, "--store", "memory", "--max-pending-bytes", "1KiB", "--slow-consumers", "k=drop")
	for _, query := range []string{"deletions=1", "deletions=0"} {
		p := n.DialPublic()
		p.SetReadBuffer(4 << 10)
		p.Send("GET /v1/sub/k?" + query + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
	}
	hasSubscribers := func(count int) bool {
		return strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "").Body, fmt.Sprintf(`"subscribers":%d`, count))
	}
	testkit.Eventually(t, "both clients have subscribed", func() bool { return hasSubscribers(2) })
	testkit.Eventually(t, "a client is closed", func() bool {
		n.Push("k", strings.Repeat("x", 512<<10), "")
		n.DeleteMessages("k")
		return !hasSubscribers(2)
	})
	n.ExpectClosed("slow", 1)
	if !hasSubscribers(1) {
		t.Error("the client that has not asked for notices was closed too")
	}
}
