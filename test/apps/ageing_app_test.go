package apps

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// activeUsers take part in every round.
var activeUsers = []string{"ada", "ben"}

// renewalsPerUser is the number of items in one set that an active user may keep alive: three
// for each inbox.
const renewalsPerUser = 9

const ageingNamespaces = `
[[namespace]]
prefix    = "lobby:"
subscribe = "users"
publish   = "users"
presence  = "users"
expire    = "90d"

[[namespace]]
prefix   = "answer:"
personal = true
`

// An ageingApp is the app of "gopush init" with a room and streamed answers. Its data lives for
// dataLifetime.
type ageingApp struct {
	phoneNode
	browsers   *testkit.PushService
	kind       string // the value of the setting store
	storeFlags []string

	round               int
	started, roundBegan time.Time
}

func startAgeingApp(t *testing.T, store []string) *ageingApp {
	a := &ageingApp{kind: store[1], storeFlags: store, started: time.Now()}
	a.services = testkit.StartPhoneServices(t)
	a.browsers = testkit.StartPushService(t, a.services.CA)
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(webhook.Close)

	settings := fmt.Sprintf("events = true\nevents_grace = '100ms'\nwebhook.url = %q\nwebhook.secret = 'whsec_%s'\n", webhook.URL, strings.Repeat("abcd", 8))
	for name := range strings.FieldsSeq("events_keep webhook.keep webpush.keep records_keep revocations_keep last_seen_keep positions_keep idempotency_window") {
		settings += name + " = \"90d\"\n"
	}
	flags := initFlags(t, settings, ageingNamespaces)
	file := flags[slices.Index(flags, "--config")+1]
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	testkit.WriteFile(t, file, []byte(strings.ReplaceAll(string(text), `"90d"`, fmt.Sprintf("%q", dataLifetime))))
	a.Node = testkit.StartNode(t, slices.Concat(flags, store, a.services.Flags(), a.browsers.Flags())...)
	return a
}

func (a *ageingApp) check(err error) {
	a.T.Helper()
	if err != nil {
		a.T.Fatal(err)
	}
}

// runUntil runs the rounds up to the given one. Three new users come in each round. One of them
// never returns, one signs out, and one is erased.
func (a *ageingApp) runUntil(last int) {
	for a.round < last {
		testkit.WaitOut(a.T, time.Until(a.roundBegan.Add(dataLifetime)))
		a.round++
		a.roundBegan = time.Now()
		guest := func(kind string) string { return fmt.Sprint(kind, a.round) }
		for _, user := range append([]string{guest("silent"), guest("leaving"), guest("erased")}, activeUsers...) {
			a.visit(user)
		}
		// This message is never too old to be sent, however slow the machine is.
		text := fmt.Sprint("round ", a.round)
		a.wake("inbox:comments#ada", text, "&replace=round")
		a.Push("inbox:%23ada", "1", "?delay=86400&schedule=renewal")

		var departures sync.WaitGroup // Each request takes about a second.
		departures.Go(func() { a.call("DELETE", userPath(guest("leaving"), "/tokens"), "") })
		departures.Go(func() { a.call("DELETE", userPath(guest("erased"), ""), "") })
		departures.Wait()
		testkit.Eventually(a.T, "the phone shows "+text, func() bool {
			sent := a.services.For(testkit.PhoneToken("ios", "ada"))
			return slices.ContainsFunc(sent, func(n testkit.PhoneNotification) bool { return n.Body == text })
		})
	}
}

// visit does all that a user and the backend do in one lifetime.
func (a *ageingApp) visit(user string) {
	token, inbox := signUserJWT(a.T, user), "inbox:#"+user
	page := testkit.ConnectRawCentrifuge(a.T, a.Node, token)
	if got := page.AllowedCommands("lobby:1", ""); !strings.HasPrefix(got, "subscribe publish") {
		a.T.Fatalf("in the room, %s may only %s", user, got)
	}
	a.register(user, mockPhone{"ios", testkit.PhoneToken("ios", user)}.json())
	subscribeWebPush(a.Node, a.browsers, token, inbox)
	a.enrol(user, "news:all")
	for _, key := range []string{inbox, "inbox:comments#" + user, "news:all"} {
		a.useInbox(user, token, url.PathEscape(key))
	}

	path := url.PathEscape(inbox)
	for _, options := range []string{"replace=likes", "replace=likes", "delay=3600&schedule=reminder", "delay=1&schedule=reminder"} {
		a.Push(path, `"hello"`, "?"+options)
	}
	a.call("POST", "/v1/push", fmt.Sprintf(`{"messages":[{"key":%q,"payload":1,"delay":1,"idempotency_key":"%d"}]}`, inbox, a.round))
	a.call("POST", "/api/publish", fmt.Sprintf(`{"channel":"lobby:1","data":1,"version":%d}`, a.round))
	a.call("GET", userPath(user, "/notifications"), "")

	answer := fmt.Sprintf("/v1/stream/answer:%d%%23%s", a.round, user)
	a.call("PUT", answer, "Hello", "Content-Type", "text/plain", "Stream-TTL", fmt.Sprint(dataLifetime.Seconds()))
	a.callUnlessExpired("POST", answer, ", world", "Content-Type", "text/plain", "Stream-Closed", "true")
	a.call("DELETE", userPath(user, "/connections"), "")
}

// useInbox pushes a message to the key with the given path, and lets the user deal with it.
func (a *ageingApp) useInbox(user, token, path string) {
	id, inbox := a.PushID(path, `"hello"`, "?wake_after=0"), "/v1/keys/"+path+"/inbox?user="+user
	acknowledgeForWebPush(a.Node, path, token, id)
	a.call("GET", inbox, "")
	a.call("POST", inbox, fmt.Sprintf(`{"mark":"read","ids":[%q],"seen":%[1]q}`, id))
	a.call("POST", inbox, fmt.Sprintf(`{"mark":"archived","ids":[%q]}`, id))
	// A mute without an end leaves one item for the key, which only an erasure removes.
	if slices.Contains(activeUsers, user) || strings.HasPrefix(user, "erased") {
		a.call("POST", inbox, `{"mute":true}`)
		a.call("POST", inbox, `{"mute":false}`)
	}
	a.callUnlessExpired("POST", "/v1/push/"+path+"?edit="+id, `"edited"`)
}

// call makes a request of the backend, which must succeed.
func (a *ageingApp) call(method, path, body string, header ...string) {
	if !a.callUnlessExpired(method, path, body, header...) {
		a.T.Errorf("%s %s: not found", method, path)
	}
}

// callUnlessExpired is like call, but on a busy machine, the subject of the request may already
// have expired. It reports whether the subject was found.
func (a *ageingApp) callUnlessExpired(method, path, body string, header ...string) bool {
	got := testkit.DoHTTP(a.T, method, a.AdminURL(path), body, header...)
	if got.Status >= 300 && got.Status != http.StatusNotFound {
		a.T.Errorf("%s %s: %d %s", method, path, got.Status, got.Body)
	}
	return got.Status != http.StatusNotFound
}
