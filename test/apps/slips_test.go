package apps

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// A slipKind is what a parameter takes.
type slipKind int

const (
	takesPosition slipKind = iota // a message ID, or a Unix time in milliseconds
	takesID                       // the ID of a message
	takesTime
	takesDuration
	takesCursor // the field "next" of a list that is not sorted by name
)

// A slip is a value that a parameter gets in place of the right one.
type slip struct {
	value string
	cause string // a text of the refusal; empty if the value must work
}

// slipsOf returns the values that people confuse with what a parameter takes.
func slipsOf(kind slipKind, now time.Time) []slip {
	seconds, millis := fmt.Sprint(now.Unix()), fmt.Sprint(now.UnixMilli())
	micros, nanos := fmt.Sprint(now.UnixMicro()), fmt.Sprint(now.UnixNano())
	date := now.UTC().Format(time.RFC3339)
	units := []slip{{seconds, "time in seconds"}, {micros, "time in microseconds"}, {nanos, "time in nanoseconds"}}
	notNumbers := []slip{{date, "is no ID"}, {seconds + ".5", "is no ID"}, {"undefined", "is no ID"}}
	switch kind {
	case takesPosition:
		return append(append(units, notNumbers...), slip{millis, ""}, slip{seconds + "-0", ""})
	case takesID:
		return append(append(units, notNumbers...), slip{millis, "time in milliseconds"})
	case takesTime:
		return []slip{{seconds, ""}, {millis, ""}, {micros, ""}, {nanos, ""}, {date, ""}, {"3600", "time"}, {strings.TrimSuffix(date, "Z"), "offset"}}
	case takesDuration:
		return []slip{{"3600", ""}, {seconds, "Unix time|the limit is 30 days"}, {millis, "econds|number"}, {date, "econds|number|integer"}, {"-1", "econds|number"}}
	}
	return []slip{{seconds, "next"}, {millis, "next"}, {date, "next"}}
}

// A timeParameter is a request with one parameter that takes a time or an ID. The value replaces
// VALUE, the user's token replaces TOKEN, and an unused name replaces NEW.
type timeParameter struct {
	kind slipKind
	// request is METHOD PATH for an admin listener, or begins with "public", "redis" or "rpc".
	request, body string
	header        string
}

func timeParameters() []timeParameter {
	const inbox = "/v1/keys/k/inbox?user=42"
	return []timeParameter{
		{kind: takesPosition, request: "public GET /v1/sub/k?after=VALUE"},
		{kind: takesPosition, request: "public GET /v1/sub/k", header: "Last-Event-ID: VALUE"},
		{kind: takesPosition, request: "public POST /v1/live", body: `{"subscriptions":[{"token":"TOKEN","keys":["k"],"after":["VALUE"]}]}`},
		{kind: takesPosition, request: "GET /v1/sub/k?after=VALUE"},
		{kind: takesPosition, request: "GET /v1/keys/k/messages?after=VALUE"},
		{kind: takesPosition, request: "GET /v1/keys/k/messages?before=VALUE"},
		{kind: takesPosition, request: "DELETE /v1/keys/k/messages?id=VALUE"},
		{kind: takesPosition, request: "GET /v1/why?key=k&id=VALUE"},
		{kind: takesPosition, request: "GET /v1/why?key=k&before=VALUE"},

		{kind: takesID, request: "public POST /v1/ack/k?id=VALUE"},
		{kind: takesID, request: "public GET /v1/inbox/k?before=VALUE"},
		{kind: takesID, request: "POST /v1/keys/k/receipts?user=42&id=VALUE"},
		{kind: takesID, request: "GET " + inbox + "&before=VALUE"},
		{kind: takesID, request: "GET " + inbox + "&id=VALUE"},
		{kind: takesID, request: "POST " + inbox, body: `{"seen":"VALUE"}`},
		{kind: takesID, request: "POST " + inbox, body: `{"mark":"read","ids":["VALUE"]}`},
		{kind: takesID, request: "rpc gopush.ack", body: `{"key":"k","id":"VALUE"}`},
		{kind: takesID, request: "rpc gopush.inbox", body: `{"key":"k","before":"VALUE"}`},
		{kind: takesID, request: "rpc gopush.mark", body: `{"key":"k","seen":"VALUE"}`},

		{kind: takesTime, request: "POST /v1/push/NEW?at=VALUE", body: "1"},
		{kind: takesTime, request: "POST /v1/push", body: `{"messages":[{"key":"NEW","payload":1,"at":"VALUE"}]}`},
		{kind: takesTime, request: "POST " + inbox, body: `{"mute":"VALUE"}`},
		{kind: takesTime, request: "PUT /v1/stream/NEW", header: "Stream-Expires-At: VALUE"},

		{kind: takesDuration, request: "POST /v1/push/NEW?expire=VALUE", body: "1"},
		{kind: takesDuration, request: "POST /v1/push/NEW?delay=VALUE", body: "1"},
		{kind: takesDuration, request: "POST /v1/push/NEW?wake_after=VALUE", body: "1"},
		{kind: takesDuration, request: "POST /v1/push", body: `{"messages":[{"key":"NEW","payload":1,"expire":"VALUE"}]}`},
		{kind: takesDuration, request: "POST /v1/push", body: `{"messages":[{"key":"NEW","payload":1,"delay":"VALUE"}]}`},
		{kind: takesDuration, request: "POST /v1/push", body: `{"messages":[{"key":"NEW","payload":1,"wake_after":"VALUE"}]}`},
		{kind: takesDuration, request: "POST /v1/keys/NEW/tokens", body: `{"lifetime":"VALUE"}`},
		{kind: takesDuration, request: "PUT /v1/stream/NEW", header: "Stream-TTL: VALUE"},
		{kind: takesDuration, request: "PUT /v1/stream/NEW", header: "Stream-Writer-Timeout: VALUE"},
		{kind: takesDuration, request: "redis XADD NEW EXPIRE VALUE * msg 1"},

		{kind: takesCursor, request: "GET /v1/audit?after=VALUE"},
		{kind: takesCursor, request: "GET /v1/connections?after=VALUE"},
		{kind: takesCursor, request: "GET /v1/keys/k/receipts?after=VALUE"},
		{kind: takesCursor, request: "GET /v1/keys/k/webpush?after=VALUE"},
	}
}

// slipSite is a node whose key k has a message.
type slipSite struct {
	*testkit.Node
	token string // for the user 42
	names int    // the number of names that have replaced NEW
}

func startSlipSite(t *testing.T, flags ...string) *slipSite {
	flags = append(flags, "--auth", "token", "--events", "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `{"prefix":"k","subscribe":"users","history":"users","presence":"users"}`)
	s := &slipSite{Node: testkit.StartNode(t, flags...), token: signUserJWT(t, "42")}
	s.Push("k", "1", "")
	return s
}

// refusalOf sends a request, and returns the text of its refusal, or "" if it works.
func (s *slipSite) refusalOf(p timeParameter, value string) string {
	s.names++
	fill := strings.NewReplacer("VALUE", value, "TOKEN", s.token, "NEW", "new"+strconv.Itoa(s.names)).Replace
	words, body := strings.Fields(fill(p.request)), fill(p.body)
	base, authorization := s.AdminURL(""), ""
	switch words[0] {
	case "redis":
		conn := testkit.Dial(s.T, s.Admin[0])
		conn.Send(testkit.EncodeCommand(words[1:]...) + testkit.EncodeCommand("QUIT"))
		_, refusal, _ := strings.Cut(conn.ReadRest(), "-ERR")
		return refusal
	case "rpc":
		c := testkit.ConnectWire(s.T, s.Node, fmt.Sprintf(`{"token":%q}`, s.token))
		return c.Ask("rpc", `{"method":%q,"data":%s}`, words[1], body).Error.Message
	case "public":
		words, base, authorization = words[1:], s.PublicURL(""), "Bearer "+s.token
	}

	r, err := http.NewRequest(words[0], base+words[1], strings.NewReader(body))
	if err != nil {
		s.T.Fatal(err)
	}
	if name, text, ok := strings.Cut(fill(p.header), ": "); ok {
		r.Header.Set(name, text)
	}
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	response, err := testkit.HTTPClient().Do(r)
	if err != nil {
		s.T.Fatal(err)
	}
	defer response.Body.Close()
	// A subscription would not end.
	if response.StatusCode == http.StatusOK && (words[0] == "GET" || words[1] == "/v1/live") {
		return ""
	}
	text, _ := io.ReadAll(response.Body) // A short text fails the check.
	if !strings.Contains(string(text), `"error"`) && response.StatusCode/100 == 2 {
		return ""
	}
	return response.Status + string(text)
}

func containsAny(text, alternatives string) bool {
	for one := range strings.SplitSeq(alternatives, "|") {
		if strings.Contains(text, one) {
			return true
		}
	}
	return false
}

func TestSlipsInTimesAndIDsGetTheirCause(t *testing.T) {
	t.Parallel()
	s := startSlipSite(t)
	for _, p := range timeParameters() {
		now := time.Now()
		if p.kind == takesTime {
			now = now.Add(time.Hour)
		}
		for _, slip := range slipsOf(p.kind, now) {
			got := s.refusalOf(p, slip.value)
			if (got == "") != (slip.cause == "") || !containsAny(got, slip.cause) {
				t.Errorf("%s %s%s with %s: the refusal is %q, want %q", p.request, p.body, p.header, slip.value, got, slip.cause)
			}
		}
	}

	seconds := fmt.Sprint(time.Now().Unix())
	for _, args := range [][]string{
		{"sub", "--addr", s.Public[0], "--after", seconds, "k"},
		{"why", "--admin", s.Admin[0], "k", seconds},
	} {
		if _, stderr, code := testkit.RunCommand(t, "", args...); code == 0 || !strings.Contains(stderr, "Unix time") {
			t.Errorf("gopush %q exits with %d and prints %q, want the cause", args, code, stderr)
		}
	}
}

// A backend may number its messages, and a low ID then has the size of a Unix time.
func TestChosenIDsThatLookLikeTimesStayValid(t *testing.T) {
	t.Parallel()
	s := startSlipSite(t)
	for _, id := range []string{"180000-0", "180000000-0", "1800000000-0"} {
		s.AskRedis("XADD", "k2", id, "msg", id)
	}
	for _, request := range []string{
		"GET /v1/keys/k2/messages?after=1800000000-0",
		"public POST /v1/ack/k2?id=1800000000",
		"public POST /v1/ack/k2?id=180000000-0",
		"public GET /v1/inbox/k2?before=1800000000000",
	} {
		if got := s.refusalOf(timeParameter{request: request}, ""); got != "" {
			t.Errorf("%s: %s", request, got)
		}
	}
	s.SubscribeFrom("127.0.0.1", "k2", s.token, "1800000000") // The parameter mid is never a time.
}

func TestDurationInExpireAtGetsItsCause(t *testing.T) {
	t.Parallel()
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"result":{"user":"42","expire_at":3600}}`)
	}))
	defer backend.Close()
	s := startSlipSite(t, "--hooks.connect", backend.URL)

	if c := testkit.ConnectWire(t, s.Node, "{}"); c.Connected.Error.Code == 0 && !c.Connected.IsClosed {
		t.Error("the client is connected, although its access has ended")
	}
	s.AwaitLog("expire_at looks like a duration")
	for _, path := range []string{"/api/subscribe", "/api/refresh"} {
		p := timeParameter{request: "POST " + path, body: `{"user":"42","channel":"k","expire_at":VALUE}`}
		if got := s.refusalOf(p, "3600"); !strings.Contains(got, "expire_at") {
			t.Errorf("%s with the expire_at 3600: the refusal is %q, want the cause", path, got)
		}
	}
}

// A backend's base URL may have the wrong port, lack a prefix or have one too many, and its code
// may add the wrong path or none.
func TestWrongURLsOfBackendsSayWhereToPush(t *testing.T) {
	t.Parallel()
	const apiKey = "a-long-secret-of-the-backend-0123456789"
	paths := []string{
		"", "/", "/k", "/v1", "/v1/push/", "/push/k", "/api/v1/push/k", "//v1/push/k", "/v1/keys/k", "/v1/keys/k/messages", "/v1/sub/k",
		"/v1/push/k", "/api/publish", "/readyz", "/metrics", "/sub", "/connection/websocket", "/connection/websocket/v1/push/k", "/console/",
	}
	for _, flags := range [][]string{nil, {"--public-api", "--public-console"}} {
		n := testkit.StartNode(t, append(flags, "--api-keys", "backend:"+apiKey)...)
		for _, base := range []string{n.AdminURL(""), n.AdminURL("/backend"), n.PublicURL(""), n.PublicURL("/backend"), n.PublicURL("/console"), n.OpsURL("")} {
			for _, path := range paths {
				a := testkit.DoHTTP(t, "POST", base+path, `{"channel":"k","data":1}`, "X-API-Key", apiKey)
				isPushed := a.Status == http.StatusOK && containsAny(a.Body, `{"id":"|"offset":`)
				if !isPushed && !containsAny(a.Body, "ackends push|which push to|Backends use") {
					t.Errorf("POST %s with the flags %q: %d %.200s, want where to push", base+path, flags, a.Status, a.Body)
				}
			}
		}
	}
}

// A key may have slashes, so a base URL that ends in the route of pushes would store each message
// in a key that nobody reads.
func TestBaseURLWithTheRouteOfPushesIsRefused(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory")
	for _, path := range []string{"/v1/push/v1/push/k", "/v1/push/v1/push"} {
		a := testkit.DoHTTP(t, "POST", n.AdminURL(path), `{"messages":[{"key":"k","payload":1}]}`)
		if a.Status != http.StatusBadRequest || !containsAny(a.Body, "remove it from the SDK's URL") {
			t.Errorf("POST %s: %d %s, want 400 with the cause", path, a.Status, a.Body)
		}
	}
	for _, key := range []string{"v1/pushes", "v1/orders/7", "api/v1/push"} {
		n.Push(key, "1", "")
	}
}
