package browser

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

const liveKey = "team:7"

// liveSite is an app whose pages have the element <gopush-live>. It also forwards /gopush/ to its
// node, without WebSocket.
type liveSite struct {
	t      *testing.T
	url    string
	server *httptest.Server
	mux    *http.ServeMux
	flags  []string
	node   atomic.Pointer[testkit.Node]

	streams  atomic.Int32 // the subscriptions that the node has accepted, and that are open
	attempts atomic.Int32 // all requests to subscribe

	mu      sync.Mutex
	backend liveBackend
}

// liveBackend says how a liveSite responds.
type liveBackend struct {
	// In the body, TOKEN stands for a token for liveKey, and TOKEN(a,b) for one with other keys.
	head, body  string
	tag         string        // replaces the tag that loads the module
	claims      jwt.MapClaims // replace the usual claims
	secret      string
	header      http.Header
	status      int    // of refreshes
	onRefresh   func() // runs between the rendering and its response
	holdsStream bool   // the proxy passes a response on only when it has ended
}

// region returns an element with the ID "live".
func region(attributes, content string) string {
	return `<gopush-live id="live" token="TOKEN" ` + attributes + ">" + content + "</gopush-live>"
}

// liveLibraries returns the tags that load each library.
func liveLibraries() map[string]string {
	tag := func(file string) string { return `<script nonce="n" src="/npm/` + file + `"></script>` }
	return map[string]string{"plain": "", "Turbo": tag(turboFile), "htmx 2": tag(htmx2File), "htmx 4": tag(htmx4File)}
}

func startLiveSite(t *testing.T, backend liveBackend) *liveSite {
	t.Helper()
	return startLiveSiteWith(t, testkit.BinaryPath(), backend)
}

// startLiveSiteWith is like startLiveSite, but the first node and the script are those of a
// program.
func startLiveSiteWith(t *testing.T, program string, backend liveBackend) *liveSite {
	t.Helper()
	needSDKProject(t)
	flags := sdkFlags(t, sdkSecret)
	s := startLiveSiteFor(t, testkit.StartNodeWith(t, t.TempDir(), []string{program}, flags...), backend)
	s.flags = flags
	return s
}

// startLiveSiteFor is like startLiveSite for a running node, which the site cannot restart.
func startLiveSiteFor(t *testing.T, n *testkit.Node, backend liveBackend) *liveSite {
	t.Helper()
	s := &liveSite{t: t, backend: backend, mux: http.NewServeMux()}
	s.node.Store(n)

	for prefix, folder := range map[string]string{"/test/": "testdata/live", "/npm/": sdkProject + "/node_modules"} {
		s.mux.Handle(prefix, http.StripPrefix(prefix, http.FileServer(http.Dir(folder))))
	}
	// The site keeps a copy of the script, so that a page also starts while the node is down.
	script := testkit.DoHTTP(t, "GET", s.node.Load().PublicURL("/live.js"), "").Body
	s.mux.HandleFunc("/gopush/live.js", func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "live.js", time.Time{}, strings.NewReader(script))
	})
	s.mux.Handle("/gopush/", http.StripPrefix("/gopush", http.HandlerFunc(s.forward)))
	s.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { s.servePage(w, r, s.current()) })
	s.mux.HandleFunc("/other", func(w http.ResponseWriter, r *http.Request) {
		s.servePage(w, r, liveBackend{head: s.current().head, body: `<h1 id="other">Other</h1><a href="/">Home</a>`})
	})

	s.server = httptest.NewServer(s.mux)
	s.url = s.server.URL
	t.Cleanup(func() { s.server.Config.Close() })
	return s
}

func (s *liveSite) forward(w http.ResponseWriter, r *http.Request) {
	if strings.Contains(r.URL.RawQuery, "eyJ") {
		s.t.Errorf("the URL %s has a token", r.URL)
	}
	s.attempts.Add(1)
	// The proxy must have read the request before its response begins.
	sent, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(sent))

	var counted int32
	defer func() { s.streams.Add(-counted) }()
	proxy := httputil.ReverseProxy{
		ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", s.node.Load().Public[0]
		},
		ModifyResponse: func(response *http.Response) error {
			if response.StatusCode == http.StatusOK {
				counted = 1
				s.streams.Add(1)
			}
			if !s.current().holdsStream {
				return nil
			}
			body, err := io.ReadAll(response.Body)
			response.Body = io.NopCloser(bytes.NewReader(body))
			return err
		},
	}
	proxy.ServeHTTP(w, r)
}

func (s *liveSite) servePage(w http.ResponseWriter, r *http.Request, b liveBackend) {
	page := `<!doctype html><html lang="en"><head><link rel="icon" href="data:,"><script nonce="n" src="/test/probe.js"></script>` +
		cmp.Or(b.tag, `<script nonce="n" type="module" src="/gopush/live.js"></script>`) + b.head +
		`</head><body hx-boost="true" hx-boost:inherited="true"><a href="/other">Other</a>` + b.withTokens(b.body)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	for name := range b.header {
		w.Header().Set(name, b.header.Get(name))
	}
	if r.Header.Get("Gopush-Refresh") == "1" {
		if b.onRefresh != nil {
			b.onRefresh()
		}
		w.WriteHeader(cmp.Or(b.status, http.StatusOK))
	}
	io.WriteString(w, page)
}

func (b liveBackend) withTokens(html string) string {
	pattern := regexp.MustCompile(`TOKEN(?:\((.*?)\))?`)
	return pattern.ReplaceAllStringFunc(html, func(text string) string {
		keys := strings.Split(cmp.Or(pattern.FindStringSubmatch(text)[1], liveKey), ",")
		now := time.Now().Unix()
		claims := jwt.MapClaims{"sub": "42", "channels": keys, "iat": now, "exp": now + 3600}
		maps.Copy(claims, b.claims)
		token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(cmp.Or(b.secret, sdkSecret)))
		return token
	})
}

func (s *liveSite) current() liveBackend {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.backend
}

func (s *liveSite) set(edit func(b *liveBackend)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	edit(&s.backend)
}

// replace changes a text of the page without a signal.
func (s *liveSite) replace(old, text string) {
	s.set(func(b *liveBackend) { b.body = strings.ReplaceAll(b.body, old, text) })
}

func (s *liveSite) change(old, text string) {
	s.replace(old, text)
	s.signal()
}

func (s *liveSite) signal() { s.node.Load().Push(liveKey, "{}", "?replace=changed") }

func (s *liveSite) preview(html string) {
	s.node.Load().Push(liveKey, quoteJS(html), "?replace=changed")
}

func (s *liveSite) restart() { s.node.Store(s.node.Load().Restart(s.flags...)) }

// install replaces the node with one of another program, and keeps its data.
func (s *liveSite) install(program string) {
	n := s.node.Load()
	n.Kill()
	s.node.Store(testkit.StartNodeWith(s.t, n.Dir, []string{program}, s.flags...))
}

// pause returns a function at which requests wait, and functions that await and release them.
func (s *liveSite) pause() (wait, await, release func()) {
	var isReached atomic.Bool
	released := make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	s.t.Cleanup(release)

	wait = func() {
		isReached.Store(true)
		<-released
	}
	await = func() {
		s.t.Helper()
		if !pollBrowser(isReached.Load) {
			s.t.Fatal("no request arrives")
		}
	}
	return wait, await, release
}

// open loads the page, and waits until it has nothing to do. The node's store is younger than the
// page's position, so the page begins with a gap notice and a refresh.
func (s *liveSite) open(b *browser) *tab {
	s.t.Helper()
	p := b.browse(s.t, s.url)
	s.awaitStreams(p, 1)
	p.evaluate(`addEventListener("gopush-refresh", () => probe.isApplied = true); $("gopush-live").refresh()`)
	p.awaitLive("probe.isApplied")
	p.evaluate(`probe.skip(60_000)`)
	return p
}

func (s *liveSite) awaitStreams(p *tab, want int32) {
	s.t.Helper()
	if !pollBrowser(func() bool {
		p.tryEvaluate(`probe.skip(500)`)
		return s.streams.Load() == want
	}) {
		s.t.Fatalf("there are %d streams, want %d: %s", s.streams.Load(), want, p.evaluate("String(probe.warnings)"))
	}
}

// maxRefreshDelay limits the time on a page's own clock for which the page may delay a refresh; see
// probe.js. The longest pause that a healthy page makes is three seconds, after a download begins.
const maxRefreshDelay = 4 * time.Second

// pollLive skips the page's time in steps until an expression has a true value, and reports whether
// that has happened. The test fails if a refresh was late meanwhile.
func (p *tab) pollLive(step time.Duration, expression string) bool {
	p.t.Helper()
	var delay time.Duration
	reset := "probe.resetDelay();"
	isTrue := pollBrowser(func() bool {
		const script = `%s probe.skip(%d).then(() => (%s) ? probe.longestDelay.toFixed() + "ms" : "")`
		value, _ := p.tryEvaluate(fmt.Sprintf(script, reset, step.Milliseconds(), expression))
		reset = ""

		var err error
		delay, err = time.ParseDuration(value)
		return err == nil
	})
	if delay > maxRefreshDelay {
		p.t.Fatalf("the page has delayed a refresh by %v, want at most %v, before: %.300s", delay, maxRefreshDelay, expression)
	}
	return isTrue
}

// awaitLive is like await, but skips the page's pauses, and fails if a refresh is late.
func (p *tab) awaitLive(expression string) {
	p.t.Helper()
	if !p.pollLive(500*time.Millisecond, expression) {
		p.t.Fatalf("not within %v: %s\n%s", browserTimeout, expression, p.evaluate("probe.warnings + document.body.innerHTML"))
	}
}

func (p *tab) awaitLiveText(selector, text string) {
	p.t.Helper()
	p.awaitLive(fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) => e.textContent).join("|") === %q`, selector, text))
}

// awaitStale waits for the attribute, the notice and a warning that contains cause.
func (p *tab) awaitStale(reason, cause string) {
	p.t.Helper()
	p.awaitLive(fmt.Sprintf(`$("[stale=%s]").shadowRoot.querySelector("[part]").offsetHeight && String(probe.warnings).includes(%q)`, reason, cause))
}

// expectRefreshes checks that the page refreshes at most the given number of times within d.
func (p *tab) expectRefreshes(most int, d time.Duration) {
	p.t.Helper()
	p.expectValue(fmt.Sprintf(`probe.refreshes = 0; probe.skip(%d).then(() => Math.max(probe.refreshes, %d))`, d.Milliseconds(), most), fmt.Sprint(most))
}

// forEachCase runs test for each case in each browser.
func forEachCase[T any](t *testing.T, cases map[string]T, test func(t *testing.T, b *browser, value T)) {
	t.Parallel()
	for name, value := range cases {
		t.Run(name, func(t *testing.T) {
			forEachBrowser(t, func(t *testing.T, b *browser) { test(t, b, value) })
		})
	}
}
