package client_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"gopush/client"
)

func TestWebhookAcceptsOnlySignedAndRecentRequests(t *testing.T) {
	t.Parallel()
	const key, otherKey = "a secret of at least 24 bytes", "the previous secret, which is as long"
	const events = `{"events":[{"type":"user.online","user":"42"},{"type":"future","user":[]}]}`
	encode := base64.StdEncoding.EncodeToString
	for _, tc := range []struct {
		name, key, body string
		age             time.Duration
		err             error
		want            string
	}{
		{name: "valid", key: key, want: "*client.UserEvent *client.EventHeader 200"},
		{name: "failing", key: otherKey, err: io.EOF, want: "*client.UserEvent 500"},
		{name: "wrong secret", want: "400"},
		{name: "changed", key: key, body: " ", want: "400"},
		{name: "old", key: key, age: 6 * time.Minute, want: "400"},
		{name: "future", key: key, age: -time.Hour, want: "400"},
	} {
		got := ""
		handler := must(client.Webhook("whsec_"+encode([]byte(otherKey))+" whsec_"+encode([]byte(key))+"\n", func(_ context.Context, e client.Event) error {
			got += fmt.Sprintf("%T ", e)
			return tc.err
		}))
		sent, mac := fmt.Sprint(time.Now().Add(-tc.age).Unix()), hmac.New(sha256.New, []byte(tc.key))
		io.WriteString(mac, "id."+sent+"."+events)
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", strings.NewReader(events+tc.body))
		r.Header = http.Header{"Webhook-Id": {"id"}, "Webhook-Timestamp": {sent}, "Webhook-Signature": {"v1,AAAA v1," + encode(mac.Sum(nil))}}
		handler.ServeHTTP(w, r)
		equal(t, tc.name, got+strconv.Itoa(w.Code), tc.want)
	}
	for _, secret := range []string{"", "whsec_", "whsec_AAAA", key} {
		_, err := client.Webhook(secret, nil)
		equal(t, secret+" is refused", err != nil, true)
	}
}

func TestHooksCheckTheSecretAndThePath(t *testing.T) {
	t.Parallel()
	refresh := func(result client.RefreshResult) func(context.Context, *client.HookRequest) (client.RefreshResult, error) {
		return func(context.Context, *client.HookRequest) (client.RefreshResult, error) { return result, nil }
	}
	for _, tc := range []struct{ secret, sent, path, body, want string }{
		{"s\n", "s", "/hooks/refresh", "{}", `200 {"result":{"expire_at":7}}`},
		{"s", "s", "/sub_refresh", "{}", `200 {"result":{"expired":true}}`},
		{"s", "t", "/refresh", "{}", "401"},
		{"", "", "/refresh", "{}", "401"},
		{"s", "s", "/refresh", "{", "400"},
		{"s", "s", "/connect", "{}", "404"},
		{"s", "s", "/rpc", "{}", "500 EOF"},
		{"s", "s", "/other", "{}", "404"},
	} {
		hooks := client.Hooks{Secret: tc.secret, Refresh: refresh(client.RefreshResult{ExpireAt: 7}), SubRefresh: refresh(client.RefreshResult{Expired: true})}
		hooks.RPC = func(context.Context, *client.HookRequest) (client.RPCResult, error) {
			return client.RPCResult{}, io.EOF
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, tc.path, strings.NewReader(tc.body))
		r.Header.Set("Gopush-Secret", tc.sent)
		hooks.ServeHTTP(w, r)
		if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}

func TestHooksAnswerANode(t *testing.T) {
	t.Parallel()
	hooks := &client.Hooks{
		Secret: "the secret of the hooks",
		Connect: func(_ context.Context, r *client.HookRequest) (client.ConnectResult, error) {
			return client.ConnectResult{User: must(r.HTTP.Cookie("user")).Value, Data: r.Name}, nil
		},
		Subscribe: func(_ context.Context, r *client.HookRequest) (client.SubscribeResult, error) {
			return client.SubscribeResult{Data: r.User + " in " + r.Key}, nil
		},
		Publish: func(_ context.Context, r *client.HookRequest) (client.PublishResult, error) {
			return client.PublishResult{Data: []any{r.Data}, Tags: map[string]string{"by": r.User}}, nil
		},
		RPC: func(_ context.Context, r *client.HookRequest) (client.RPCResult, error) {
			return client.RPCResult{Data: r.Data}, map[string]error{
				"refuse": fmt.Errorf("wrapped: %w", &client.Refusal{Message: "no"}), "fail": io.EOF, "end": &client.Refusal{Disconnect: true},
			}[r.Method]
		},
	}
	app := httptest.NewServer(hooks)
	t.Cleanup(app.Close)
	n := start(t, `namespace = [{prefix = "room:", subscribe = "backend", publish = "backend"}]`, fmt.Sprintf(
		`hooks = {timeout = "1m", secret = %q, connect = "%[2]s/connect", subscribe = "%[2]s/subscribe", publish = "%[2]s/publish", rpc = "%[2]s/rpc"}`, hooks.Secret, app.URL))
	conn, _, err := websocket.Dial(t.Context(), n.PublicURL+"/connection/websocket", &websocket.DialOptions{HTTPHeader: http.Header{"Cookie": {"user=42"}}})
	defer must(conn, err).CloseNow()
	for i, step := range [][2]string{
		{`"connect":{"name":"shop"}`, `"data":"shop"`},
		{`"subscribe":{"channel":"room:1"}`, `"data":"42 in room:1"`},
		{`"publish":{"channel":"room:2","data":7}`, `"publish":{`},
		{`"rpc":{"method":"echo","data":[1]}`, `"data":[1]`},
		{`"rpc":{"method":"refuse"}`, `"code":403,"message":"no"`},
		{`"rpc":{"method":"fail"}`, `"temporary":true`},
		{`"rpc":{"method":"end"}`, "4500"},
	} {
		wantError(t, "send", conn.Write(t.Context(), websocket.MessageText, fmt.Appendf(nil, `{"id":%d,%s}`, i+1, step[0])), nil)
		if _, got, err := conn.Read(t.Context()); !strings.Contains(fmt.Sprint(string(got), err), step[1]) {
			t.Fatalf("%s: got %s, %v, want %s", step[0], got, err, step[1])
		}
	}
	m := n.WaitForMessages(t, "room:2", 1)[0]
	equal(t, "published message", []string{string(m.Payload()), m.Tags["by"], m.Sender.User}, []string{"[7]", "42", "42"})
}
