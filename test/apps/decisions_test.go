package apps

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var updateDecisions = flag.Bool("update", false, "rewrite the tables of access decisions in testdata")

// decisionsLegend begins each table.
const decisionsLegend = `# Each line has a key, the decisions, and the credentials for which the node makes them.
# "+" means allowed, and "-" refused. A digit is the last digit of another Centrifuge error.
# The columns are:
#   subscribe over TCP, WebSocket, Server-Sent Events and JSON lines
#   GET /1/msg/get, /v1/presence and /v1/ack
#   SUBSCRIBE, XRANGE and XREAD
#   Centrifuge: publish, history and presence before subscribing
#   Centrifuge: subscribe, and then publish, history and presence
`

// TestAccessDecisions compares what clients may do with the tables in testdata. It tries each
// protocol with each kind of credential, on keys with each class of a namespace or a rule, with and
// without the markers "$" and "#".
func TestAccessDecisions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	namespaces := `[{"prefix":"","presence":"users"},{"prefix":"$all:","subscribe":"everybody"},` +
		`{"prefix":"mixed:","subscribe":"backend","publish":"token","history":"nobody","presence":"token"},` +
		`{"prefix":"past:","history":"everybody"},{"prefix":"both:","subscribe":"users"}`
	for _, class := range []string{"nobody", "token", "users", "everybody", "backend"} {
		namespaces += fmt.Sprintf(`,{"prefix":"%s:","subscribe":%[1]q,"publish":%[1]q,"presence":%[1]q}`, class)
	}
	flags := []string{
		"--store", "memory", "--events", "--namespace", namespaces + "]", "--personal-key-prefix", "me:#",
		"--rules", "rule:=subscribe:users publish:users history:token", "--rules", "both:rule:=subscribe:everybody",
	}
	defaults := []string{"plain", "$plain", "plain#42", "plain#7", "rule:1", "rule:1#7", "past:1", "me:#42"}
	marked := []string{"$all:1", "users:1#7,42", "users:1#7", "everybody:1#7", "backend:1#42", "backend:1#7", "token:1#42"}
	others := []string{"nobody:1", "token:1", "users:1", "everybody:1", "backend:1", "backend:closed", "mixed:1", "both:rule:1", "me:#7", "$gopush:events"}
	for name, setup := range map[string]struct{ flags, keys []string }{
		"auth_none":      {userNodeFlags(), slices.Concat(defaults, marked, others)},
		"auth_token":     {userNodeFlags("--auth", "token"), append(defaults, "everybody:1", "backend:1")},
		"ignore_markers": {userNodeFlags("--rules-ignore-markers"), []string{"$plain", "plain#7", "users:1#7", "backend:1#42", "me:#7"}},
		"no_jwt":         {nil, []string{"plain", "$plain", "plain#7", "token:1", "users:1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hooks := startSDKBackend(t, decideAsBackend).flags("connect", "subscribe", "publish")
			n := testkit.StartNode(t, slices.Concat(flags, setup.flags, hooks)...)
			table := decisionsLegend
			for _, key := range setup.keys {
				table += decisionsFor(n, key)
			}
			expectDecisions(t, "testdata/decisions_"+name+".txt", table)
		})
	}
}

// decideAsBackend takes the user from a cookie, and allows user 42 everything but one key.
func decideAsBackend(call sdkHookCall) string {
	switch {
	case call.Hook == "connect":
		return fmt.Sprintf(`{"result":{"user":%q}}`, strings.TrimPrefix(call.Cookie, "user="))
	case call.User == "42" && call.Channel != "backend:closed":
		return `{"result":{}}`
	}
	return `{"error":{"code":403,"message":"not a member"}}`
}

func expectDecisions(t *testing.T, file, got string) {
	if *updateDecisions {
		testkit.WriteFile(t, file, []byte(got))
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	report := func(format, lines, others string) {
		for line := range strings.Lines(lines) {
			if !strings.Contains("\n"+others, "\n"+line) {
				t.Errorf(format, line)
			}
		}
	}
	report("got  %s", got, string(want))
	report("want %s", string(want), got)
}

// credential is what a client sends to get access to one key.
type credential struct {
	name, token, cookie string
	isConnectionToken   bool
}

func credentialsFor(n *testkit.Node, key string) []credential {
	jwt := func(format string) string { return sdkToken(n.T, strings.ReplaceAll(format, "KEY", key)) }
	all := []credential{
		{name: "none"},
		{name: "cookie", cookie: "user=42"},
		{name: "user-jwt", token: jwt(`{"sub":"42"}`), isConnectionToken: true},
		{name: "listing-jwt", token: jwt(`{"sub":"8","channels":["KEY"]}`), isConnectionToken: true},
		{name: "expired-jwt", token: jwt(`{"sub":"42","exp":1}`), isConnectionToken: true},
		{name: "key-jwt", token: jwt(`{"channel":"KEY"}`)},
		{name: "other-key-jwt", token: jwt(`{"channel":"other"}`)},
		{name: "unknown-token", token: "unknown"},
	}
	if key == "$gopush:events" {
		return all
	}
	return append(all,
		credential{name: "registered", token: n.RegisterToken(url.PathEscape(key), "")},
		credential{name: "registered-user", token: n.RegisterToken(url.PathEscape(key), `{"user":"42"}`)})
}

// decisionsFor returns the lines of the table for key.
func decisionsFor(n *testkit.Node, key string) (lines string) {
	var outcomes []string
	names := map[string][]string{}
	for _, c := range credentialsFor(n, key) {
		outcome := c.tryStreams(n, key) + " " + c.tryRequests(n, key) + " " + c.tryRedis(n, key) + " " + c.tryCentrifuge(n, key)
		if names[outcome] == nil {
			outcomes = append(outcomes, outcome)
		}
		names[outcome] = append(names[outcome], c.name)
	}
	for _, outcome := range outcomes {
		lines += fmt.Sprintf("%-15s %s  %s\n", key, outcome, strings.Join(names[outcome], " "))
	}
	return lines
}

func decisionMarks(allowed ...bool) (marks string) {
	for _, is := range allowed {
		marks += map[bool]string{true: "+", false: "-"}[is]
	}
	return marks
}

func (c credential) headers() []string {
	if c.cookie == "" {
		return nil
	}
	return []string{"Cookie: " + c.cookie}
}

// get reports whether a GET request succeeds. If text is not empty, the body must also contain it.
func (c credential) get(n *testkit.Node, path, accept, text string) bool {
	p := n.DialPublic()
	defer p.Close()
	response := p.RequestHeaders("GET", path+"token="+url.QueryEscape(c.token), append(c.headers(), "Accept: "+accept)...)
	if text == "" {
		return response.StatusCode == http.StatusOK
	}
	body, _ := io.ReadAll(response.Body)
	return strings.Contains(string(body), text)
}

func (c credential) tryStreams(n *testkit.Node, key string) string {
	tcp, socket := n.DialPublic(), n.Upgrade(key, "&token="+url.QueryEscape(c.token), c.headers()...)
	defer tcp.Close()
	defer socket.Close()
	_, frame := socket.ReadFrame()
	path := "/v1/sub/" + url.PathEscape(key) + "?"
	return decisionMarks(accessLine(tcp, "sub", key, "60", c.token) == "+h\r\n", strings.HasPrefix(frame, "+h"),
		c.get(n, path, testkit.EventStreamType, ""), c.get(n, path, "*/*", ""))
}

func (c credential) tryRequests(n *testkit.Node, key string) string {
	return decisionMarks(c.get(n, "/1/msg/get?m=0&k="+url.QueryEscape(key)+"&", "*/*", `"ret":0`),
		c.get(n, "/v1/presence/"+url.PathEscape(key)+"?", "*/*", ""), c.get(n, "/v1/ack/"+url.PathEscape(key)+"?", "*/*", ""))
}

func (c credential) tryRedis(n *testkit.Node, key string) string {
	try := func(args ...string) bool {
		p := n.DialPublic()
		defer p.Close()
		if c.isConnectionToken {
			accessLine(p, "AUTH", c.token)
		} else if c.token != "" {
			accessLine(p, "AUTH", key, c.token)
		}
		line := accessLine(p, args...)
		return line != "" && line[0] != '-'
	}
	return decisionMarks(try("SUBSCRIBE", key), try("XRANGE", key, "-", "+"), try("XREAD", "STREAMS", key, "0"))
}

func (c credential) tryCentrifuge(n *testkit.Node, key string) string {
	options := &websocket.DialOptions{HTTPHeader: http.Header{}}
	if c.cookie != "" {
		options.HTTPHeader.Set("Cookie", c.cookie)
	}
	conn, _, err := websocket.Dial(n.T.Context(), "ws://"+n.Public[0]+"/connection/websocket", options)
	if err != nil {
		n.T.Fatal(err)
	}
	defer conn.CloseNow()
	client := &testkit.WireClient{T: n.T, Conn: conn}
	ask := func(name, format string, args ...any) string {
		client.Send(client.Command(name, format, args...))
		r := client.Next()
		for r.ID != client.LastID && !r.IsClosed { // A subscriber also gets its own messages.
			r = client.Next()
		}
		if code := max(r.Error.Code, r.CloseCode); r.IsClosed || code != 0 && code != testkit.CentrifugeNotPermitted && code != 403 {
			return fmt.Sprint(code % 10)
		}
		return decisionMarks(r.Error.Code == 0)
	}
	use := func() string {
		return ask("publish", `{"channel":%q,"data":1}`, key) + ask("history", `{"channel":%q}`, key) + ask("presence", `{"channel":%q}`, key)
	}
	connectionToken, keyToken := "", c.token
	if c.isConnectionToken {
		connectionToken, keyToken = c.token, ""
	}
	if mark := ask("connect", `{"token":%q}`, connectionToken); mark != "+" {
		return "refused" + mark
	}
	return use() + " " + ask("subscribe", `{"channel":%q,"token":%q}`, key, keyToken) + use()
}
