package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// With a send_interval, a node joins messages for a crowd of this size.
const joiningCrowd = 8

var joiningFlags = []string{"--loops", "1", "--namespace", `[{"prefix":"room:","subscribe":"everybody","deltas":true,"send_interval":"200ms"}]`}

// pushComments pushes a burst of short comments with a long one in their middle. It returns all of
// them, and those with the tag lang=en.
func pushComments(t *testing.T, n *testkit.Node, key string) (all, english []string) {
	t.Helper()
	var messages []string
	for i := range 200 {
		comment, lang := fmt.Sprintf(`"what a save 🐎\n%d"`, i), []string{"en", "de"}[i%2]
		if i == 100 {
			comment = `"` + strings.Repeat("goal", 500) + `"`
		}
		messages = append(messages, fmt.Sprintf(`{"key":%q,"payload":%s,"tags":{"lang":%q}}`, key, comment, lang))
		all = append(all, comment)
		if lang == "en" {
			english = append(english, comment)
		}
	}
	if got := testkit.DoHTTP(t, http.MethodPost, n.AdminURL("/v1/push"), `{"messages":[`+strings.Join(messages, ",")+`]}`); got.Status != http.StatusOK {
		t.Fatalf("push: %d %s", got.Status, got.Body)
	}
	return all, english
}

// expectJoined checks the bytes that a client has got for some comments. A comment in its own frame
// takes over 50.
func expectJoined(t *testing.T, client string, bytes int64, comments int) {
	t.Helper()
	if each := bytes / int64(comments); each > 25 {
		t.Errorf("%s got %d bytes for each comment, so the comments were not joined", client, each)
	}
}

// testJoinedFrames lets clients that are not connected yet read the comments of crowded rooms.
func testJoinedFrames(t *testing.T, clients []*testkit.CentrifugeClient) {
	n := testkit.StartNode(t, joiningFlags...)
	var proxies []*testkit.SwitchProxy
	for i, c := range clients {
		proxies = append(proxies, testkit.NewSwitchProxy(t, n.Public[0]))
		c.Do(testkit.CentrifugeRequest{Do: "connect", URL: proxies[i].Addr(), Compression: true})
	}

	filter := json.RawMessage(`{"key":"lang","cmp":"eq","val":"en"}`)
	for _, r := range []testkit.CentrifugeRequest{
		{Do: "subscribe", Channel: "room:all"},
		{Do: "subscribe", Channel: "room:filter", Filter: filter},
		{Do: "subscribe", Channel: "room:deltas", Delta: "fossil"},
	} {
		for range joiningCrowd {
			subscription, _ := json.Marshal(map[string]any{"channel": r.Channel, "delta": r.Delta, "tf": r.Filter})
			if got := testkit.ConnectWire(t, n, "{}").Ask("subscribe", "%s", subscription); got.Error.Code != 0 {
				t.Fatalf("subscribe with %s: %s", subscription, got.Error.Message)
			}
		}
		for i, c := range clients {
			c.Do(r)
			c.AwaitSubscribed(r.Channel, 1)
			proxies[i].SentToClients.Store(0)
		}

		want, english := pushComments(t, n, r.Channel)
		if r.Filter != nil {
			want = english
		}
		for i, c := range clients {
			c.ExpectMessages(r.Channel, want...)
			expectJoined(t, c.Name+" in "+r.Channel, proxies[i].SentToClients.Load(), len(want))
		}
	}
}

func TestCentrifugeJSReadsJoinedFrames(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		testenv.File(t, "centrifuge-js", "../clients/centrifuge/node_modules/centrifuge")
		testJoinedFrames(t, browseCentrifuge(t, b, []string{"json", "protobuf"}))
	})
}

func TestCentrifugeGoReadsJoinedFrames(t *testing.T) {
	t.Parallel()
	testJoinedFrames(t, []*testkit.CentrifugeClient{testkit.CentrifugeSDKNamed("go-json").Start(t), testkit.CentrifugeSDKNamed("go-protobuf").Start(t)})
}

func TestSDKReadsJoinedFrames(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t, joiningFlags...)
		s.write("PUT", "room:answer", "")
		p := s.open(b.newTab(t), "ada", "", `listen("events", "room:1"); watch("answer", gopush.stream("room:answer"))`)
		p.awaitState("events", "live")
		p.awaitState("answer", `live ""`)
		for range joiningCrowd {
			s.node.Subscribe("room:1")
			s.node.Subscribe("room:answer")
		}

		s.balancer.SentToClients.Store(0)
		comments, _ := pushComments(t, s.node, "room:1")
		want := strings.NewReplacer(`"`, "", `\n`, "\n").Replace(strings.Join(comments, " "))
		p.awaitState("events", "live "+want)
		expectJoined(t, "the SDK", s.balancer.SentToClients.Load(), len(comments))

		// The parts of a stream have their own separators.
		for range 30 {
			s.write("POST", "room:answer", "a")
		}
		s.write("POST", "room:answer", "z", "Stream-Closed", "true")
		p.awaitState("answer", `ended "`+strings.Repeat("a", 30)+`z" complete`)
		p.expectNever("answer", "reconnecting")
		p.expectNoErrors()
	})
}
