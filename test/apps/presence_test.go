package apps

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

const presenceRoom = "room:1"

// presenceFlags give a node the keys with presence that testkit.CentrifugeServers describes.
func presenceFlags() []string {
	return []string{
		"--jwt.hmac-secret", testkit.JWTSecret, "--store-timeout", testkit.WaitTimeout.String(),
		"--namespace", `[{"prefix":"room:","subscribe":"everybody","presence":"everybody"}]`,
	}
}

func presenceInfo(user string) string { return fmt.Sprintf(`{"name":%q}`, user) }

// presenceToken returns a connection token with presenceInfo.
func presenceToken(t *testing.T, user string) string {
	t.Helper()
	claims := signer.MapClaims{"sub": user, "info": map[string]string{"name": user}}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// roomMember is an SDK client that has subscribed to presenceRoom.
type roomMember struct {
	*testkit.CentrifugeClient
	info testkit.CentrifugeInfo
}

// enterRoom connects a user to the address addr and subscribes it. A client that asks for joins and
// leaves must get its own join after the answer.
func enterRoom(t *testing.T, sdk, addr, user string, joinLeave bool) roomMember {
	t.Helper()
	c := testkit.CentrifugeSDKNamed(sdk).Connect(t, testkit.CentrifugeRequest{URL: addr, Token: presenceToken(t, user)})
	m := roomMember{c, testkit.CentrifugeInfo{User: user, Client: c.Next("connected", "").Client, ConnInfo: presenceInfo(user)}}
	c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: presenceRoom, JoinLeave: joinLeave})
	for c.Next("subscribed", presenceRoom); joinLeave && c.Next("join", presenceRoom).Info != m.info; {
		continue // The join of an earlier member may still have been on its way from another node.
	}
	return m
}

// expectEvents waits until the joins or leaves that m has got are exactly those of the given members.
func (m roomMember) expectEvents(event string, members ...roomMember) {
	m.T.Helper()
	var got []testkit.CentrifugeEvent
	testkit.Poll(func() bool { got = m.EventsOf(event, presenceRoom); return len(got) >= len(members) })
	for _, other := range members {
		if len(got) != len(members) || !slices.ContainsFunc(got, func(e testkit.CentrifugeEvent) bool { return e.Info == other.info }) {
			m.T.Fatalf("%s got %d of the event %q, want %d, including that of %+v", m.info.User, len(got), event, len(members), other.info)
		}
	}
}

// askAboutRoom sends a request that all nodes must answer, and returns its result.
func (m roomMember) askAboutRoom(request string) (got testkit.CentrifugeEvent) {
	m.T.Helper()
	answersAtOnce(func() bool {
		got = m.Ask(testkit.CentrifugeRequest{Do: request, Channel: presenceRoom})
		return got.Code == 0
	})
	return got
}

// expectPresence checks the answers to presence and presence_stats.
func (m roomMember) expectPresence(users int, members ...roomMember) {
	m.T.Helper()
	want := map[string]testkit.CentrifugeInfo{}
	for _, other := range members {
		want[other.info.Client] = other.info
	}
	if got := m.askAboutRoom("presence"); got.Code != 0 || !maps.Equal(got.Clients, want) {
		m.T.Errorf("presence: %s, want %v", got.Line, want)
	}
	if got := m.askAboutRoom("presence_stats"); got.Code != 0 || got.NumClients != len(want) || got.NumUsers != users {
		m.T.Errorf("presence_stats: %s, want %d clients and %d users", got.Line, len(want), users)
	}
}

// exercisePresence lets both SDKs join and leave with both encodings, at the given addresses in turn.
func exercisePresence(t *testing.T, addrs ...string) {
	t.Helper()
	ann := enterRoom(t, "js-json", addrs[0], "ann", true)
	bob := enterRoom(t, "go-protobuf", addrs[1%len(addrs)], `b/o "b"`, true)
	annAgain := enterRoom(t, "js-protobuf", addrs[2%len(addrs)], "ann", true)
	deaf := enterRoom(t, "go-json", addrs[0], "deaf", false)
	ann.expectEvents("join", ann, bob, annAgain, deaf)
	for _, m := range []roomMember{ann, bob, annAgain, deaf} {
		m.expectPresence(3, ann, bob, annAgain, deaf)
	}

	bob.Do(testkit.CentrifugeRequest{Do: "unsubscribe", Channel: presenceRoom})
	annAgain.expectEvents("leave", bob)
	annAgain.Do(testkit.CentrifugeRequest{Do: "disconnect"})
	ann.expectEvents("leave", bob, annAgain)
	deaf.expectPresence(2, ann, deaf)
	bob.expectPresence(2, ann, deaf)
	if got := slices.Concat(bob.EventsOf("leave", presenceRoom), deaf.EventsOf("join", presenceRoom), deaf.EventsOf("leave", presenceRoom)); len(got) > 0 {
		t.Errorf("a client got its own leave, or an event that it has not asked for: %s", got[0].Line)
	}

	ann.Subscribe("chat:1")
	if got := ann.Ask(testkit.CentrifugeRequest{Do: "presence", Channel: "chat:1"}); got.Code != testkit.CentrifugeNotAvailable {
		t.Errorf("presence of a key without presence: %s", got.Line)
	}
}

func TestPresenceThroughSDKs(t *testing.T) {
	t.Parallel()
	for name, start := range testkit.CentrifugeServers() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			exercisePresence(t, start(t, testkit.JWTSecret).Addr)
		})
	}
}

// presencePage is the response to GET /v1/keys/{key}/presence.
type presencePage struct {
	Clients []struct {
		User, Client string
		Info         struct{ Name string }
	}
	NumClients int `json:"num_clients"`
	NumUsers   int `json:"num_users"`
	Next       string
}

func askPresence(n *testkit.Node, key, query string) testkit.Response {
	n.T.Helper()
	return testkit.DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/"+key+"/presence"+query), "")
}

// awaitPresenceCount waits until n reports the given number of members of key.
func awaitPresenceCount(n *testkit.Node, key string, clients int) {
	n.T.Helper()
	testkit.Eventually(n.T, fmt.Sprintf("%d members of %s", clients, key), func() bool {
		got := askPresence(n, key, "")
		return got.Status == http.StatusOK && testkit.ParseJSON[presencePage](n.T, got).NumClients == clients
	})
}

func expectPresenceError(t *testing.T, got testkit.Response, status int, text string) {
	t.Helper()
	if got.Status != status || !strings.Contains(got.Body, text) {
		t.Errorf("got %d %s, want %d with %q", got.Status, got.Body, status, text)
	}
}
