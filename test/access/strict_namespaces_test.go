package access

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

func TestSeparatorRefusesUnknownNamespaces(t *testing.T) {
	t.Parallel()
	const namespaces = `namespace = [
		{prefix = "", subscribe = "users", publish = "users", presence = "users"},
		{prefix = "chat:", subscribe = "users", expire = "0s", history = "off", key_pattern = '^[a-z0-9]+$'},
	]`
	n, reload := startWithConfig(t, "namespace_separator = \":\"\n"+namespaces)
	c := connectAs(t, n, "42")
	for key, want := range map[string]string{
		"news":     "ok ok ok ok",
		":news":    "ok ok ok ok",
		"chat:1":   "ok 103 108 108",
		"$chat:1":  "103 103 108 108",
		"chat:A":   "107 107 107 107",
		"other:1":  "102 102 102 102",
		"$other:1": "102 102 102 102",
		"$$chat:1": "102 102 102 102",
	} {
		expectOutcome(t, key, c.try(key, "subscribe", "publish", "history", "presence"), want)
	}
	for key, want := range map[string]string{"$chat:2": "ok", "other:2": "102"} {
		token := sign(t, claims{"sub": "42", "channel": key})
		expectOutcome(t, "a token for "+key, c.ask("subscribe", `{"channel":%q,"token":%q}`, key, token), want)
		expectOutcome(t, "channels with "+key, connectStrict(t, n, sign(t, claims{"sub": "42", "channels": []string{key}})).connected, want)
	}
	for _, method := range []string{"publish", "subscribe", "unsubscribe", "presence", "presence_stats", "history", "history_remove"} {
		expectOutcome(t, "/api/"+method, callAPI(t, n, method, "other:1"), "102")
	}
	for method, want := range map[string]string{"publish": "ok", "history": "108", "history_remove": "108"} {
		expectOutcome(t, "/api/"+method, callAPI(t, n, method, "$chat:1"), want)
	}
	for _, key := range []string{"other:1", "chat:A"} {
		n.ExpectTokenRejected(key, sign(t, claims{"sub": "42", "channel": key}), "-a\r\n")
	}

	reload(namespaces)
	expectOutcome(t, "without a separator", c.try("other:1", "subscribe", "publish"), "ok ok")
	n.AwaitLog("in keys whose namespace does not exist")
}

func TestSubscribeMarkersDecideOnlyWhoSubscribes(t *testing.T) {
	t.Parallel()
	n, _ := startWithConfig(t, `namespace_separator = ":"
		namespace = [
			{prefix = "inbox:", subscribe = "token", publish = "users", subscribe_markers = "$#"},
			{prefix = "open:", subscribe = "users", subscribe_markers = "$#"},
			{prefix = "plain:", subscribe = "users", publish = "users", subscribe_markers = "$"},
		]`)
	c := connectAs(t, n, "42")
	for key, want := range map[string]string{
		"inbox:user#42":      "ok ok",
		"inbox:dialog#43,42": "ok ok",
		"inbox:user#43":      "103 ok",
		"inbox:user#42#43":   "103 ok",
		"inbox:user":         "103 ok",
		"$inbox:user#42":     "103 ok",
		"open:a":             "ok 103",
		"open:a#43":          "103 103",
		"plain:issue#17":     "ok ok",
		"$plain:a":           "103 ok",
	} {
		expectOutcome(t, key, c.try(key, "subscribe", "publish"), want)
	}
	anonymous := connectAs(t, n, "")
	expectOutcome(t, "an empty name", anonymous.try("inbox:user#", "subscribe"), "103")
	expectOutcome(t, "an anonymous token", anonymous.ask("subscribe", `{"channel":"open:a","token":%q}`, sign(t, claims{"channel": "open:a"})), "ok")

	n.Subscribe("inbox:user#42", sign(t, claims{"sub": "42"}))
	n.ExpectTokenRejected("inbox:user#43", sign(t, claims{"sub": "42"}), "-a\r\n")
}

func TestRightsOfSubscribersEndWithTheSubscription(t *testing.T) {
	t.Parallel()
	n, _ := startWithConfig(t, `namespace = [
		{prefix = "all:", subscribe = "everybody", publish = "subscribers", history = "subscribers", presence = "subscribers"},
		{prefix = "users:", subscribe = "everybody", publish = "subscribed_users", history = "subscribed_users", presence = "subscribed_users"},
	]`)
	const allowed, refused = "ok ok ok", "103 103 103"
	for _, test := range []struct{ user, key, want string }{
		{"42", "all:1", allowed}, {"", "all:1", allowed}, {"42", "users:1", allowed}, {"", "users:1", refused},
	} {
		c, name := connectAs(t, n, test.user), fmt.Sprintf("user %q in %s", test.user, test.key)
		expectOutcome(t, name+" before", c.try(test.key, "publish", "history", "presence", "subscribe"), refused+" ok")
		expectOutcome(t, name, c.try(test.key, "publish", "history", "presence"), test.want)
		expectOutcome(t, name+" in another key", c.try(test.key+"0", "publish", "history", "presence"), refused)
		expectOutcome(t, name+" afterwards", c.try(test.key, "unsubscribe", "publish", "history", "presence"), "ok "+refused)
	}
}

func TestResumeHidesOldMessages(t *testing.T) {
	t.Parallel()
	backend := startBackend(t, func(_, channel string) string {
		return fmt.Sprintf(`{"result":{"override":{"force_recovery":{"value":%v}}}}`, strings.HasSuffix(channel, "forced"))
	})
	n, _ := startWithConfig(t, fmt.Sprintf(`hooks.subscribe = %q
		namespace = [
			{prefix = "", subscribe = "everybody", history = "nobody"},
			{prefix = "always:", resume = "always"},
			{prefix = "requested:", resume = "requested"},
			{prefix = "never:", resume = "history"},
			{prefix = "users:", resume = "history", history = "subscribed_users"},
			{prefix = "hook:", resume = "requested", subscribe = "backend"},
		]`, backend))
	for i, test := range []struct {
		user, key, more string
		resumes         bool
	}{
		{"42", "always:", `"recover":true`, true},
		{"42", "requested:", `"recover":true`, false},
		{"42", "requested:", `"recover":true,"recoverable":true`, true},
		{"42", "never:", `"recover":true,"recoverable":true,"flag":2`, false},
		{"42", "never:", `"data":{"device":"phone"}`, false},
		{"42", "users:", `"recover":true,"recoverable":true`, true},
		{"", "users:", `"recover":true,"recoverable":true`, false},
		{"42", "hook:", `"recover":true,"recoverable":true`, false},
		{"42", "hook:forced", `"recover":true`, true},
	} {
		key := strings.Replace(test.key, ":", fmt.Sprint(":", i), 1)
		n.Push(key, `"old"`, "")
		c := connectAs(t, n, test.user)
		reply := c.ask("subscribe", `{"channel":%q,%s}`, key, test.more)
		if outcome(reply) != "ok" || strings.Contains(reply, `"old"`) != test.resumes || strings.Contains(reply, `"recovered":true`) != test.resumes {
			t.Errorf("%+v: got %s", test, reply)
		}
		expectContains(t, "the reply for "+key, reply, fmt.Sprintf(`"recoverable":%v`, test.resumes))
		n.Push(key, `"new"`, "")
		c.expectPush(`"new"`)
	}

	user := sign(t, claims{"sub": "42"})
	for _, path := range []string{"/v1/sub/never:3?after=0&", "/v1/sub/never:3?device=phone&", "/v1/stream/never:3?offset=-1&"} {
		if r := testkit.DoHTTP(t, "GET", n.PublicURL(path+"token="+user), ""); r.Status != http.StatusForbidden || !strings.Contains(r.Body, "resume") {
			t.Errorf("GET %s answers %d %s, want 403 because of resume", path, r.Status, r.Body)
		}
	}
	live := testkit.OpenStream(t, n.Public[0], "/v1/sub/never:3?token="+user)
	n.Push("never:3", `"newest"`, "")
	live.Expect("never:3", `"newest"`)
	testkit.OpenStream(t, n.Public[0], "/v1/sub/users:5?after=0&token="+user).Expect("users:5", `"old"`)
}

func TestJoinsWorkWithoutAListOfMembers(t *testing.T) {
	t.Parallel()
	n, _ := startWithConfig(t, `namespace = [{prefix = "room:", subscribe = "users", presence = "subscribers", list_members = false}]`)
	first, second := connectAs(t, n, "42"), connectAs(t, n, "43")
	expectOutcome(t, "subscribing", first.ask("subscribe", `{"channel":"room:1","join_leave":true}`), "ok")
	first.expectPush(`"join":{"info":{"user":"42"`)
	expectOutcome(t, "asking", second.try("room:1", "subscribe", "presence", "presence_stats"), "ok 108 108")
	first.expectPush(`"join":{"info":{"user":"43"`)
	expectOutcome(t, "leaving", second.try("room:1", "unsubscribe"), "ok")
	first.expectPush(`"leave":{"info":{"user":"43"`)
	expectOutcome(t, "/api/presence", callAPI(t, n, "presence", "room:1"), "108")
	got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/presence/room:1"), "")
	if got.Status != http.StatusConflict || !strings.Contains(got.Body, "list_members = false") {
		t.Errorf("a client's HTTP request gets %d %s, want 409 and the name of the setting", got.Status, got.Body)
	}
}

func TestGrantedSubscriptionCannotRequestJoins(t *testing.T) {
	t.Parallel()
	n, _ := startWithConfig(t, fmt.Sprintf(`hooks.subscribe = %q
		namespace = [{prefix = "", subscribe = "backend", presence = "subscribers"}, {prefix = "strict:", subscribe_markers = "$"}]`,
		startBackend(t, func(string, string) string { return `{"result":{}}` })))
	c := connectAs(t, n, "42")
	for _, key := range []string{"strict:1", "plain:1"} {
		expectOutcome(t, key, c.ask("subscribe", `{"channel":%q,"join_leave":true}`, key), "ok")
	}
	c.expectPush(`"channel":"plain:1","join"`)
	n.Push("strict:1", `"next"`, "")
	c.expectPush(`"next"`)
}

func TestNamespacesAndMethodsHaveTheirOwnHooks(t *testing.T) {
	t.Parallel()
	backend := startBackend(t, func(path, _ string) string { return fmt.Sprintf(`{"result":{"data":%q}}`, path) })
	n, _ := startWithConfig(t, strings.ReplaceAll(`namespace_separator = ":"
		hooks.subscribe = "URL/subscribe"
		hooks.rpc = "URL/rpc"
		hooks.rpc_by_prefix = ["billing:=URL/billing", "billing:admin:="]
		namespace = [
			{prefix = "a:", subscribe = "backend"},
			{prefix = "b:", subscribe = "backend", publish = "backend", subscribe_hook = "URL/b/subscribe", publish_hook = "URL/b/publish"},
		]`, "URL", backend))
	c := connectAs(t, n, "42")
	expectContains(t, "the reply for a:1", c.ask("subscribe", `{"channel":"a:1"}`), `"/subscribe"`)
	expectContains(t, "the reply for b:1", c.ask("subscribe", `{"channel":"b:1"}`), `"/b/subscribe"`)
	expectOutcome(t, "publishing", c.try("b:1", "publish"), "ok")
	c.expectPush(`"/b/publish"`)
	for method, want := range map[string]string{"ping": `"/rpc"`, "billing:pay": `"/billing"`, "billing:admin:refund": `"code":108`, "other:ping": `"code":104`} {
		expectContains(t, "the reply to "+method, c.ask("rpc", `{"method":%q}`, method), want)
	}
}

func TestHookRefreshesSubscriptionTokens(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var calls atomic.Int32
	backend := startBackend(t, func(string, string) string {
		if calls.Add(1) == 1 {
			return fmt.Sprintf(`{"result":{"expire_at":%d}}`, time.Now().Unix()+3)
		}
		return `{"result":{"expired":true}}`
	})
	n, _ := startWithConfig(t, fmt.Sprintf(`namespace = [{prefix = "a:", subscribe = "token", sub_refresh_hook = %q}]`, backend))
	c := connectAs(t, n, "42")
	reply := c.ask("subscribe", `{"channel":"a:1","token":%q}`, sign(t, claims{"sub": "42", "channel": "a:1", "exp": time.Now().Unix() + 4}))
	if outcome(reply) != "ok" || strings.Contains(reply, "ttl") {
		t.Fatalf("got %s, want a subscription that the client need not refresh", reply)
	}
	c.expectPush(`"unsubscribe":{"code":2501`)
	if got := calls.Load(); got != 2 {
		t.Errorf("the subscription has ended after %d calls of the hook, want 2", got)
	}
}
