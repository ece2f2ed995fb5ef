package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// userNodeFlags make a node accept the tokens of signUserJWT, and wait long enough for its store.
func userNodeFlags(more ...string) []string {
	return append([]string{"--jwt.hmac-secret", testkit.JWTSecret, "--store-timeout", testkit.WaitTimeout.String()}, more...)
}

// signUserJWT returns a connection token that is issued now.
func signUserJWT(t *testing.T, user string) string {
	t.Helper()
	claims := signer.MapClaims{"sub": user, "iat": time.Now().Unix()}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

type userDetails struct {
	client.UserStatus
	Connections []struct{ User, Node, Client string }
	Missing     []string
}

func userPath(user, rest string) string { return "/v1/users/" + url.PathEscape(user) + rest }

func getUserDetails(n *testkit.Node, user string) userDetails {
	n.T.Helper()
	response := testkit.DoHTTP(n.T, "GET", n.AdminURL(userPath(user, "")), "")
	if response.Status != http.StatusOK {
		n.T.Fatalf("GET the user %q: %d %s", user, response.Status, response.Body)
	}
	return testkit.ParseJSON[userDetails](n.T, response)
}

func deleteOfUser(n *testkit.Node, user, rest, want string) {
	n.T.Helper()
	if got := testkit.DoHTTP(n.T, "DELETE", n.AdminURL(userPath(user, rest)), ""); got.Body != want {
		n.T.Fatalf("DELETE %s of the user %q: %d %s, want %s", rest, user, got.Status, got.Body, want)
	}
}

func newUserPublisher(n *testkit.Node) *client.Publisher {
	n.T.Helper()
	p, err := client.NewPublisher(client.PublisherConfig{Addr: n.AdminURL("")})
	if err != nil {
		n.T.Fatal(err)
	}
	return p
}

func expectUserJWTRefused(n *testkit.Node, token string) {
	n.T.Helper()
	if reply := n.CentrifugeConnectReply(token); !strings.Contains(reply, "3500") || strings.Contains(reply, `"client"`) {
		n.T.Errorf("a revoked token got %s, want the close code 3500", reply)
	}
}

func TestUserStatusAndDisconnect(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags()...)
	for _, user := range []string{"42", "online", "a/b \"c\"\n%ü", "..", strings.Repeat("x", 1024)} {
		if d := getUserDetails(n, user); d.User != user || d.Online || !d.LastSeen.IsZero() || d.Connections == nil {
			t.Fatalf("before the first connection: %+v", d)
		}
		token := signUserJWT(t, user)
		first := testkit.ConnectRawCentrifuge(t, n, token)
		firstID := getUserDetails(n, user).Connections[0].Client
		second := testkit.ConnectRawCentrifuge(t, n, token)
		if d := getUserDetails(n, user); !d.Online || len(d.Connections) != 2 || d.Connections[0].User != user {
			t.Fatalf("with two connections: %+v", d)
		}
		deleteOfUser(n, user, "/connections?code=4501&text=moved&client="+firstID, `{"closed":1}`)
		first.ExpectPush("4501")
		before := time.Now().Truncate(time.Millisecond)
		if done, err := newUserPublisher(n).DisconnectUser(t.Context(), user); err != nil || done.Closed != 1 {
			t.Fatalf("DisconnectUser(%q) = %+v, %v; want one connection", user, done, err)
		}
		second.ExpectPush("3503")
		if d := getUserDetails(n, user); d.Online || d.LastSeen.Before(before) || d.LastSeen.After(time.Now()) {
			t.Errorf("after a disconnect at %v: %+v", before, d)
		}
	}
	seen := getUserDetails(n, "42").LastSeen
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	if got := getUserDetails(n.Restart(userNodeFlags()...), "42").LastSeen; !got.Equal(seen) {
		t.Errorf("last_seen is %v after a restart, want %v", got, seen)
	}
}

func TestRevocationOfUserCoversAllProtocolsAndSurvivesKill(t *testing.T) {
	t.Parallel()
	flags := userNodeFlags("--auth", "token")
	n := testkit.StartNode(t, flags...)
	jwt, registered := signUserJWT(t, "42"), n.RegisterToken("k", `{"user":"42"}`)
	sdk, other := testkit.ConnectRawCentrifuge(t, n, jwt), testkit.ConnectRawCentrifuge(t, n, signUserJWT(t, "43"))
	conns, stream := n.OpenTokenConns("k", registered), testkit.OpenStream(t, n.Public[0], "/v1/sub/k?token="+registered, "Accept", "text/event-stream")
	stream.ReadStart()

	deleteOfUser(n, "42", "/tokens?reason=spam", `{"closed":6}`)
	fresh := signUserJWT(t, "42")
	testkit.ConnectRawCentrifuge(t, n, fresh)
	sdk.ExpectPush("3503")
	conns.ExpectClosed()
	for line := ""; !strings.Contains(line, "disconnected"); {
		line = stream.Line()
	}
	other.Ask("unsubscribe", `{"channel":"k"}`)
	if audit, _, _ := testkit.RunCommand(t, "", "audit", "--admin", n.Admin[0]); !strings.Contains(audit, "user 42") || !strings.Contains(audit, "spam") {
		t.Errorf("the audit log lacks the user or the reason:\n%s", audit)
	}
	check := func(n *testkit.Node) {
		expectUserJWTRefused(n, jwt)
		expectUserJWTRefused(n, testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)) // without iat
		n.ExpectTokenRejected("k", registered, "-a\r\n")
		testkit.ConnectRawCentrifuge(t, n, fresh)
	}
	check(n)
	n.Kill()
	check(n.Restart(flags...))
}

func TestUserCommandAndBadRequests(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags()...)
	run := func(command, want string) {
		t.Helper()
		if out, errs, code := testkit.RunCommand(t, "", "user", command, "a/b", "--admin", n.Admin[0]); code != 0 || !strings.Contains(out, want) {
			t.Errorf("gopush user %s: exit code %d, %q, %q; want %q", command, code, out, errs, want)
		}
	}
	testkit.ConnectRawCentrifuge(t, n, signUserJWT(t, "a/b"))
	run("status", "centrifuge")
	run("disconnect", "closed 1 connection\n")
	run("status", `user "a/b" is offline, last seen`)
	run("revoke", "closed 0 connections\n")

	for _, c := range []struct{ method, path, body, want string }{
		{"POST", "online", `{"users":[]}`, `200 {"users":[]}`},
		{"POST", "online", `{"users":["x"]}`, `200 {"users":[{"user":"x","online":false,"last_seen":null}]}`},
		{"POST", "online", `{}`, "must list the users"},
		{"POST", "online", `{"users":[42]}`, "quotation marks"},
		{"POST", "online", `{"users":["a",""]}`, "users[1]: invalid user ID"},
		{"POST", "online", `{"users":["a"` + strings.Repeat(`,"a"`, 10_000) + `]}`, "10001 users"},
		{"GET", "%FF", "", "not UTF-8"},
		{"DELETE", strings.Repeat("x", 1025) + "/tokens", "", "bad_user"},
		{"DELETE", "x/tokens", `{"token":"t"}`, "takes no body"},
		{"DELETE", "x/connections?code=1000", "", "from 3000 to 4999"},
		{"DELETE", "x/connections?client=", "", "client is empty"},
	} {
		response := testkit.DoHTTP(t, c.method, n.AdminURL("/v1/users/"+c.path), c.body)
		if got := fmt.Sprint(response.Status, " ", response.Body); !strings.Contains(got, c.want) || response.Status >= 500 {
			t.Errorf("%s %.40s with %.40s: %s, want %s", c.method, c.path, c.body, got, c.want)
		}
	}
}

func TestUsersOfClusterWithKilledNode(t *testing.T) {
	testkit.ForEachSharedStore(t, testUsersOfClusterWithKilledNode)
}

func testUsersOfClusterWithKilledNode(t *testing.T, cfg testkit.ClusterConfig) {
	cfg.Flags = userNodeFlags()
	cfg.HasFaults = true
	c := testkit.NewCluster(t, cfg)
	asked, killed := c.Members[0], c.Members[2]
	users := make([]string, 10_000)
	for i := range users {
		users[i] = fmt.Sprintf("%0100d", i) // Together they do not fit into one frame of a link.
	}
	start := time.Now().Truncate(time.Millisecond)
	online := []string{users[0], users[5000], users[9999]}
	for i, m := range c.Members {
		testkit.ConnectRawCentrifuge(t, m.Node, signUserJWT(t, online[i]))
	}
	var statuses client.UserStatuses
	ask := func(users []string) (got []string) {
		var err error
		if statuses, err = newUserPublisher(asked.Node).UsersOnline(t.Context(), users...); err != nil {
			t.Fatal(err)
		}
		for i, s := range statuses.Users {
			if s.User != users[i] {
				t.Fatalf("the status at %d is that of %s", i, s.User)
			}
			if s.Online {
				got = append(got, s.User)
			}
		}
		return got
	}
	testkit.Eventually(t, "all nodes answer", func() bool { return slices.Equal(ask(users), online) && statuses.Missing == nil })

	connected := time.Now()
	killed.Proxy.Cut()
	testkit.Eventually(t, "the store has a later sighting of the user on the unreachable node", func() bool {
		return slices.Equal(ask(online), online[:2]) && statuses.Users[2].LastSeen.After(connected)
	})
	killed.Kill()
	if got := ask(users); statuses.Users[9999].LastSeen.Before(start) || slices.Contains(got, online[2]) {
		t.Errorf("the user of the killed node: %+v", statuses.Users[9999])
	}

	old := signUserJWT(t, online[1])
	if _, err := newUserPublisher(asked.Node).RevokeUser(t.Context(), online[1]); err != nil {
		t.Fatal(err)
	}
	killed.Proxy.Release()
	killed.Start()
	expectUserJWTRefused(killed.Node, old)
}

func TestRevocationReachesNodeThatIsCutOff(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Nodes: 2, Flags: userNodeFlags()})
	asked, cutOff := c.Members[0], c.Members[1]
	token := signUserJWT(t, "42")
	conn := testkit.ConnectRawCentrifuge(t, cutOff.Node, token)
	cutOff.Proxy.Cut()
	var done client.Disconnection
	response := testkit.DoHTTP(t, "DELETE", asked.AdminURL(userPath("42", "/tokens")), "")
	if err := json.Unmarshal([]byte(response.Body), &done); err != nil || response.Status != http.StatusOK || done.Closed != 0 {
		t.Fatalf("revoke: %d %s", response.Status, response.Body)
	}
	conn.ExpectPush("3503")
	expectUserJWTRefused(cutOff.Node, token)
}

func TestOnlineStatusAndConnectsSurviveOutageOfStore(t *testing.T) {
	t.Parallel()
	redis := testkit.StartStore(t)
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--store", "redis", "--redis.address", redis.Addr)
	redis.Kill()
	testkit.ConnectRawCentrifuge(t, n, signUserJWT(t, "42"))
	got, err := newUserPublisher(n).UsersOnline(t.Context(), "42", "43")
	if err != nil || !got.Users[0].Online || got.Users[1].Online || got.LastSeenError == "" {
		t.Errorf("UsersOnline = %+v, %v; want 42 online and an error for last_seen", got, err)
	}
	if response := testkit.DoHTTP(t, "DELETE", n.AdminURL(userPath("42", "/tokens")), ""); response.Status < 500 {
		t.Errorf("a revocation that cannot be stored got %d %s", response.Status, response.Body)
	}
	deleteOfUser(n, "42", "/connections", `{"closed":1}`)
}
