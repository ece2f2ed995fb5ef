package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// presenceLine is a line of a response to GET /v1/sub.
type presenceLine struct {
	Join, Leave *struct{ User, Client string }
	Key         string
	Msg         json.RawMessage
}

func nextPresenceLine(t *testing.T, s *testkit.HTTPStream) (line presenceLine) {
	t.Helper()
	text := s.Line()
	if err := json.Unmarshal([]byte(text), &line); err != nil {
		t.Fatalf("the stream has the line %q: %v", text, err)
	}
	return line
}

// expectPresenceJoin checks that the next line is a join of user, and returns the client's ID.
func expectPresenceJoin(t *testing.T, s *testkit.HTTPStream, user string) string {
	t.Helper()
	line := nextPresenceLine(t, s)
	if line.Join == nil || line.Join.User != user || line.Key != presenceRoom {
		t.Fatalf("the stream has %+v with the join %+v, want the join of %q", line, line.Join, user)
	}
	return line.Join.Client
}

func TestPresenceListsSubscribersOfAllProtocolsInPages(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(presenceFlags(), "--loops", "3")...)
	watcher := testkit.OpenStream(t, n.Admin[0], "/v1/sub/"+presenceRoom+"?join_leave=1")
	if got := askPresence(n, presenceRoom, "").Body; got != `{"clients":[],"num_clients":0,"num_users":0}` {
		t.Errorf("a room that an administrator watches has %s, want no members", got)
	}
	tcp := n.Subscribe(presenceRoom)
	clients := []string{expectPresenceJoin(t, watcher, "")}
	n.SubscribeWS(presenceRoom, "")
	clients = append(clients, expectPresenceJoin(t, watcher, ""))
	redis := n.RedisClient(t).Subscribe(t.Context(), presenceRoom)
	defer redis.Close()
	clients = append(clients, expectPresenceJoin(t, watcher, ""))
	testkit.ConnectRawCentrifuge(t, n, presenceToken(t, "ann")).Ask("subscribe", fmt.Sprintf(`{"channel":%q}`, presenceRoom))
	clients = append(clients, expectPresenceJoin(t, watcher, "ann"))
	testkit.OpenStream(t, n.Public[0], "/v1/sub/"+presenceRoom+"?token="+presenceToken(t, "bob"))
	clients = append(clients, expectPresenceJoin(t, watcher, "bob"))

	var listed []string
	for after, pages := "", 0; pages == 0 || after != ""; pages++ {
		page := testkit.ParseJSON[presencePage](t, askPresence(n, presenceRoom, "?limit=2&after="+after))
		after = page.Next
		if page.NumClients != 5 || page.NumUsers != 3 || len(page.Clients) != min(2, 5-2*pages) {
			t.Fatalf("page %d is %+v, want a part of 5 clients and 3 users", pages, page)
		}
		for _, m := range page.Clients {
			listed = append(listed, m.Client)
			if m.Info.Name != m.User {
				t.Errorf("the member %+v does not have the info of its token", m)
			}
		}
	}
	if want := slices.Sorted(slices.Values(clients)); !slices.Equal(listed, want) {
		t.Errorf("the pages list %q, want %q", listed, want)
	}
	tcp.Close()
	if line := nextPresenceLine(t, watcher); line.Leave == nil || line.Leave.Client != clients[0] {
		t.Errorf("the stream has %+v, want the leave of %s", line, clients[0])
	}

	expectPresenceError(t, askPresence(n, "other", ""), http.StatusConflict, `"no_presence"`)
	expectPresenceError(t, askPresence(n, presenceRoom, "?limit=0"), http.StatusBadRequest, "limit is a number")
	expectPresenceError(t, askPresence(n, presenceRoom, "?limit=1001"), http.StatusBadRequest, "limit is a number")
	expectPresenceError(t, askPresence(n, presenceRoom, "?user=ann"), http.StatusBadRequest, "unknown parameter")
}

func TestPresenceOnPublicListenerNeedsTheRight(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `[{"prefix":"room:","subscribe":"everybody","presence":"users"}]`)
	path, token := "/v1/sub/"+presenceRoom+"?join_leave=1", presenceToken(t, "ann\n\u2028")
	anonymous := testkit.OpenStream(t, n.Public[0], "/v1/sub/"+presenceRoom)
	events := testkit.OpenStream(t, n.Public[0], path+"&token="+token, "Accept", "text/event-stream")
	events.ReadStart()
	events.ExpectLine("event: join")
	if got, want := events.Line(), `data: {"join":{"user":"ann\n\u2028","client":"`; !strings.HasPrefix(got, want) {
		t.Errorf("the event has %q, want it to begin with %q", got, want)
	}
	n.Push(presenceRoom, "1", "")
	if line := nextPresenceLine(t, anonymous); string(line.Msg) != "1" {
		t.Errorf("a client without the right to presence got %+v, want only the message", line)
	}

	expectPresenceError(t, testkit.DoHTTP(t, "GET", n.PublicURL(path), ""), http.StatusForbidden, "join_leave needs the right to presence")
	expectPresenceError(t, testkit.DoHTTP(t, "GET", n.PublicURL("/v1/sub/other?join_leave=1"), ""), http.StatusForbidden, "namespace sets presence")

	url := n.PublicURL("/v1/presence/" + presenceRoom)
	for _, got := range []testkit.Response{testkit.DoHTTP(t, "GET", url+"?token="+token, ""), testkit.DoHTTP(t, "GET", url, "", "Authorization", "Bearer "+token)} {
		if page := testkit.ParseJSON[presencePage](t, got); page.NumClients != 2 {
			t.Errorf("a user got %s, want 2 members", got.Body)
		}
	}
	expectPresenceError(t, testkit.DoHTTP(t, "GET", url, ""), http.StatusForbidden, `"token"`)
	expectPresenceError(t, testkit.DoHTTP(t, "GET", url+"?token="+token+"x", ""), http.StatusForbidden, `"token"`)
	expectPresenceError(t, testkit.DoHTTP(t, "GET", url+"?token="+token, "", "Origin", "https://other.example"), http.StatusForbidden, `"origin"`)
	expectPresenceError(t, testkit.DoHTTP(t, "GET", n.PublicURL("/v1/presence/other"), ""), http.StatusConflict, `"no_presence"`)
	expectPresenceError(t, testkit.DoHTTP(t, "GET", n.PublicURL(path+"0"), ""), http.StatusBadRequest, "join_leave is 1 or 0")
}

func TestReloadTurnsPresenceOnAndOffForConnectedClients(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	configure := func(presence string) {
		testkit.WriteFile(t, file, fmt.Appendf(nil, "[[namespace]]\nprefix = \"room:\"\npresence = %q\n", presence))
	}
	configure("off")
	n := testkit.StartNode(t, "--config", file)
	first := n.Subscribe(presenceRoom)
	n.Subscribe(presenceRoom)

	configure("nobody")
	n.Reload("configuration reloaded")
	awaitPresenceCount(n, presenceRoom, 2)
	first.Close()
	awaitPresenceCount(n, presenceRoom, 1)

	configure("off")
	n.Reload("configuration reloaded")
	expectPresenceError(t, askPresence(n, presenceRoom, ""), http.StatusConflict, `"no_presence"`)
	n.Subscribe(presenceRoom)

	configure("nobody")
	n.Reload("configuration reloaded")
	awaitPresenceCount(n, presenceRoom, 2)
}
