package gopushtest_test

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/client"
	"gopush/gopushtest"
)

// use subscribes to a key, pushes to it, and checks that the node has only that message. It leaves
// the subscriber's connection open.
func use(t *testing.T, n *gopushtest.Node) net.Conn {
	t.Helper()
	token, err := n.Backend.SignToken("42", client.ForKey("k"))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", n.PublicAddr)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "GET /v1/sub/k?token=%s HTTP/1.1\r\nHost: localhost\r\n\r\n", token)
	if status, err := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(status, "200") {
		t.Errorf("the subscriber got %q, %v", status, err)
	}
	if receipt, err := n.Backend.Push(t.Context(), "k", []byte(t.Name())); !receipt.Stored {
		t.Errorf("Push = %+v, %v", receipt, err)
	}
	if got := n.WaitForMessages(t, "k", 1); len(got) != 1 || got[0].Text != t.Name() {
		t.Errorf("the key has %+v, want only this test's message", got)
	}
	return conn
}

// waitForGoroutines waits until at most the given number of goroutines exists.
func waitForGoroutines(t *testing.T, count int) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); runtime.NumGoroutine() > count; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			stacks := make([]byte, 32<<10)
			t.Fatalf("%d goroutines remain, want %d:\n%s", runtime.NumGoroutine(), count, stacks[:runtime.Stack(stacks, true)])
		}
	}
}

// The tests of this package look at the whole process, so they are not parallel.
func TestTwentyNodesRunAtOnceAndLeaveNothing(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	before := runtime.NumGoroutine()
	var started, tests sync.WaitGroup
	started.Add(20)
	for i := range 20 {
		tests.Go(func() {
			done := sync.OnceFunc(started.Done)
			defer done()
			t.Run(fmt.Sprint(i), func(sub *testing.T) {
				n := gopushtest.Start(sub, `auth = "token"`, "events = true")
				done()
				started.Wait()
				conn := use(sub, n)
				t.Cleanup(func() { conn.Close() })
			})
		})
	}
	tests.Wait()
	waitForGoroutines(t, before)
	if files, err := os.ReadDir(dir); len(files) > 0 || err != nil {
		t.Errorf("the nodes have left %v, %v", files, err)
	}
}

func TestWaitForMessagesWaitsForLaterPushes(t *testing.T) {
	const count = 3
	n := gopushtest.Start(t)
	var pusher sync.WaitGroup
	defer pusher.Wait()
	pusher.Go(func() {
		for range count {
			if _, err := n.Backend.Push(t.Context(), "k", []byte("hello")); err != nil {
				t.Error(err)
			}
		}
	})
	if got := n.WaitForMessages(t, "k", count); len(got) != count {
		t.Errorf("the key has %+v, want %d messages", got, count)
	}
}

// fatalRecorder is a test whose Fatalf only ends the calling goroutine, and sends its text.
type fatalRecorder struct {
	testing.TB
	texts chan string
}

func (r fatalRecorder) Fatalf(format string, args ...any) {
	r.texts <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// emptyKeys is a transport for simulated time, whose node has no messages.
type emptyKeys struct{}

func (emptyKeys) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"messages":[]}`))}, nil
}

func TestWaitForMessagesGivesUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend, err := client.NewPublisher(client.PublisherConfig{HTTPClient: &http.Client{Transport: emptyKeys{}}})
		if err != nil {
			t.Fatal(err)
		}
		test := fatalRecorder{t, make(chan string)}
		go (&gopushtest.Node{Backend: backend}).WaitForMessages(test, "k", 1)
		if got, want := <-test.texts, `gopushtest: after 10s, the key "k" has 0 stored messages, want 1`; got != want {
			t.Errorf("the test fails with %q, want %q", got, want)
		}
	})
}

func TestNodeClosesItsConnectionsToTheApp(t *testing.T) {
	paths := make(chan string, 100)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, `{"result":{}}`)
		paths <- r.URL.Path
	}))
	defer app.Close()
	before := runtime.NumGoroutine()
	n := gopushtest.Start(t, fmt.Sprintf(`
		namespace = [{prefix = "room:", subscribe = "backend", key_events = true}]
		hooks = {subscribe = "%[1]s/hook", timeout = "1m"}
		webhook = {url = "%[1]s/events", secret = "whsec_%s"}`, app.URL, strings.Repeat("abcd", 8)))
	resp, err := http.Get(n.PublicURL + "/v1/sub/room:1")
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatal(resp, err)
	}
	if got := <-paths + <-paths; got != "/hook/events" {
		t.Errorf("the app got requests for %s", got)
	}
	resp.Body.Close()
	use(t, n).Close()
	n.Close()
	waitForGoroutines(t, before)
}

func TestNodeLeavesTheProcessAlone(t *testing.T) {
	t.Setenv("GOPUSH_STORE", "not a store")
	state := func() [4]any {
		return [4]any{debug.SetMemoryLimit(-1), runtime.GOMAXPROCS(0), slog.Default(), log.Writer()}
	}
	before := state()
	use(t, gopushtest.Start(t)).Close()
	if after := state(); after != before {
		t.Errorf("the state of the process has changed from %v to %v", before, after)
	}
	for _, path := range []string{"/", "/metrics", "/debug/pprof/", "/debug/requests", "/debug/events"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, path, nil)); pattern != "" {
			t.Errorf("the default mux has the pattern %q", pattern)
		}
	}
}

func TestSettingsAreMerged(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("the secret of the app's tokens\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := gopushtest.Start(t, fmt.Sprintf(`
		public = ["127.0.0.1:1"]
		auth = "token"
		api_keys = ["app:the-api-key-of-the-app"]
		api_keys_on_loopback = true
		max_message_bytes = 1
		[jwt]
		hmac_secret_file = %q
		[[namespace]]
		prefix = "a:"
		expire = "0s"`, secret), `max_message_bytes = "1KiB"`, "[[namespace]]\nprefix = 'b:'\nexpire = '0s'")
	use(t, n).Close()
	app, err := client.NewPublisher(client.PublisherConfig{Addr: n.AdminURL, APIKey: "the-api-key-of-the-app"})
	if err != nil || strings.HasSuffix(n.PublicAddr, ":1") {
		t.Fatal(n.PublicAddr, err)
	}
	for _, key := range []string{"a:1", "b:1"} {
		if receipt, err := app.PushJSON(t.Context(), key, 1); err != nil || receipt.Stored {
			t.Errorf("Push(%q) = %+v, %v, want an unstored message", key, receipt, err)
		}
	}
}

func TestMistakesAreExplained(t *testing.T) {
	for setting, want := range map[string]string{`auht = "token"`: "auth", `auth = "jwt"`: "token", "auth = token": "setting number 1"} {
		if _, err := gopushtest.Open(t.Output(), setting); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Open(%q) = %v, want an error with %q", setting, err, want)
		}
	}
}

func BenchmarkOpen(b *testing.B) {
	for b.Loop() {
		n, err := gopushtest.Open(io.Discard)
		if err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
		n.Close()
		b.StartTimer()
	}
}
