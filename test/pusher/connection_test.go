package pusher

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
)

func TestClientsOfReverbAndSoketiWork(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	if f := dial(t, n, "/app/"+appKey).next(); f.Event != "pusher:connection_established" {
		t.Errorf("a client that names no version got %+v", f)
	}
	c := connect(t, n, "")
	c.signIn(`{"id":7}`)
	c.subscribe("#server-to-user-7")
	if got := testkit.DoHTTP(t, "GET", "http://"+n.Public[0]+"/up", ""); got.Status != 200 {
		t.Errorf("GET /up = %d %s, want 200", got.Status, got.Body)
	}
}

func TestHandshake(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	for target, code := range map[string]int{
		"/app/other?protocol=7": 4001, "/app/?protocol=7": 4005, "/app/app-key/x?protocol=7": 4005,
		"/app/app-key?protocol=x": 4006, "/app/app-key?protocol=8": 4007,
	} {
		dial(t, n, target).expectClose(code)
	}
	a, b := connect(t, n, ""), connect(t, n, "/behind/a/proxy")
	if form := regexp.MustCompile(`^\d+\.\d+$`); !form.MatchString(a.socketID) || a.socketID == b.socketID {
		t.Errorf("the socket IDs are %q and %q", a.socketID, b.socketID)
	}
	a.write(`{"event":"pusher:ping"}`) // Java sends no data.
	a.expect("pusher:pong", "", "{}")
}

func TestOriginsApply(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(configFlags(t, appConfig()), "--allowed-origins", "https://app.example.com")...)
	for origin, want := range map[string]int{"https://app.example.com": http.StatusSwitchingProtocols, "https://other.example.com": http.StatusForbidden} {
		conn, response, err := websocket.Dial(testkit.TimeoutContext(t), "ws://"+n.Public[0]+"/app/app-key?protocol=7", &websocket.DialOptions{HTTPHeader: http.Header{"Origin": {origin}}})
		if response == nil || response.StatusCode != want {
			t.Errorf("the origin %s gets %v, want the status %d", origin, err, want)
		}
		if conn != nil {
			_ = conn.CloseNow()
		}
	}
}

func TestInvalidFramesKeepConnection(t *testing.T) {
	t.Parallel()
	c := connect(t, startApp(t), "")
	for _, tt := range [][2]string{
		{"", "JSON object"},
		{"hello", "JSON object"},
		{"[]", "JSON object"},
		{`{"event":7}`, "JSON object"},
		{`{"event":"pusher:ping"}{"event":"pusher:ping"}`, "JSON object"},
		{`{"event":"typing"}`, "client-"},
		{`{"event":"pusher:subscribe"}`, "data must be a JSON object"},
		{`{"event":"pusher:subscribe","data":{"channel":7}}`, "wrong type"},
		{`{"event":"pusher:subscribe","data":{}}`, "1 to 200"},
		{`{"event":"gopush:resume","data":{}}`, "resume_from_id"},
	} {
		c.write(tt[0])
		c.expectError("null", tt[1])
	}
	c.sync()
}

func TestReloadClosesOnlyWhatIsWithdrawn(t *testing.T) {
	t.Parallel()
	flags := configFlags(t, appConfig())
	n := testkit.StartNode(t, flags...)
	reload := func(config string) {
		testkit.WriteFile(t, flags[1], []byte(config))
		n.Reload("reloaded")
	}
	public, old, fresh := connect(t, n, ""), connect(t, n, ""), connect(t, n, "")
	public.subscribe("news")
	old.subscribe("private-a")

	fresh.secret = "the next secret of the app"
	rotated := strings.Replace(appConfig(), appSecret, fresh.secret, 1)
	reload(rotated + `old_secret = "` + appSecret + `"`)
	fresh.subscribe("private-a")
	old.sync()

	reload(rotated)
	old.expectClose(4100)
	fresh.sync()
	public.request("private-a", "")
	public.expectRefusal("private-a", "invalid signature")

	reload("")
	public.expectClose(4001)
	fresh.expectClose(4001)
}

func TestSlowClientIsClosed(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(configFlags(t, appConfig()), "--max-pending-bytes", "64KiB")...)
	connect(t, n, "").subscribe("news")
	data := mustJSON(strings.Repeat("x", 512<<10))
	testkit.Eventually(t, "the client is closed as slow", func() bool {
		push(n, "news", data)
		return strings.Contains(n.Stderr.String(), "closed a slow connection")
	})
}
