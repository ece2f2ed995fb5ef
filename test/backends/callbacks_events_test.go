package backends

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// An event starts an app, and makes something happen to it. If the app keeps receiving, the event
// returns when the app has got a later message, so that a needless report would be there too.
type event func(*scene)

func (e event) name() string {
	return path.Ext(runtime.FuncForPC(reflect.ValueOf(e).Pointer()).Name())[1:]
}

func gapAtStart(s *scene) {
	s.setup.After = s.push("handled")
	s.loseMessage()
	s.push("remaining")
	s.start()
	s.awaitMessage("remaining")
	s.deliver("last")
}

// An app that has asked for all messages of an empty key is offline during the key's first one.
func gapBeforeFirstMessage(s *scene) {
	link := testkit.NewFaultProxy(s.t, s.node.Public[0])
	s.setup.URL = "http://" + link.Addr()
	s.startWith("report the start")
	s.awaitMessage("started")

	link.Hold()
	s.loseMessage()
	s.push("remaining")
	link.Drop()
	s.awaitMessage("remaining")
}

// An app that asks for all stored messages has not missed the earlier ones.
func olderMessagesAreGone(s *scene) {
	s.loseMessage()
	s.start()
	s.deliver("last")
}

func onlyNewestMessageIsSent(s *scene) {
	s.setup.Key = "price:" + s.user
	s.setup.After = s.push("handled")
	s.push("outdated")
	s.push("newest")
	s.start()
	s.awaitMessage("newest")
	s.deliver("last")
}

func unstoredKeyReconnects(s *scene) {
	s.setup.Key, s.setup.After = "live:"+s.user, ""
	s.start()
	s.awaitSubscription()
	s.deliver("first")
	s.must(s.backend.DisconnectKey(s.t.Context(), s.setup.Key))
	testkit.Eventually(s.t, "the app gets a message again", func() bool {
		s.push("last")
		return s.hasMessage("last")
	})
}

func keyIsRefused(s *scene) {
	s.setup.Key = "secret:" + s.user
	s.start()
}

func keyIsInvalid(s *scene) {
	s.setup.Key = strings.Repeat("k", 300)
	s.start()
}

func tokenExpires(s *scene) {
	s.signToken(client.ValidFor(3 * time.Second))
	s.start()
}

func userIsBanned(s *scene) {
	s.start()
	s.deliver("first")
	s.must(s.backend.RevokeUser(s.t.Context(), s.user))
}

func nodeIsUnreachable(s *scene) {
	s.setup.URL = "http://" + testenv.FreeAddress(s.t)
	s.start()
}

func nodeOfManyKeysIsUnreachable(s *scene) {
	s.setup.URL = "http://" + testenv.FreeAddress(s.t)
	s.startWith("follow many keys")
	s.awaitMessage("last")
}

func urlWithPasswordIsUnreachable(s *scene) {
	s.setup.URL = "http://ann:secret@" + testenv.FreeAddress(s.t)
	s.start()
}

func tokenFunctionFails(s *scene) { s.startWith("fail to get a token") }

func clientIsClosed(s *scene) { s.startWith("close first") }

func userSignsOut(s *scene) {
	s.startWith("sign out")
	s.deliver("first")
	s.awaitMessage("last")
}

func userHasNoLogin(s *scene) {
	s.startWith("have no login")
	s.awaitMessage("last")
}

// The node refuses receipts with an ID that no message has. A proxy puts that ID into the requests
// of the Go SDK, and the JavaScript app into its own frames.
func receiptsAreRefused(s *scene) {
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.node.Public[0]})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if query := r.URL.Query(); query.Has("id") && query.Get("id") != "0-0" {
			query.Set("id", "4000000000000-0")
			r.URL.RawQuery = query.Encode()
		}
		node.ServeHTTP(w, r)
	}))
	s.t.Cleanup(proxy.Close)
	s.setup.URL, s.setup.After = proxy.URL, ""
	s.signToken(client.Claim("channels", []string{s.setup.Key}))

	s.startWith("acknowledge")
	s.awaitSubscription()
	s.deliver("first")
	s.deliver("second")
	testkit.Eventually(s.t, "the app reports something", func() bool { return s.report() != "" })
	s.deliver("last")
}

// A backend renders 20 pages with an API key that may only push.
func positionIsRefused(s *scene) {
	s.setup.URL, s.setup.APIKey = s.node.AdminURL(""), pushKey
	s.startWith("render")
	s.awaitMessage("last")
}

func dataIsNotJSON(s *scene) {
	s.setup.URL, s.setup.APIKey = s.node.AdminURL(""), pushKey
	s.startWith("push an object")
	s.awaitMessage("last")
}

func startCallbackNode(t *testing.T) *testkit.Node {
	return testkit.StartNode(t, append(secretFlags(t), "--namespace", `[
		{"prefix": "room:", "subscribe": "users"},
		{"prefix": "price:", "subscribe": "users", "recovery": "cache"},
		{"prefix": "live:", "subscribe": "users", "expire": "0s"},
		{"prefix": "secret:", "subscribe": "token"}]`)...)
}

// A scene has one app with a user and a key of its own.
type scene struct {
	t       *testing.T
	node    *testkit.Node
	backend *client.Publisher
	app     app
	user    string
	setup   appSetup
	output  testkit.SyncBuffer
}

func newScene(t *testing.T, node *testkit.Node, app app, user string) *scene {
	backend, err := client.NewPublisher(client.PublisherConfig{Addr: node.AdminURL(""), APIKey: apiKey, JWTSecret: jwtSecret})
	if err != nil {
		t.Fatal(err)
	}
	s := &scene{t: t, node: node, backend: backend, app: app, user: user}
	s.setup = appSetup{URL: node.PublicURL(""), Key: "room:" + user, After: "0"}
	s.signToken()
	return s
}

func (s *scene) must[T any](value T, err error) T {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
	return value
}

func (s *scene) signToken(options ...client.TokenOption) {
	s.setup.Token = s.must(s.backend.SignToken(s.user, options...))
}

func (s *scene) startWith(action string) {
	s.setup.Action = action
	s.start()
}

func (s *scene) start() {
	cmd := s.app(s.t, s.setup)
	cmd.Stdout, cmd.Stderr = &s.output, &s.output
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		cmd.Wait() // The end of the test's context has killed the app.
		if s.t.Failed() {
			s.t.Logf("the app has printed:\n%s", &s.output)
		}
	})
}

// push pushes a message, and returns its ID.
func (s *scene) push(text string) string {
	return s.must(s.backend.PushJSON(s.t.Context(), s.setup.Key, text)).ID
}

func (s *scene) loseMessage() {
	s.push("lost")
	s.must(s.backend.DeleteAllMessages(s.t.Context(), s.setup.Key))
}

func (s *scene) deliver(text string) {
	s.t.Helper()
	s.push(text)
	s.awaitMessage(text)
}

func (s *scene) awaitSubscription() {
	s.t.Helper()
	testkit.Eventually(s.t, "the app has subscribed", func() bool {
		return s.must(s.backend.KeyInfo(s.t.Context(), s.setup.Key)).Subscribers > 0
	})
}

func (s *scene) hasMessage(text string) bool {
	return strings.Contains(s.output.String(), "got "+text+"\n")
}

func (s *scene) awaitMessage(text string) {
	s.t.Helper()
	testkit.Eventually(s.t, "the app gets "+text, func() bool { return s.hasMessage(text) })
}

// messagesAndTimes matches an app's lines for messages, and the times in the lines of Go's log.
var messagesAndTimes = regexp.MustCompile(`(?m)^got .*\n|^\d{4}/\S+ \S+ `)

// report returns what the app has printed besides its messages.
func (s *scene) report() string {
	return strings.TrimSpace(messagesAndTimes.ReplaceAllString(s.output.String(), ""))
}

func (s *scene) expectReport(expr string) {
	s.t.Helper()
	want := regexp.MustCompile("^" + expr + "$")
	testkit.Eventually(s.t, "the app reports "+want.String(), func() bool { return want.MatchString(s.report()) })
}
