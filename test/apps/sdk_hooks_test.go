package apps

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const sdkBackendNamespace = `[{"prefix":"room:","subscribe":"backend","publish":"backend"}]`

// answerLikeChat is the backend of a chat. The user's name is the data of the connect command.
func answerLikeChat(call sdkHookCall) string {
	switch data := string(call.Data); {
	case data == `"rude"`:
		return `{"error":{"code":1001,"message":"be kind"}}`
	case data == `"spam"`:
		return `{"disconnect":{"code":4501,"reason":"banned"}}`
	case call.Hook == "connect":
		return `{"result":{"user":` + data + `,"info":1,"meta":{"plan":"pro"},"data":"welcome","subs":{"news":{"data":"latest"}}}}`
	case call.Hook == "subscribe":
		return `{"result":{"info":2,"data":` + data + `}}`
	case call.Hook == "publish":
		return `{"result":{"data":[` + data + `],"tags":{"checked":"yes"}}}`
	}
	return fmt.Sprintf(`{"result":{"data":[%q,%s]}}`, call.Method, call.Data)
}

func TestSDKsWorkWithHooks(t *testing.T) {
	t.Parallel()
	backend := startSDKBackend(t, answerLikeChat)
	n := testkit.StartNode(t, append(backend.flags("connect", "subscribe", "publish", "rpc"), "--namespace", sdkBackendNamespace)...)
	forEachSDKTransport(t, func(t *testing.T, tr sdkTransport, name string) {
		room := "room:" + name
		c := tr.connect(t, n, testkit.CentrifugeRequest{Data: `"ann"`, Cookie: "session=7"})
		connected := c.Next("connected", "")
		if news := c.Next("subscribed", "news"); connected.Data != `"welcome"` || news.Data != `"latest"` {
			t.Errorf("got %s and %s, want the data of the connect hook", connected.Line, news.Line)
		}
		c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: room + "-closed", Data: `"rude"`})
		if got := c.Next("unsubscribed", room+"-closed"); got.Code != 1001 || got.Reason != "be kind" {
			t.Errorf("a refused subscription: %s", got.Line)
		}
		c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: room, Data: `"hi"`})
		if got := c.Next("subscribed", room); got.Data != `"hi"` {
			t.Errorf("got %s, want the data of the subscribe hook", got.Line)
		}

		if got := c.Ask(testkit.CentrifugeRequest{Do: "publish", Channel: room, Data: `"rude"`}); got.Code != 1001 {
			t.Errorf("a refused publish: %s", got.Line)
		}
		c.Ask(testkit.CentrifugeRequest{Do: "publish", Channel: room, Data: "5"})
		live := c.ExpectMessages(room, "[5]")
		history := c.Ask(testkit.CentrifugeRequest{Do: "history", Channel: room, Limit: -1})
		if len(history.Publications) != 1 {
			t.Errorf("history: %s", history.Line)
		}
		want := testkit.CentrifugeInfo{User: "ann", Client: connected.Client, ConnInfo: "1", ChanInfo: "2"}
		for _, got := range append(live, history.Publications...) {
			if got.Info != want || got.Tags["checked"] != "yes" {
				t.Errorf("got %+v, want the sender %+v and a tag", got, want)
			}
		}

		if got := c.Ask(testkit.CentrifugeRequest{Do: "rpc", Method: "sum", Data: "3"}); got.Data != `["sum",3]` {
			t.Errorf("rpc: %s", got.Line)
		}
		call := backend.callsOf("rpc", connected.Client)[0]
		if call.User != "ann" || string(call.Meta) != `{"plan":"pro"}` || call.Transport != tr.name || !strings.HasSuffix(tr.kind.Name, call.Protocol) ||
			tr.name == "websocket" && call.Cookie != "session=7" {
			t.Errorf("the rpc hook got %+v", call)
		}
		c.Do(testkit.CentrifugeRequest{Do: "rpc", Data: `"spam"`})
		if got := c.Next("disconnected", ""); got.Code != 4501 || got.Reason != "banned" {
			t.Errorf("got %s, want the hook's close code", got.Line)
		}
	})
}

func TestHooksRefuseConnectAndSubscribe(t *testing.T) {
	t.Parallel()
	backend := startSDKBackend(t, answerLikeChat)
	n := testkit.StartNode(t, append(backend.flags("connect", "subscribe", "publish"), "--namespace", sdkBackendNamespace)...)

	// The node has no keys for JWTs, so a token does not replace the hook.
	refused := testkit.ConnectWire(t, n, `{"token":"a.b.c","data":"rude"}`)
	refused.Send(refused.Command("subscribe", `{"channel":"news"}`))
	if next := refused.Next(); refused.Connected.Error.Code != 1001 || !next.IsClosed {
		t.Errorf("got %+v and %+v, want the hook's error and no subscription", refused.Connected, next)
	}
	if got := testkit.DoHTTP(t, "POST", n.PublicURL("/connection/http_stream"), `{"id":1,"subscribe":{"channel":"news"}}`); strings.Contains(got.Body, `"subscribe"`) {
		t.Errorf("a client that has not connected got %s", got.Body)
	}

	c := testkit.ConnectWire(t, n, `{"data":"ann"}`)
	c.Send(c.Command("subscribe", `{"channel":"room:1","data":"spam"}`))
	if got := c.Next(); got.CloseCode != 4501 {
		t.Errorf("got %+v, want the close code 4501", got)
	}
}

// A backend that fails gives the client a temporary error, and the connection stays usable.
func TestFailingHooksGiveTemporaryErrors(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, fail := range map[string]func(sdkHookCall) string{
		"hangs":    func(call sdkHookCall) string { <-call.Request.Context().Done(); return "" },
		"is down":  func(sdkHookCall) string { panic(http.ErrAbortHandler) },
		"nonsense": func(sdkHookCall) string { return "<html>" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			flags := startSDKBackend(t, fail).flags("connect", "subscribe", "publish", "rpc")
			n := testkit.StartNode(t, append(flags, "--hooks.timeout", "50ms", "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", sdkBackendNamespace)...)
			c := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, sdkToken(t, `{"sub":"42"}`)))
			for _, got := range []testkit.WireReply{
				testkit.ConnectWire(t, n, "{}").Connected,
				c.Ask("subscribe", `{"channel":"room:1"}`),
				c.Ask("history", `{"channel":"room:1"}`),
				c.Ask("publish", `{"channel":"room:1","data":1}`),
				c.Ask("rpc", `{"data":1}`),
			} {
				if got.Error.Code != 100 || !got.Error.Temporary || !strings.Contains(got.Error.Message, " hook ") {
					t.Errorf("command %d: got %+v, want a temporary error that names the hook", got.ID, got.Error)
				}
			}
			if got := c.Ask("subscribe", `{"channel":"news"}`); got.Error.Code != 0 {
				t.Errorf("a subscription that needs no hook: %+v", got)
			}
		})
	}
}

// While the backend works on an RPC and a publish, the connection's other commands and its messages
// continue. Publishes keep their order, also when there are more than the connection may have in
// progress.
func TestSlowHooksHoldBackOnlyLaterPublishes(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		if string(call.Data) == "0" {
			select {
			case <-release:
			case <-call.Request.Context().Done():
			}
		}
		return `{"result":{}}`
	})
	n := testkit.StartNode(t, append(backend.flags("publish", "rpc"), "--namespace", `[{"prefix":"room:","publish":"backend"}]`)...)
	c, reader := testkit.ConnectWire(t, n, "{}"), testkit.ConnectWire(t, n, "{}")
	reader.Ask("subscribe", `{"channel":"room:1"}`)
	c.Send(c.Command("rpc", `{"data":0}`) + c.Command("publish", `{"channel":"room:1","data":0}`))
	c.Ask("rpc", `{"data":1}`)
	c.Ask("subscribe", `{"channel":"news"}`)
	testkit.NewCentrifugeServer("gopush", n).PushAll(t, "news", "1")
	c.ExpectPush("news", "1")

	const publishes = 100
	for i := 1; i < publishes; i++ {
		c.Send(c.Command("publish", `{"channel":"room:1","data":%d}`, i))
	}
	close(release)
	for i := range publishes {
		reader.ExpectPush("room:1", fmt.Sprint(i))
	}
	for range publishes + 1 {
		if got := c.Next(); got.ID == 0 || got.Error.Code != 0 {
			t.Fatalf("got %+v, want an answer without an error", got)
		}
	}
}

// The server asks the backend when a connection or a subscription expires. The backend extends each
// once, and then ends it. On a loaded machine, the extension may already be over when it arrives.
func TestServerCallsRefreshHooks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var refreshes, subRefreshes atomic.Int32
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		switch {
		case call.Hook == "connect" && string(call.Data) == `"stays"`:
			return `{"result":{"user":"42"}}`
		case call.Hook == "refresh" && refreshes.Add(1) > 1, call.Hook == "sub-refresh" && subRefreshes.Add(1) > 1:
			return `{"result":{"expired":true}}`
		}
		return fmt.Sprintf(`{"result":{"user":"42","expire_at":%d}}`, time.Now().Unix()+2)
	})
	n := testkit.StartNode(t, append(backend.flags("connect", "refresh", "subscribe", "sub-refresh", "publish"), "--namespace", sdkBackendNamespace)...)
	expiring, subscriber := testkit.ConnectWire(t, n, "{}"), testkit.ConnectWire(t, n, `{"data":"stays"}`)
	if got := subscriber.Ask("subscribe", `{"channel":"room:1"}`); got.Subscribe.TTL != 0 || expiring.Connected.Connect.TTL != 0 {
		t.Errorf("got %+v and %+v, want no ttl, because the clients have nothing to refresh", got, expiring.Connected)
	}
	if got := subscriber.Next().Push; got.Unsubscribe == nil || got.Unsubscribe.Code != 2501 || subRefreshes.Load() == 0 {
		t.Errorf("got %+v after %d calls of the hook, want the unsubscribe code 2501", got, subRefreshes.Load())
	}
	if got := expiring.Next(); got.CloseCode != 3005 || refreshes.Load() == 0 {
		t.Errorf("got %+v after %d calls of the hook, want the close code 3005", got, refreshes.Load())
	}
}
