package clients

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// These tests cover behaviour that gopush has and the reference server does not.

// forEachCentrifugeSDK runs test with each kind of client, all on one node with these flags.
func forEachCentrifugeSDK(t *testing.T, flags []string, test func(t *testing.T, n *testkit.Node, kind testkit.CentrifugeSDK)) {
	t.Parallel()
	n := testkit.StartNode(t, flags...)
	for _, kind := range testkit.CentrifugeSDKs() {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			test(t, n.WithT(t), kind)
		})
	}
}

// JSON clients receive a payload that is not JSON as a string. Protobuf clients receive its bytes.
func TestCentrifugeText(t *testing.T) {
	forEachCentrifugeSDK(t, nil, func(t *testing.T, n *testkit.Node, kind testkit.CentrifugeSDK) {
		key := "text/" + kind.Name + " 🐎 \"ž\""
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: n.Public[0]})
		c.Subscribe(key)
		long := strings.Repeat("ž", 500_000)
		n.Push(url.PathEscape(key), "žluťoučký 馬", "?expire=60")
		n.Push(url.PathEscape(key), long, "?expire=0")
		n.Push(url.PathEscape(key), "{\n  \"spaces\" : [ 1,\r\n 2 ] }", "?expire=60")
		if strings.HasSuffix(kind.Name, "json") {
			c.ExpectMessages(key, `"žluťoučký 馬"`, `"`+long+`"`, `{"spaces":[1,2]}`)
		} else {
			c.ExpectMessages(key, "žluťoučký 馬", long, "{\n  \"spaces\" : [ 1,\r\n 2 ] }")
		}
	})
}

// A client that resumes after messages were trimmed is notified, and receives the remaining
// messages.
func TestCentrifugeReportsTrimmedMessages(t *testing.T) {
	forEachCentrifugeSDK(t, []string{"--max-stored-per-key", "3"}, func(t *testing.T, n *testkit.Node, kind testkit.CentrifugeSDK) {
		key := "gone-" + kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: n.Public[0]})
		c.Subscribe(key)
		n.Push(key, "0", "?expire=60")
		c.ExpectMessages(key, "0")
		c.Do(testkit.CentrifugeRequest{Do: "disconnect"})
		c.Next("disconnected", "")
		for _, data := range testkit.NumberRange(1, 9) {
			n.Push(key, data, "?expire=60")
		}
		c.Do(testkit.CentrifugeRequest{Do: "reconnect"})
		if got := c.Next("subscribed", key); !got.WasRecovering || got.Recovered {
			t.Errorf("subscribed as %s, want not recovered", got.Line)
		}
		n.Push(key, "10", "?expire=0")
		c.ExpectMessages(key, "0", "7", "8", "9", "10")
	})
}

// A registered token grants access to its key. Revoking the token ends that subscription
// permanently, and the client's other subscriptions continue.
func TestCentrifugeRegisteredToken(t *testing.T) {
	forEachCentrifugeSDK(t, []string{"--auth", "token"}, func(t *testing.T, n *testkit.Node, kind testkit.CentrifugeSDK) {
		first, second := "first-"+kind.Name, "second-"+kind.Name
		token := n.RegisterToken(first, "")
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: n.Public[0]})
		for key, token := range map[string]string{first: token, second: n.RegisterToken(second, "")} {
			c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: key, Token: token})
			c.AwaitSubscribed(key, 1)
		}
		other := "other-" + kind.Name
		c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: other, Token: token})
		if got := c.Next("unsubscribed", other); got.Code != testkit.CentrifugeNotPermitted {
			t.Errorf("with the token of another key: %s, want the code %d", got.Line, testkit.CentrifugeNotPermitted)
		}
		n.Push(first, "1", "?expire=60")
		c.ExpectMessages(first, "1")
		n.RevokeTokens(first, `{"token":"`+token+`"}`, `{"closed":1,"revoked":1}`)
		c.Next("unsubscribed", first)
		n.Push(second, "1", "?expire=60")
		c.ExpectMessages(second, "1")
	})
}

// Apps have hundreds of subscriptions with a token each, and some SDKs send them all at once.
func TestCentrifugeManyTokens(t *testing.T) {
	forEachCentrifugeSDK(t, []string{"--jwt.hmac-secret", testkit.JWTSecret}, func(t *testing.T, n *testkit.Node, kind testkit.CentrifugeSDK) {
		c := kind.Start(t)
		var keys []string
		c.Do(testkit.CentrifugeRequest{Do: "connect", URL: n.Public[0], Token: testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)})
		for i := range 500 {
			key := fmt.Sprintf("$%s-%d", kind.Name, i)
			c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: key, Token: testkit.SignCentrifuge(t, testkit.JWTSecret, key, time.Hour)})
			keys = append(keys, key)
		}
		for _, key := range keys {
			c.AwaitSubscribed(key, 1)
		}
		for _, key := range []string{keys[0], keys[250], keys[499]} {
			n.Push(key, "1", "?expire=60")
			c.ExpectMessages(key, "1")
		}
		if got := c.EventsOf("connected", ""); len(got) != 1 {
			t.Errorf("connected %d times, want once", len(got))
		}
	})
}

// A stopping node disconnects its clients, and they resume on another node without losing messages.
func TestCentrifugeResumesOnOtherNode(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2})
	first, second := c.Members[0], c.Members[1]
	r := testkit.NewSwitchProxy(t, first.Public[0])
	clients := connectAllCentrifuge(t, r, "stops")
	for _, data := range testkit.NumberRange(1, 100) {
		second.Push("stops", data, "?expire=60")
	}
	r.Target.Store(&second.Public[0])
	if err := first.Stop(); err != nil {
		t.Errorf("the first node ended with %v", err)
	}
	for _, data := range testkit.NumberRange(101, 200) {
		second.Push("stops", data, "?expire=60")
	}
	for _, client := range clients {
		client.ExpectMessages("stops", testkit.NumberRange(1, 200)...)
	}
}

// A message deep in the backlog has expired, so the subscription is first reported as recovered.
// When the catch-up reaches the gap, the client must reconnect and is then notified of the gap.
func TestCentrifugeReportsGapInsideBacklog(t *testing.T) {
	forEachCentrifugeSDK(t, nil, func(t *testing.T, n *testkit.Node, kind testkit.CentrifugeSDK) {
		key := "later-" + kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: n.Public[0]})
		c.Subscribe(key)
		n.Push(key, "0", "?expire=60")
		c.ExpectMessages(key, "0")
		c.Do(testkit.CentrifugeRequest{Do: "disconnect"})
		c.Next("disconnected", "")
		want := []string{"0"}
		for i := range 12 {
			data := fmt.Sprintf(`"%d%s"`, i, strings.Repeat("m", 99_000))
			if i == 10 {
				n.Push(key, data, "?expire=1")
				continue
			}
			n.Push(key, data, "?expire=60")
			want = append(want, data)
		}
		testkit.Eventually(t, "one message has expired", func() bool {
			return strings.Count(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+key+"/messages?limit=3&reverse=1"), "").Body, `"10m`) == 0
		})
		c.Do(testkit.CentrifugeRequest{Do: "reconnect"})
		if got := c.Next("subscribed", key); !got.Recovered {
			t.Errorf("subscribed as %s, want recovered: the first messages still exist", got.Line)
		}
		// The client may subscribe as "recovered" several times, if its connection ends before all
		// messages ahead of the gap have arrived.
		for c.Next("subscribed", key).Recovered {
		}
		c.ExpectMessages(key, want...)
	})
}

// A client that subscribes only to new messages receives no older ones. This also holds after its
// first connection is cut, on a node that has not used the key since it started.
func TestCentrifugeNewSubscriberGetsNoBacklog(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for _, data := range testkit.NumberRange(1, 10) {
		n.Push("new", data, "?expire=60")
	}
	n = n.Restart()
	r := testkit.NewSwitchProxy(t, n.Public[0])
	clients := connectAllCentrifuge(t, r, "new")
	r.Cut()
	for _, c := range clients {
		c.AwaitSubscribed("new", 2)
	}
	n.Push("new", "11", "?expire=60")
	n.Push("new", "12", "?expire=0")
	for _, c := range clients {
		c.ExpectMessages("new", "11", "12")
	}
}

// If a connection of centrifuge-go is cut at the wrong moment, the SDK begins its next connection
// with a command other than connect. The node must choose the close code carefully: codes below
// 3500 tell the SDK to reconnect, and higher codes tell it to give up.
func TestCentrifugeCloseCodesForMisplacedConnect(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for first, want := range map[string]websocket.StatusCode{
		`{"id":1,"subscribe":{"channel":"k"}}`:                   3011,
		`{"id":1,"connect":{}}` + "\n" + `{"id":2,"connect":{}}`: 3501,
	} {
		conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := conn.Write(t.Context(), websocket.MessageText, []byte(first)); err != nil {
			t.Fatal(err)
		}
		for err == nil {
			_, _, err = conn.Read(t.Context())
		}
		if got := websocket.CloseStatus(err); got != want {
			t.Errorf("%s: closed with %d, want %d: %v", first, got, want, err)
		}
	}
}

func TestCentrifugeSubscriptionGetsOnlyWhatTheNodeOffers(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	c := testkit.ConnectWire(t, n, `{}`)
	if got := c.Ask("subscribe", `{"channel":"map","type":1}`).Error; got.Code != testkit.CentrifugeNotAvailable {
		t.Errorf("another type of subscription gets %+v, want the code %d", got, testkit.CentrifugeNotAvailable)
	}

	// The namespace has no deltas. With them, the data would be a string.
	c.Ask("subscribe", `{"channel":"k","delta":"fossil"}`)
	n.Push("k", "[1]", "")
	c.ExpectPush("k", "[1]")
}

func TestCentrifugeMalformedSubscriptionInABatchClosesTheConnection(t *testing.T) {
	t.Parallel()
	c := testkit.ConnectWire(t, testkit.StartNode(t), `{}`)
	c.Send(c.Command("subscribe", `{"channel":"a"}`) + c.Command("subscribe", `{"channel":"b","recover":"yes"}`))
	for r := c.Next(); !r.IsClosed; r = c.Next() {
		if r.ID == c.LastID {
			t.Fatalf("the malformed command is answered with %+v", r)
		}
	}
}

func TestCentrifugeConnectOmitsASubscriptionThatHasFailed(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--max-subscribers-per-key", "1")
	connect := func(keys ...string) map[string]testkit.WireResult {
		token := testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, keys...)
		return testkit.ConnectWire(t, n, `{"token":"`+token+`"}`).Connected.Connect.Subs
	}
	connect("full")
	if got := connect("full", "free"); len(got) != 1 || got["free"].Epoch == "" {
		t.Errorf("the subscriptions are %+v, want only that to free", got)
	}
}

func TestCentrifugePresenceThatExceedsTheLimitIsRefused(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--max-pending-bytes", "64KiB", "--max-message-bytes", "16KiB",
		"--namespace", `{"prefix":"","subscribe":"users","presence":"users"}`)
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"sub": "42", "exp": time.Now().Add(time.Hour).Unix(), "info": strings.Repeat("x", 3000),
	}).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	var c *testkit.WireClient
	for range 25 {
		c = testkit.ConnectWire(t, n, `{"token":"`+token+`"}`)
		c.Ask("subscribe", `{"channel":"room"}`)
	}
	if got := c.Ask("presence", `{"channel":"room"}`).Error; !strings.Contains(got.Message, "max_pending_bytes") {
		t.Errorf("presence gets %+v, want an error that names max_pending_bytes", got)
	}
}

func TestServerAPIRefusesAPatternThatIsLongerThanAKey(t *testing.T) {
	t.Parallel()
	got := testkit.DoHTTP(t, "POST", testkit.StartNode(t).AdminURL("/api/channels"), `{"pattern":"`+strings.Repeat("x", 5000)+`"}`)
	if !strings.Contains(got.Body, "pattern may have at most") {
		t.Errorf("got %d %.200s, want an error about the length", got.Status, got.Body)
	}
}
