package apps

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

const plainTrigger = `{"name":"e","channel":"c","data":"1"}`

// The requests have the headers, the order of parameters and the escapes of each library.
func TestPusherAPIServesTheRequestsOfEachLibrary(t *testing.T) {
	t.Parallel()
	b := newAppBackend(t, "1")
	n := testkit.StartNode(t, "--pusher", b.settings(""), "--api-keys", "a:0123456789abcdef", "--api-keys-on-loopback")
	s := b.connect(n)
	s.subscribe("presence-a;b=c", "7")
	const (
		events   = "/apps/1/events"
		channels = "/apps/1/channels"
		emptyMD5 = "body_md5=d41d8cd98f00b204e9800998ecf8427e"
		php      = `{"name":"App\\Events\\Paid","data":"{\"a\":\"\\u00fc\\\/\"}","channel":"presence-a;b=c"}`
		python   = `{"name": "App\\Events\\Paid", "channels": ["presence-a;b=c"], "data": "\u00fc"}`
		golang   = `{"name":"App\\Events\\Paid","channels":["presence-a;b=c","presence-a;b=c"],"data":"\u003c","socket_id":"1.2"}`
		listed   = `{"channels":{"presence-a;b=c":{"user_count":1}}}`
	)
	filter := []string{"filter_by_prefix=presence-a;b=", "info=user_count"}
	raw := b.query("GET", channels, "", filter...)
	terminate := "/users/ü 7/terminate_connections"
	for _, addr := range []string{n.Public[0], n.Admin[0]} {
		for _, tt := range []struct{ name, target, headers, body, want, event string }{
			{"PHP", "POST " + events + "?" + b.query("POST", events, php), "X-Pusher-Library: pusher-http-php 7.2.4\r\nUser-Agent: GuzzleHttp/7\r\n", php, "{}", `{"a":"\u00fc\/"}`},
			{"PHP escapes", "GET " + channels + "?" + strings.Replace(raw, ";b=", "%3Bb%3D", 1), "", "", listed, ""},
			{"PHP without channels", "GET " + channels + "?" + b.query("GET", channels, "", "filter_by_prefix=x"), "", "", `{"channels":{}}`, ""},
			{"Python", "POST " + events + "?" + b.query("POST", events, python), "Accept: */*\r\nConnection: keep-alive\r\n", python, "{}", "ü"},
			{"Python GET", "GET " + channels + "?" + b.query("GET", channels, "", append(filter, emptyMD5)...), "", "", listed, ""},
			{"Python without the app", "POST /users/%C3%BC%207/terminate_connections?" + b.query("POST", terminate, "{}"), "", "{}", "{}", ""},
			{"Go", "POST " + events + "?" + b.query("POST", events, golang), "Accept-Encoding: gzip\r\n", golang, "{}", "<"},
			{"Go and Node.js do not escape", "GET " + channels + "?" + raw, "", "", listed, ""},
			{"Node.js", "POST " + events + "?" + b.query("POST", events, php), "Connection: close\r\n", php, "{}", `{"a":"\u00fc\/"}`},
		} {
			const format = "%s HTTP/1.1\r\nHost: push.example.com\r\n%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
			response, body := testkit.Dial(t, addr).RoundTrip(fmt.Sprintf(format, tt.target, tt.headers, len(tt.body), tt.body))
			if response.StatusCode != http.StatusOK || body != tt.want {
				t.Fatalf("%s at %s: %s %s, want %s", tt.name, addr, response.Status, body, tt.want)
			}
			if tt.event == "" {
				continue
			}
			if got := s.await(`App\Events\Paid`); got != tt.event {
				t.Errorf("%s: the client got %s, want %s", tt.name, got, tt.event)
			}
		}
	}
}

func TestPusherAPIErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	b, other := newAppBackend(t, "1"), newAppBackend(t, "2")
	n := testkit.StartNode(t, "--pusher", b.settings(""), "--pusher", other.settings(""), "--max-message-bytes", "1000")
	witness := n.Subscribe("pusher:1:c")
	const events = "/apps/1/events"
	post := func(target string) testkit.Response {
		return testkit.DoHTTP(t, "POST", n.PublicURL(target), plainTrigger)
	}
	signed := func(by appBackend, path string, parameters ...string) string {
		return "?" + by.query("POST", path, plainTrigger, parameters...)
	}
	trigger := func(members string) testkit.Response {
		return b.call(n, "POST /events", `{"name":"e","channel":"c","data":"1",`+members+"}")
	}
	for _, tt := range []struct {
		got    testkit.Response
		status int
		cause  string
	}{
		{post(events), 401, "no auth_key"},
		{post(events + signed(other, events)), 401, "not a key of this app"},
		{post(events + signed(appBackend{t, "1", b.key, other.secret}, events)), 401, `POST\\n/apps/1/events\\nauth_key=key-1`},
		{post(events + signed(b, "/push"+events)), 401, "a proxy has changed the path"},
		{post("/push" + events + signed(b, events)), 404, "has to cut that off"},
		{post(events + signed(b, events, fmt.Sprint("auth_timestamp=", time.Now().Unix()-700))), 401, "clocks"},
		{post(events + signed(b, events, "auth_timestamp=9223372036854775807")), 401, "clocks"},
		{post(events + signed(b, events, "auth_version=2")), 401, "must be 1.0"},
		{post(events + signed(b, events, "body_md5=00")), 401, "changed the body"},
		{post(events + "?" + b.query("POST", events, "")), 401, "no body_md5"},
		{post(events + signed(b, events) + "&Auth_Key=x"), 400, "twice"},
		{post("/apps/3/events" + signed(b, "/apps/3/events")), 404, "no app has the id"},
		{b.call(n, "POST /events", "name=e"), 400, "not JSON"},
		{trigger(`"data":{}`), 400, "data must not be a JSON object"},
		{trigger(`"data":null`), 400, "data is missing"},
		{trigger(`"data":"` + strings.Repeat("x", 1000) + `"`), 413, "max_message_bytes"},
		{trigger(`"name":"pusher_internal:member_added"`), 400, "reserved"},
		{trigger(`"channels":["d:e"]`), 400, "contains ':'"},
		{trigger(`"channels":[` + strings.Repeat(`"a",`, 100) + `"a"]`), 400, "1 to 100"},
		{trigger(`"socket_id":"undefined"`), 400, "socket_id"},
		{trigger(`"info":"size"`), 400, "user_count, subscription_count"},
		{b.call(n, "POST /batch_events", `{"batch":[`+plainTrigger+`,{"name":"e","data":""}]}`), 400, "batch[1]"},
		{b.call(n, "GET /channels", "", "info=user_count"), 400, "filter_by_prefix=presence-"},
		{b.call(n, "GET /channels/c", "", "info=cache"), 400, "only cache channels"},
		{b.call(n, "GET /channels/c/users", ""), 400, "only presence channels"},
	} {
		if tt.got.Status != tt.status || !strings.Contains(tt.got.Body, tt.cause) || strings.Contains(tt.got.Body, b.secret) {
			t.Errorf("got %d %s, want %d and %q", tt.got.Status, tt.got.Body, tt.status, tt.cause)
		}
	}
	other.expect(n, "{}", "POST /events", plainTrigger)
	b.expect(n, "{}", "POST /events", `{"name":"e","channel":"c","data":"2"}`)
	if got := witness.ReadMessage(); !strings.Contains(got, `"msg":"2"`) {
		t.Errorf("the first message of the channel is %s, want the only valid event", got)
	}
}

func TestPusherAPIDescribesChannelsAndTerminatesUsers(t *testing.T) {
	t.Parallel()
	b, other := newAppBackend(t, "1"), newAppBackend(t, "2")
	n := testkit.StartNode(t, "--pusher", b.settings(`,"prefix":"shop/"`), "--pusher", other.settings(""))
	author, reader, foreign := b.connect(n), b.connect(n), other.connect(n)
	for _, s := range []*appSocket{author, reader, foreign} {
		s.signIn("7")
		s.subscribe("#server-to-user-7", "")
		s.subscribe("presence-a", "7")
	}
	foreign.subscribe("foreign", "")
	b.expect(n, `{"connections":2}`, "GET /connections", "")
	b.expect(n, `{"occupied":true}`, "GET /channels/presence-a", "", "info=occupied")
	const both = "user_count,subscription_count"
	b.expect(n, `{"channels":{"presence-a":{}}}`, "GET /channels", "")
	b.expect(n, `{"occupied":true,"subscription_count":2,"user_count":1}`, "GET /channels/presence-a", "", "info="+both)
	b.expect(n, `{"users":[{"id":"7"}]}`, "GET /channels/presence-a/users", "")
	b.expect(n, `{"users":[]}`, "GET /channels/presence-b/users", "")
	b.expect(n, `{"cache":null,"occupied":false}`, "GET /channels/cache-a", "", "info=cache")
	b.expect(n, `{"channels":{"c":{"subscription_count":0},"presence-a":{"subscription_count":2,"user_count":1}}}`, "POST /events",
		fmt.Sprintf(`{"name":"others","data":"","channels":["presence-a","c"],"socket_id":%q,"info":%q}`, author.id, both))
	b.expect(n, `{"batch":[{},{"subscription_count":0}]}`, "POST /batch_events",
		`{"batch":[{"name":"all","data":"","channel":"#server-to-user-7"},{"name":"e","data":"kept","channel":"cache-a","info":"subscription_count"}]}`)
	reader.await("others")
	reader.await("all")
	author.await("all")
	if got := b.call(n, "GET /channels/cache-a", "", "info=cache").Body; !strings.Contains(got, `{"data":"kept","ttl":1`) {
		t.Errorf("the cache is %s, want the last event with a ttl of almost 1800", got)
	}

	member := b.connect(n)
	member.subscribe("presence-b", "7")
	b.expect(n, "{}", "POST /users/7/terminate_connections", "{}")
	for _, s := range []*appSocket{author, member} {
		if got := s.await("pusher:error"); !strings.Contains(got, "code:4009") {
			t.Errorf("a terminated client gets %s, want the code 4009", got)
		}
	}
	other.expect(n, "{}", "POST /events", `{"name":"stays","data":"","channel":"foreign"}`)
	foreign.await("stays")
	b.connect(n).signIn("7")
}

func TestPusherLifetimesApplyToEveryPush(t *testing.T) {
	t.Parallel()
	b, resuming := newAppBackend(t, "1"), newAppBackend(t, "2")
	n := testkit.StartNode(t, "--pusher", b.settings(""), "--pusher", resuming.settings(`,"resume":"1h"`),
		"--namespace", `[{"prefix":"","expire":"1d"},{"prefix":"pusher:1:kept","expire":"1h"}]`)
	for key, want := range map[string]int{"pusher:1:c": 0, "pusher:1:private-cache-c": 1, "pusher:1:kept": 2, "pusher:2:c": 2, "pusher:2:cache-c": 1} {
		parts := strings.Split(key, ":")
		newAppBackend(t, parts[1]).expect(n, "{}", "POST /events", fmt.Sprintf(`{"name":"e","data":"1","channel":%q}`, parts[2]))
		n.Push(key, "2", "")
		if got := n.StoredMessages(key); len(got) != want {
			t.Errorf("%s has the stored messages %v, want %d", key, got, want)
		}
	}
	s := b.connect(n)
	s.subscribe("c", "")
	testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/pusher:1:c?tag=event:one"), "1")
	testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push"), `{"messages":[{"key":"pusher:1:c","payload":2,"tags":{"event":"two"}},{"key":"pusher:1:c","payload":3}]}`)
	if got := s.await("one") + s.await("two") + s.await("message"); got != "123" {
		t.Errorf("the events have the data %s, want 123", got)
	}
}

func TestPusherGetsTheEventsOfTheOutbox(t *testing.T) {
	t.Parallel()
	b, db := newAppBackend(t, "1"), server.SharedPostgres(t).NewDatabase()
	n := testkit.StartNode(t, "--pusher", b.settings(""), "--store", "postgres", "--postgres.url", db.URL(), "--postgres.outbox")
	s := b.connect(n)
	s.subscribe("orders", "")
	db.WaitFor("SELECT to_regclass('gopush.outbox') IS NOT NULL")
	db.Exec(testkit.DocsBlock(t, "docs/migrate/pusher.md", "sql"))
	if got, stored := s.await("created"), n.StoredMessages("pusher:1:orders"); got != `{"id":42}` || len(stored) > 0 {
		t.Errorf("the client got %s and the store has %v, want the row's payload and nothing", got, stored)
	}
}

func TestPusherSecretRotatesWithReloads(t *testing.T) {
	t.Parallel()
	config, secret, oldSecret := filepath.Join(t.TempDir(), "gopush.toml"), filepath.Join(t.TempDir(), "new"), filepath.Join(t.TempDir(), "old")
	testkit.WriteFile(t, config, nil)
	n := testkit.StartNode(t, "--config", config)
	first, second := newAppBackend(t, "1"), appBackend{t, "1", "key-1", "the second secret"}
	testkit.WriteFile(t, config, fmt.Appendf(nil, "[[pusher]]\nid = 1\nkey = 'key-1'\nsecret_file = '%s'\nold_secret_file = '%s'\n", secret, oldSecret))
	for _, step := range []struct {
		secret, old string
		want        [2]int
	}{{first.secret, "", [2]int{200, 401}}, {second.secret, first.secret, [2]int{200, 200}}, {second.secret, "", [2]int{401, 200}}} {
		testkit.WriteFile(t, secret, []byte(step.secret+"\r\n"))
		testkit.WriteFile(t, oldSecret, []byte(step.old+"\n"))
		n.Reload("configuration reloaded")
		if got := [2]int{first.call(n, "POST /events", plainTrigger).Status, second.call(n, "POST /events", plainTrigger).Status}; got != step.want {
			t.Errorf("with the secrets %q and %q, the statuses are %v, want %v", step.secret, step.old, got, step.want)
		}
	}
	if stat := fmt.Sprint(n.Stat("config")); strings.Contains(n.Stderr.String()+stat, second.secret) || !strings.Contains(stat, "key-1") {
		t.Errorf("the log or /stat reveals the secret, or /stat lacks the app:\n%s\n%s", n.Stderr, stat)
	}
}

func TestOtherProtocolsCannotEnterPusherApps(t *testing.T) {
	t.Parallel()
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"result":{"user":"pusher:1:7"}}`) }))
	t.Cleanup(hook.Close)
	app := newAppBackend(t, "1").settings("")
	for _, namespace := range []string{`{"prefix":"","publish":"everybody"}`, `{"prefix":"pusher:1:p","subscribe":"everybody","publish":"everybody"}`} {
		n := testkit.StartNode(t, userNodeFlags("--pusher", app, "--namespace", namespace, "--legacy-history", "open", "--rules-ignore-markers")...)
		expectAccess(n, "pusher:1:public", "", true)
		for _, key := range []string{"pusher:1:private-a", "pusher:1:presence-a", "pusher:1:#server-to-user-7"} {
			expectAccess(n, key, "", false)
			expectAccess(n, key, signUserJWT(t, "server-to-user-7"), false)
			expectAccess(n, key, n.RegisterToken(url.PathEscape(key), ""), true)
		}
		c := testkit.ConnectRawCentrifuge(t, n, signUserJWT(t, "pusher:2:7"))
		if code := c.Ask("publish", `{"channel":"pusher:1:public","data":1}`); code != 103 {
			t.Errorf("a client that publishes to an app's key gets the code %d, want 103", code)
		}
		if got := n.CentrifugeConnectReply(signUserJWT(t, "pusher:1:7")); strings.Contains(got, `"connect"`) {
			t.Errorf("a JWT for an app's user gets %s, want a refusal", got)
		}
		if got := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/keys/k/tokens"), `{"user":"pusher:1:7"}`); !strings.Contains(got.Body, "Pusher app") {
			t.Errorf("registering a token for an app's user gets %d %s, want a refusal", got.Status, got.Body)
		}
	}
	n := testkit.StartNode(t, "--pusher", app, "--hooks.connect", hook.URL)
	if got := n.RequestHeaders("GET", "/v1/sub/k", "Cookie: a=b"); got.StatusCode == http.StatusOK {
		t.Error("the connect hook can name an app's user")
	}
}

func TestDrainKeepsTheConnectionsOfPusherBackends(t *testing.T) {
	t.Parallel()
	b := newAppBackend(t, "1")
	n := testkit.StartNode(t, "--pusher", b.settings(""))
	conn := n.DialPublic()
	const format = "POST /apps/1/events?%s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s"
	request := fmt.Sprintf(format, b.query("POST", "/apps/1/events", plainTrigger), len(plainTrigger), plainTrigger)
	_, before := conn.RoundTrip(request)
	n.DrainAndWait()
	if _, after := conn.RoundTrip(request); before != "{}" || after != "{}" {
		t.Errorf("a trigger gets %s before the drain and %s after it, want {}", before, after)
	}
}
