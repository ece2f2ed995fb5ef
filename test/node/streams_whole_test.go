package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// askStream sends a request for a JSON stream to the admin listener, and checks its status.
func askStream(n *testkit.Node, status int, method, path, body string, header ...string) testkit.Response {
	n.T.Helper()
	r := testkit.DoHTTP(n.T, method, n.AdminURL("/v1/stream/"+path), body, append(header, "Content-Type", "application/json")...)
	if r.Status != status {
		n.T.Fatalf("%s %s: got %d %s, want %d", method, path, r.Status, r.Body, status)
	}
	return r
}

func produce(n *testkit.Node, status int, key, producer string, seq int) testkit.Response {
	n.T.Helper()
	return askStream(n, status, "POST", key, fmt.Sprintf(`"%s%d"`, producer, seq), "Producer-Id", producer, "Producer-Epoch", "0", "Producer-Seq", fmt.Sprint(seq))
}

func expectStream(n *testkit.Node, path, want string) {
	n.T.Helper()
	if got := askStream(n, http.StatusOK, "GET", path, "").Body; got != want {
		n.T.Fatalf("%s contains %s, want %s", path, got, want)
	}
}

// After the crash, the node knows nothing about the key. With a shared store, the first push then
// takes the path on which only the store can refuse it.
func TestStreamStaysWholeAcrossACrash(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		flags := append(store, "--max-stored-per-key", "2", "--store-timeout", testkit.WaitTimeout.String())
		n := testkit.StartNode(t, flags...)
		askStream(n, http.StatusCreated, "PUT", "s", "")
		for seq := range 2 {
			produce(n, http.StatusOK, "s", "a", seq)
			produce(n, http.StatusOK, "s", "b", seq)
		}
		n = n.Restart(flags...)

		id := n.History("s", "").IDs()[0]
		for _, request := range []string{"POST /v1/push/s?expire=60", "POST /v1/push/s?expire=0", "DELETE /v1/keys/s/messages?id=" + id} {
			if strings.HasSuffix(request, "expire=0") {
				n.Subscribe("s") // An unstored message without subscribers reaches nobody, and is not checked.
			}
			method, path, _ := strings.Cut(request, " ")
			if r := testkit.DoHTTP(t, method, n.AdminURL(path), `"x"`); r.Status != http.StatusConflict || !strings.Contains(r.Body, "is_stream") {
				t.Errorf("%s: got %d %s", request, r.Status, r.Body)
			}
		}
		redis := n.RedisClient(t)
		for _, command := range [][]any{{"XADD", "s", "*", "a", "b"}, {"XTRIM", "s", "MAXLEN", 1}, {"XDEL", "s", id}} {
			if err := redis.Do(t.Context(), command...).Err(); err == nil || !strings.HasPrefix(err.Error(), "WRONGTYPE") {
				t.Errorf("%v: got %v", command, err)
			}
		}
		produce(n, http.StatusNoContent, "s", "a", 1)
		produce(n, http.StatusNoContent, "s", "b", 1)
		produce(n, http.StatusOK, "s", "a", 2)
		expectStream(n, "s", `["a0","b0","a1","b1","a2"]`)

		n.Push("k", `"x"`, "?expire=60")
		askStream(n, http.StatusConflict, "PUT", "k", "")
		n.AskRedis("DEL", "s")
		produce(n, http.StatusNotFound, "s", "a", 3)
	})
}

func TestRestoredStreamContinuesAndRefusesLostOffsets(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	askStream(n, http.StatusCreated, "PUT", "s", "")
	kept := produce(n, http.StatusOK, "s", "a", 0).Header.Get("Stream-Next-Offset")
	file := backUp(n)
	lost := produce(n, http.StatusOK, "s", "a", 1).Header.Get("Stream-Next-Offset")

	r := startRestored(t, file)
	produce(r, http.StatusNoContent, "s", "a", 0)
	produce(r, http.StatusConflict, "s", "a", 2)
	produce(r, http.StatusOK, "s", "a", 1)
	produce(r, http.StatusOK, "s", "b", 0)
	expectStream(r, "s", `["a0","a1","b0"]`)
	expectStream(r, "s?offset="+kept, `["a1","b0"]`)
	if got := testkit.DoHTTP(t, "GET", r.AdminURL("/v1/stream/s?offset="+lost), ""); got.Status/100 != 4 {
		t.Errorf("a read after data that the backup lacks gives %d %s", got.Status, got.Body)
	}
}

// The stream gets control messages at its start, between its values and at its end.
func TestFollowersOfAStreamSeeNoControlMessagesAndNoGaps(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "redis"}, func(t *testing.T, store []string) {
		const key = "chat:s"
		n := testkit.StartNode(t, append(store, testkit.CentrifugeFlags("")...)...)
		live, centrifuge := n.SubscribeFrom("127.0.0.1", key, "", "0"), testkit.ConnectWire(t, n, "{}")
		start := centrifuge.Ask("subscribe", `{"channel":%q}`, key).Subscribe
		events := testkit.OpenStream(t, n.Public[0], "/v1/sub/"+key, "Accept", testkit.EventStreamType)
		events.ReadStart()

		askStream(n, http.StatusCreated, "PUT", key, "")
		produce(n, http.StatusOK, key, "a", 0)
		askStream(n, http.StatusCreated, "PUT", "fork", "", "Stream-Forked-From", "/v1/stream/"+key)
		produce(n, http.StatusOK, key, "a", 1)
		askStream(n, http.StatusNoContent, "POST", key, "", "Stream-Closed", "true")

		stored := n.StoredMessages(key)
		if len(stored) != 2 {
			t.Fatalf("the history is %v", stored)
		}
		testkit.ExpectResumed(t, live, 0, stored[0].ID, stored[1].ID)
		testkit.ExpectResumed(t, n.SubscribeFrom("127.0.0.1", key, "", "0"), 0, stored[0].ID, stored[1].ID)
		for _, m := range stored {
			centrifuge.ExpectPush(key, m.Payload)
			if id := events.Line(); !strings.HasPrefix(id, "id: ") {
				t.Fatalf("got %q, want the ID of an event", id)
			}
			events.Expect(key, m.Payload)
		}
		// A push for the closing would come before this answer.
		if got := centrifuge.Ask("history", `{"channel":%q,"limit":-1}`, key).History; len(got.Publications) != 2 {
			t.Errorf("the history is %+v", got)
		}
		got := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d,"epoch":%q}`, key, start.Offset, start.Epoch).Subscribe
		if !got.Recovered || len(got.Publications) != 2 {
			t.Errorf("a client that recovers gets %+v", got)
		}
		if entries, err := n.RedisClient(t).XRange(t.Context(), key, "-", "+").Result(); err != nil || len(entries) != 2 {
			t.Errorf("XRANGE gives %v, %v", entries, err)
		}
	})
}
