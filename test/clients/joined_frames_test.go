package clients

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
)

// Outside browsers, centrifuge-js before 5.8.0 lets a frame overtake the rest of a joined one.
func TestFramesAreJoinedOnlyForClientsThatKeepTheirOrder(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--loops", "1", "--namespace", `[{"prefix":"room:","send_interval":"100ms"}]`)
	for range 8 {
		n.Subscribe("room:1")
	}
	const comments = 200
	comment := `{"key":"room:1","payload":"comment"}`
	burst := `{"messages":[` + strings.Repeat(comment+",", comments-1) + comment + `]}`

	for _, test := range []struct {
		agent, connect string
		joins          bool
	}{
		// These clients are centrifuge-js outside a browser, or may be.
		{"", `{"name":"js"}`, false}, // the package ws
		{"", `{"name":"moderation"}`, false},
		{"node", `{"name":"js"}`, false},
		{"node", `{"name":"moderation"}`, false},
		{"Bun/1.3.0", `{"name":"moderation"}`, false},
		{"okhttp/4.12.0", `{"name":"js"}`, false}, // React Native
		{"okhttp/4.12.0", `{"name":"shop"}`, false},

		{"Mozilla/5.0", `{"name":"js"}`, true},
		{"Mozilla/5.0", `{"name":"shop"}`, true},
		{"node", `{"name":"js","data":{"gopush_inbox":true}}`, true}, // gopush's own SDK

		// The other SDKs send these names by default.
		{"", `{"name":"csharp"}`, true},
		{"", `{"name":"dart"}`, true},
		{"", `{"name":"go"}`, true},
		{"", `{"name":"java"}`, true},
		{"", `{"name":"python"}`, true},
		{"", `{"name":"swift"}`, true},
		{"", `{}`, true},

		{"Dart/3.9 (dart:io)", `{"name":"shop"}`, true},
		{"Go-http-client/1.1", `{"name":"shop"}`, true},
		{"Python/3.14 websockets/15.0", `{"name":"shop"}`, true},
	} {
		t.Run(test.agent+test.connect, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitTimeout)
			defer cancel()
			c, _, err := websocket.Dial(ctx, "ws://"+n.Public[0]+"/connection/websocket", &websocket.DialOptions{
				CompressionMode: websocket.CompressionNoContextTakeover,
				HTTPHeader:      http.Header{"User-Agent": {test.agent}},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.CloseNow()
			read := func() string {
				_, frame, err := c.Read(ctx)
				if err != nil {
					t.Fatal(err)
				}
				return string(frame)
			}
			for _, command := range []string{`{"id":1,"connect":` + test.connect + `}`, `{"id":2,"subscribe":{"channel":"room:1"}}`} {
				if err := c.Write(ctx, websocket.MessageText, []byte(command)); err != nil {
					t.Fatal(err)
				}
				read()
			}

			testkit.DoHTTP(t, http.MethodPost, n.AdminURL("/v1/push"), burst)
			frames := 0
			for got := 0; got < comments; frames++ {
				got += strings.Count(read(), `"comment"`)
			}
			if joins := frames < comments; joins != test.joins {
				t.Errorf("%d comments came in %d frames; want joined frames: %t", comments, frames, test.joins)
			}
		})
	}
}
