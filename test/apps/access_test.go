package apps

import (
	"encoding/json"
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
)

// accessLine sends a command on p, and returns the first line of the reply, or "" if p is closed.
func accessLine(p *testkit.RawConn, args ...string) string {
	p.Send(testkit.EncodeCommand(args...))
	line, _ := p.Reader.ReadString('\n')
	return line
}

// expectAccess checks whether each public path lets a client with token read key.
func expectAccess(n *testkit.Node, key, token string, want bool) {
	n.T.Helper()
	query := "token=" + url.QueryEscape(token)
	redis := func(args ...string) bool {
		p := n.DialPublic()
		defer p.Close()
		if token != "" {
			accessLine(p, "AUTH", key, token)
		}
		line := accessLine(p, args...)
		return line != "" && line[0] != '-'
	}
	stream := func(accept string) bool {
		p := n.DialPublic()
		defer p.Close()
		return p.RequestHeaders("GET", "/v1/sub/"+url.PathEscape(key)+"?"+query, "Accept: "+accept).StatusCode == http.StatusOK
	}
	tcp, socket := n.DialPublic(), n.Upgrade(key, "&"+query)
	defer tcp.Close()
	defer socket.Close()
	_, frame := socket.ReadFrame()
	history := testkit.DoHTTP(n.T, "GET", n.PublicURL("/1/msg/get?m=0&k="+url.QueryEscape(key)+"&"+query), "")
	for path, got := range map[string]bool{
		"TCP": accessLine(tcp, "sub", key, "60", token) == "+h\r\n", "WebSocket": strings.HasPrefix(frame, "+h"),
		"SSE": stream(testkit.EventStreamType), "JSON lines": stream("*/*"), "/1/msg/get": strings.Contains(history.Body, `"ret":0`),
		"SUBSCRIBE": redis("SUBSCRIBE", key), "XRANGE": redis("XRANGE", key, "-", "+"), "XREAD": redis("XREAD", "STREAMS", key, "0"),
		"XGROUP": redis("XGROUP", "CREATE", key, fmt.Sprint("g", time.Now().UnixNano()), "0", "MKSTREAM"),
	} {
		// Whether a visitor may use groups depends on the setting auth, and has its own test.
		if path == "XGROUP" && token == "" && want {
			continue
		}
		if got != want {
			n.T.Errorf("%s admits a client with the token %.20q to %s: %v, want %v", path, token, key, got, want)
		}
	}
}

func TestNamespacesProtectEveryProtocol(t *testing.T) {
	t.Parallel()
	const namespaces = `[{"prefix":"no:","subscribe":"nobody"},{"prefix":"token:","subscribe":"token"},
		{"prefix":"users:","subscribe":"users"},{"prefix":"all:","subscribe":"everybody"}]`
	for _, auth := range []string{"none", "token"} {
		n := testkit.StartNode(t, userNodeFlags("--auth", auth, "--legacy-history", "open", "--events", "--namespace", namespaces)...)
		user, signed := signUserJWT(t, "42"), func(key string) string { return testkit.SignCentrifuge(t, testkit.JWTSecret, key, time.Hour) }
		expectAccess(n, "no:1", signed("no:1"), false)
		expectAccess(n, "$gopush:events", signed("$gopush:events"), false)
		expectAccess(n, "token:1", user, false)
		expectAccess(n, "token:1", n.RegisterToken("token:1", ""), true)
		expectAccess(n, "users:1", "", false)
		expectAccess(n, "users:1", n.RegisterToken("users:1", ""), false)
		expectAccess(n, "users:1", testkit.SignCentrifuge(t, testkit.OtherSecret, "", time.Hour), false)
		expectAccess(n, "users:1", user, true)
		expectAccess(n, "users:1#7", user, false)
		expectAccess(n, "all:1", "", true)
	}
}

func TestRegisteredTokensNameTheirUser(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags("--namespace", `[{"prefix":"users:","subscribe":"users"}]`)...)
	const user = "ann/\"ü\"\n~"
	stdout, stderr, _ := testkit.RunCommand(t, "", "token", "users:1", "--user", user, "--admin", n.Admin[0])
	token, other := strings.TrimSpace(stdout), n.RegisterToken("users:2", `{"user":7}`)
	if token == "" {
		t.Fatalf("gopush token printed no token: %s", stderr)
	}
	expectAccess(n, "users:1", token, true)
	expectAccess(n, "users:2", token, false)
	expectAccess(n, "users:2", other[:strings.LastIndex(other, "~")+1]+"OA", false)
	if got := n.RequestHeaders("GET", "/v1/sub?key=users:1&key=users:2&token="+token+"&token="+other); got.StatusCode != http.StatusForbidden {
		t.Errorf("a stream with the tokens of two users gets %s, want 403", got.Status)
	}
	subscriber := n.Subscribe("users:1", token)
	if got := testkit.DoHTTP(t, "DELETE", n.AdminURL(userPath(user, "/tokens")), ""); got.Status != http.StatusOK {
		t.Fatalf("revoke the tokens of the user: %d %s", got.Status, got.Body)
	}
	subscriber.ExpectEnd("")
	expectAccess(n, "users:1", token, false)
	expectAccess(n, "users:2", other, true)
}

func TestReloadEndsForbiddenSubscriptions(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, nil)
	n := testkit.StartNode(t, userNodeFlags("--config", file)...)
	anonymous, user, redis := n.Subscribe("k"), n.Subscribe("k", signUserJWT(t, "42")), n.DialPublic()
	stream := testkit.OpenStream(t, n.Public[0], "/v1/sub/k")
	redis.Send(testkit.EncodeCommand("SUBSCRIBE", "k"))
	redis.Expect("*3\r\n$9\r\nsubscribe\r\n$1\r\nk\r\n:1\r\n")
	testkit.WriteFile(t, file, []byte("[[namespace]]\nprefix = \"k\"\nsubscribe = \"users\"\n"))
	n.Reload("subscriptions=3")
	anonymous.ExpectEnd("-a\r\n")
	redis.ExpectEnd("")
	stream.ExpectLine(`{"end":"token_refused"}`)
	n.Push("k", "1", "")
	user.Next()
}

func TestHooksAdmitEveryProtocol(t *testing.T) {
	t.Parallel()
	hanging := make(chan struct{}, 2)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var asked struct{ User, Channel, Token string }
		body, _ := io.ReadAll(r.Body)
		json.Unmarshal(body, &asked)
		switch {
		case r.Header.Get("Gopush-Secret") != "shared" || asked.Channel == "room:broken":
			w.WriteHeader(http.StatusInternalServerError)
		case r.URL.Path == "/connect":
			fmt.Fprintf(w, `{"result":{"user":%q}}`, strings.TrimPrefix(r.Header.Get("Cookie"), "user="))
		case asked.Channel == "room:hangs":
			hanging <- struct{}{}
			<-r.Context().Done()
		case asked.User == "42" || asked.Token == "session":
			io.WriteString(w, `{"result":{}}`)
		default:
			io.WriteString(w, `{"error":{"code":403,"message":"not a member"}}`)
		}
	}))
	t.Cleanup(backend.Close)
	n := testkit.StartNode(t, userNodeFlags("--namespace", `[{"prefix":"room:","subscribe":"backend"}]`, "--max-joining", "1", "--joining-wait", "1m",
		"--hooks.connect", backend.URL+"/connect", "--hooks.subscribe", backend.URL+"/subscribe", "--hooks.secret", "shared", "--hooks.timeout", "1m")...)
	defer n.Kill()
	for range 2 {
		n.DialPublic().Send(testkit.EncodeCommand("sub", "room:hangs", "60"))
		<-hanging
	}
	expectAccess(n, "open", "", true)
	expectAccess(n, "room:1", "", false)
	expectAccess(n, "room:1", signUserJWT(t, "7"), false)
	expectAccess(n, "room:1", signUserJWT(t, "42"), true)
	expectAccess(n, "room:1", "session", true)

	stream, socket := testkit.OpenStream(t, n.Public[0], "/v1/sub/room:2", "Cookie", "user=42"), n.SubscribeWS("room:2", "&ver=1", "Cookie: user=42")
	n.Push("room:2", "1", "")
	stream.Expect("room:2", "1")
	socket.Next()
	for key, want := range map[string]string{"room:1": "403 not a member", "room:broken": "503 subscribe hook answered with status 500"} {
		got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/sub/"+key), "")
		if status, text, _ := strings.Cut(want, " "); fmt.Sprint(got.Status) != status || !strings.Contains(got.Body, text) || !json.Valid([]byte(got.Body)) {
			t.Errorf("GET /v1/sub/%s answers %d %s, want %s", key, got.Status, got.Body, want)
		}
	}
	if got := accessLine(n.DialPublic(), "XLEN", "room:broken"); !strings.HasPrefix(got, "-TRYAGAIN") {
		t.Errorf("XLEN answers %q while the hook fails, want TRYAGAIN", got)
	}
	redis := n.DialPublic()
	accessLine(redis, "AUTH", signUserJWT(t, "42"))
	if got := accessLine(redis, "XLEN", "room:2"); got != ":1\r\n" {
		t.Errorf("XLEN answers %q after AUTH with a connection token, want 1", got)
	}
}
