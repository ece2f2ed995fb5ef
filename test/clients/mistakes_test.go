package clients

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// These tests make the mistakes of a client's author. The reply or the default log must name each
// cause, and a request that works in spite of its mistake must keep working.

// startMistakeNode starts a node for one test, because a node logs each cause only once a minute.
func startMistakeNode(t *testing.T, flags ...string) *testkit.Node {
	t.Helper()
	return testkit.StartNode(t, append(flags, "--store", "memory", "--jwt.hmac-secret", testkit.JWTSecret,
		"--pusher", `[{"id":"1","key":"k","secret":"a long secret of the app"}]`)...)
}

// expectNotLogged stops the node, so that its log is complete.
func expectNotLogged(n *testkit.Node, text string) {
	n.T.Helper()
	if err := n.Stop(); err != nil {
		n.T.Fatal(err)
	}

	if strings.Contains(n.Stderr.String(), text) {
		n.T.Errorf("the log has %q:\n%s", text, n.Stderr)
	}
}

func openSocketAt(n *testkit.Node, target string) *testkit.WSConn {
	n.T.Helper()
	_, headers, _ := strings.Cut(testkit.WSHandshake("k", ""), "\r\n")
	p := n.DialPublic()
	p.Send("GET " + target + " HTTP/1.1\r\n" + headers)
	return p.ReadUpgrade()
}

func signClaims(t *testing.T, claims jwt.MapClaims) string {
	t.Helper()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// subTransports has a function for each transport, which sends the arguments of sub.
var subTransports = map[string]func(n *testkit.Node, args ...string) testkit.Resumer{
	"tcp": func(n *testkit.Node, args ...string) testkit.Resumer {
		p := n.DialPublic()
		p.Send(testkit.EncodeCommand(append([]string{"sub"}, args...)...))
		return p
	},
	"websocket": func(n *testkit.Node, args ...string) testkit.Resumer {
		q := url.Values{}
		for i, name := range []string{"key", "heartbeat", "token", "ver", "mid"}[:len(args)] {
			q.Set(name, args[i])
		}
		return openSocketAt(n, "/sub?"+q.Encode())
	},
}

func TestMistakesInSubAreNamed(t *testing.T) {
	t.Parallel()
	const id = "17979642194297236"
	for name, sub := range subTransports {
		t.Run(name, func(t *testing.T) {
			n := startMistakeNode(t, "--auth", "token")
			token := n.RegisterToken("k", "")
			for _, tt := range []struct {
				args         []string
				reply, cause string
			}{
				{[]string{"", "30"}, "-p", "bad key: empty"},
				{[]string{"k\n", "30"}, "-p", "control character"},
				{[]string{"k\xff", "30"}, "-p", "not UTF-8"},
				{[]string{strings.Repeat("k", 256), "30"}, "-p", "max_key_bytes"},
				{[]string{token, ""}, "-p", "heartbeat is missing"},
				{[]string{"k", token, "30"}, "-p", "not decimal digits"},
				{[]string{"pump", "10"}, "-p", "heartbeat 10 s: give 30 to 86400"},
				{[]string{"k", "30000", token}, "+h", "heartbeat seems to count milliseconds"},
				{[]string{"k", "30", "", token}, "-a", "sent no token"},
				{[]string{token, "30", "k"}, "-a", "not registered for this key"},
				{[]string{"other", "30", token}, "-a", "not registered for this key"},
				{[]string{"k", "30", testkit.SignCentrifuge(t, testkit.JWTSecret, "other", time.Hour)}, "-a", "for another key"},
				{[]string{"k", "30", id}, "-a", "the token is a message ID"},
				{[]string{"k", "30", token, id}, "+h", "the version is a message ID"},
				{[]string{"k", "30", "", "1", token}, "-p", "is no ID"},
				{[]string{"k", "30", token, "1", id[:13]}, "+h", "mid is not the ID of a message"},
			} {
				sub(n, tt.args...).ExpectText(tt.reply + "\r\n")
				n.AwaitLog(tt.cause)
			}
			pushed := n.PushID("pump", "1", "?expire=600")
			testkit.Eventually(t, "gopush why knows of the refusal", func() bool {
				return strings.Contains(fmt.Sprint(n.Why("pump", pushed)), "it sent an invalid command")
			})
			expectNotLogged(n, token[:12])
		})
	}
}

func TestMistakesInFramingAreNamed(t *testing.T) {
	t.Parallel()
	n := startMistakeNode(t)
	for _, tt := range []struct{ addr, sent, reply, cause string }{
		{n.Public[0], "sub k 30\r\n", "-p", "not a RESP array"},
		{n.Public[0], testkit.EncodeCommand("listen", "k", "30"), "-p", "not a sub command"},
		{n.Public[0], testkit.EncodeCommand("sub", "k"), "-p", "want sub KEY HEARTBEAT"},
		{n.Public[0], testkit.EncodeCommand("sub", "k", "30s"), "-p", "not decimal digits"},
		{n.Public[0], testkit.EncodeCommand("sub", "k", "30", strings.Repeat("t", 4097)), "-p", "longer than 4096 bytes"},
		{n.Public[0], testkit.EncodeCommand("sub", "k", "30") + testkit.EncodeCommand("h"), "+h", "only the single byte h"},
		{n.Ops[0], testkit.EncodeCommand("sub", "k", "30"), "-p", "not public"},
	} {
		for range 10 {
			p := testkit.Dial(t, tt.addr)
			p.Send(tt.sent)
			p.ExpectEnd(tt.reply + "\r\n")
		}
		n.AwaitLog(tt.cause)
		// A new minute may begin between the attempts.
		if count := strings.Count(n.Stderr.String(), tt.cause); count > 2 {
			t.Errorf("ten attempts have logged %q %d times", tt.cause, count)
		}
	}
}

func TestScannersCauseNoWarningsAndHideNoMistakes(t *testing.T) {
	t.Parallel()
	n := startMistakeNode(t)
	for first := range byte(100) {
		p := n.DialPublic()
		p.Send(string([]byte{0x9c + first}) + "\r\n")
		p.ExpectEnd("-p\r\n")
	}
	subTransports["tcp"](n, "k", "10").ExpectText("-p\r\n")
	n.AwaitLog("heartbeat 10 s")
	expectNotLogged(n, `WARN msg="mistake of a client"`)
}

func TestMistakesThatCauseTimeoutsAreNamed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	silent := startMistakeNode(t, "--min-heartbeat", "1s")
	subTransports["tcp"](silent, "k", "1").ExpectText("+h\r\n")
	incomplete := startMistakeNode(t, "--first-packet-timeout", "5s")
	incomplete.DialPublic().Send(strings.TrimSpace(testkit.EncodeCommand("sub", "k", "30")))
	silent.AwaitLog("the first heartbeat h did not arrive")
	incomplete.AwaitLog("the command was incomplete")
}

// A subscribingRoute is a route with a correct request.
type subscribingRoute struct {
	method, path string // the method is empty for a WebSocket
	parameters   string // the names of all parameters of the route
	query        string
}

var subscribingRoutes = []subscribingRoute{
	{"", "/sub", "key heartbeat token ver mid", "key=k&heartbeat=30&token=t&ver=1.0.5&mid=0&proxy=1"},
	{"GET", "/v1/sub", "key token after device deletions filter join_leave lastEventId", "key=k&after=0"},
	{"GET", "/v1/stream/s", "token offset live cursor", "offset=-1&live=sse&cursor=1&token=t"},
	{"", "/connection/websocket", "format", "format=json"},
	{"GET", "/connection/sse", "cf_connect", "cf_connect=" + url.QueryEscape(`{"id":1,"connect":{}}`)},
	{"POST", "/connection/http_stream", "", ""},
	{"", "/app/k", "protocol version", "protocol=7&client=js&version=8.4.0&flash=false"},
}

// ask makes the route's request with more parameters. It returns the body of a refusal, or "".
func (r subscribingRoute) ask(n *testkit.Node, more string) string {
	n.T.Helper()
	target := r.path + "?" + r.query + more
	if r.method == "" {
		if p := openSocketAt(n, target); r.path == "/sub" {
			p.ExpectText("+h\r\n")
		}
		return ""
	}
	response := n.RequestHeaders(r.method, target)
	if response.StatusCode == http.StatusOK {
		return ""
	}
	body, _ := io.ReadAll(response.Body)
	return response.Status + string(body)
}

func startNodeWithStream(t *testing.T) *testkit.Node {
	t.Helper()
	n := startMistakeNode(t)
	testkit.DoHTTP(t, "PUT", n.AdminURL("/v1/stream/s"), "", "Content-Type", "application/json")
	return n
}

func TestParametersOfOtherRoutesAreNamed(t *testing.T) {
	t.Parallel()
	var names []string
	for _, r := range subscribingRoutes {
		names = append(names, strings.Fields(r.parameters)...)
	}
	for _, r := range subscribingRoutes {
		t.Run(r.path[1:], func(t *testing.T) {
			n := startNodeWithStream(t)
			for _, name := range names {
				if slices.Contains(strings.Fields(r.parameters), name) {
					continue
				}
				refusal := r.ask(n, "&"+name+"=a-secret")
				if refusal == "" {
					n.AwaitLog("the parameter " + name + " is ignored")
				} else if r.path != "/v1/sub" || !strings.Contains(refusal, `\"`+name+`\"`) {
					t.Errorf("the parameter %s causes %s", name, refusal)
				}
			}
			expectNotLogged(n, "a-secret")
		})
	}
}

func TestIgnoredPositionCausesWarning(t *testing.T) {
	t.Parallel()
	for query, level := range map[string]string{
		"&after=0": "WARN", "&offset=0": "WARN", "&lastEventId=0": "WARN", "&device=d": "WARN", "&after=0&mid=0": "INFO",
	} {
		n := testkit.StartNode(t)
		n.SubscribeWS("k", query)
		n.AwaitLog(" is ignored")
		for line := range strings.Lines(n.Stderr.String()) {
			if strings.Contains(line, " is ignored") && !strings.Contains(line, level) {
				t.Errorf("%s causes the line %q, want the level %s", query, line, level)
			}
		}
	}
}

func TestCorrectRequestsAreNoMistakes(t *testing.T) {
	t.Parallel()
	n := startNodeWithStream(t)
	for _, r := range subscribingRoutes {
		if refusal := r.ask(n, ""); refusal != "" {
			t.Errorf("%s: %s", r.path, refusal)
		}
	}
	for _, id := range []string{"", "0", "17979642194297236", "1797964219429-7236"} {
		n.Subscribe("k", "", "1", id)
	}
	expectNotLogged(n, "mistake of a client")
}

func TestMistakesInParametersAreNamed(t *testing.T) {
	t.Parallel()
	n := startNodeWithStream(t)
	for target, cause := range map[string]string{
		"/v1/sub?key=":                    "bad key",
		"/v1/sub/k?token=a&token=b":       "values of token",
		"/v1/sub/k?token=100%":            "percent-encode",
		"/v1/sub/k?after=undefined":       "is no ID",
		"/v1/sub/k?lastEventId=undefined": "is no ID",
		"/v1/sub/k?device=":               "device",
		"/v1/sub/k?deletions=true":        "deletions is 1 or 0",
		"/v1/sub/k?join_leave=true":       "join_leave is 1 or 0",
		"/v1/sub/k?filter=price%3Ehigh":   "filter",
		"/v1/stream/s?offset=undefined":   "offset",
		"/v1/stream/s?offset=-1&live=1":   "live is",
		"/v1/stream/s?live=sse":           "needs an offset",
	} {
		if a := testkit.DoHTTP(t, "GET", n.PublicURL(target), ""); a.Status != http.StatusBadRequest || !strings.Contains(a.Body, cause) {
			t.Errorf("%s: got %d %s, want 400 with %q", target, a.Status, a.Body, cause)
		}
	}
	for target, cause := range map[string]string{"/app/k?protocol=new": "must be a number", "/app/other": "no app has the key"} {
		if _, reply := openSocketAt(n, target).ReadFrame(); !strings.Contains(reply, cause) {
			t.Errorf("%s: got %s, want %q", target, reply, cause)
		}
	}
	for target, cause := range map[string]string{
		"/sub?key=a&key=b&heartbeat=30":       "key is ignored, because it is repeated",
		"/sub?key=a&heartbeat=30&token=100%":  "token is ignored, because its value is not percent-encoded",
		"/sub?key=a&heartbeat=30&ver=1;mid=0": "ver is ignored, because its value is not percent-encoded",
		"/connection/websocket?format=proto":  "neither json nor protobuf",
	} {
		openSocketAt(n, target)
		n.AwaitLog(cause)
	}
	n.RequestHeaders("GET", "/connection/sse")
	n.AwaitLog("the parameter cf_connect is missing")
	n.RequestHeaders("GET", "/connection/sse?cf_connect=undefined")
	n.AwaitLog("a Centrifuge command is malformed")
	n.Subscribe("k", testkit.SignCentrifuge(t, testkit.OtherSecret, "k", time.Hour))
	n.AwaitLog("signed with another key or secret")
}

func TestMistakesInTokensAreNamedInEveryProtocol(t *testing.T) {
	t.Parallel()
	const cause = "signed with another key or secret: its algorithm is HS256"
	n := startMistakeNode(t, "--auth", "token", "--records-keep", "0")
	token := testkit.SignCentrifuge(t, testkit.OtherSecret, "k", time.Hour)
	n.ExpectTokenRejected("k", token, "-a\r\n")
	n.RequestHeaders("GET", "/v1/sub/k?token="+token)
	n.CentrifugeConnectReply(token)
	n.DialPublic().Send(testkit.EncodeCommand("AUTH", "k", token))
	for _, protocol := range []string{"tcp", "websocket", "stream", "centrifuge", "redis"} {
		n.AwaitLog(cause + `" protocol=` + protocol)
	}
	if a := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/stream/k?token="+token), ""); !strings.Contains(a.Body, cause) {
		t.Errorf("the reader of a stream gets %s, want %q", a.Body, cause)
	}
	expectNotLogged(n, token)
}

func TestMistakesInTimesOfJWTsAreNamed(t *testing.T) {
	t.Parallel()
	const local = "2030-01-31 09:00:00"
	now := time.Now().Unix()
	past, future := now-3600, now+3600
	for kind, channel := range map[string]string{"connection": "", "subscription": "k"} {
		t.Run(kind, func(t *testing.T) {
			n := startMistakeNode(t, "--auth", "token")
			for _, tt := range []struct {
				claims     jwt.MapClaims
				isAccepted bool
				cause      string
			}{
				{jwt.MapClaims{"iat": past - 600, "exp": past * 1e3}, false, "exp counts milliseconds instead of seconds, and was converted"},
				{jwt.MapClaims{"iat": now, "exp": future * 1e6}, true, "exp counts microseconds instead of seconds, and was converted"},
				{jwt.MapClaims{"exp": past * 1e3}, false, "exp counts milliseconds instead of seconds, and was converted"},
				{jwt.MapClaims{"exp": local}, false, "exp is not a time"},
				{jwt.MapClaims{"expire_at": 3600}, false, "expire_at is 1970"},
				{jwt.MapClaims{"iat": past - 600, "expire_at": past * 1e3}, false, "expire_at counts milliseconds instead of seconds, and was converted"},
				{jwt.MapClaims{"iat": past * 1e3, "expire_at": past*1e3 + 3600}, false, "expire_at counts milliseconds instead of seconds, and was converted"},
				{jwt.MapClaims{"expire_at": local}, false, "expire_at is not a time"},
				{jwt.MapClaims{"nbf": future}, false, "not valid yet: its claim nbf"},
				{jwt.MapClaims{"nbf": past * 1e3}, false, "nbf counts milliseconds"},
				{jwt.MapClaims{"nbf": local}, false, "nbf is not a time"},
				{jwt.MapClaims{"iat": future}, false, "check the clock and the time zone"},
				{jwt.MapClaims{"iat": local}, true, "iat is not a time"},
			} {
				tt.claims["sub"], tt.claims["channel"] = "42", channel
				switch token := signClaims(t, tt.claims); {
				case channel == "":
					if reply := n.CentrifugeConnectReply(token); strings.Contains(reply, `"connect"`) != tt.isAccepted {
						t.Errorf("%v: got %s, want acceptance to be %v", tt.claims, reply, tt.isAccepted)
					}
				case tt.isAccepted:
					n.Subscribe("k", token)
				default:
					n.ExpectTokenRejected("k", token, "-a\r\n")
				}
				n.AwaitLog(tt.cause)
			}
		})
	}
}
