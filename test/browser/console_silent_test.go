package browser

import (
	"io"
	"net/http"
	"net/http/httputil"
	"sync/atomic"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A silence is a way in which a request gets no answer from the node.
type silence struct {
	name  string
	serve http.HandlerFunc
}

func silences() []silence {
	return []silence{
		{"frozen", func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // Only then does the context end with the connection.
			<-r.Context().Done()
		}},
		{"killed", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
		{"behind a proxy", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGatewayTimeout) }},
	}
}

// controlTimeouts makes the page's requests time out only when a test calls timeOut().
const controlTimeouts = `{
	const waiting = [];
	AbortSignal.timeout = () => waiting[waiting.push(new AbortController()) - 1].signal;
	window.timeOut = () => waiting.splice(0).forEach(c => c.abort(new DOMException("", "TimeoutError")));
}; 0`

// If the node does not answer, no action claims more than is known, and each can be tried again.
func TestConsoleActionsWithoutAnswer(t *testing.T) {
	testenv.Slow(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		n := testkit.StartNode(t, append(testkit.StartPhoneServices(t).Flags(), "--node", "n1", "--jwt.hmac-secret", testkit.JWTSecret)...)
		pushToKeys(n, 200)
		n.PushBatch("k", 60)
		client := subscribeWithoutHeartbeats(n, "k")
		registerPhone(n, "ios")
		draining := testkit.StartNode(t, "--node", "n1", "--drain-delay", "1h")
		mustSend(t, "POST", draining.AdminURL("/v1/drain"), "")

		const unknown, undone = "Not known whether it was done: the node does not respond", "Not done: the node does not respond"
		for _, tt := range []struct {
			name         string
			node         *testkit.Node
			screen, open string // open is the button that opens a dialog, if there is one
			button, want string
		}{
			{"drain", n, "", "Drain n1", "Drain n1", unknown},
			{"cancel a drain", draining, "", "", "Cancel drain of n1", unknown},
			{"disconnect a client", n, "connections?key=k", "Disconnect \u2068k\u2069 at " + client.LocalAddr().String(), "Disconnect", unknown},
			{"disconnect a key", n, "key/k", "Disconnect…", "Disconnect", unknown},
			{"revoke a key's tokens", n, "key/k", "Revoke tokens…", "Revoke", unknown},
			{"delete messages", n, "key/k", "Delete messages…", "Delete 60 messages", unknown},
			{"disconnect a user", n, "user/42", "Disconnect…", "Disconnect", unknown},
			{"revoke a user's tokens", n, "user/42", "Revoke tokens…", "Revoke", unknown},
			{"test phones", n, "user/42", "", "Send a test notification", unknown},
			{"push", n, "try", "", "Push", unknown},
			{"open a dialog", n, "key/k", "", "Delete messages…", undone},
			{"more keys", n, "keys", "", "More keys", undone},
			{"more messages", n, "key/k", "", "More messages", undone},
			{"refresh connections", n, "connections", "", "Refresh", undone},
		} {
			t.Run(tt.name, func(t *testing.T) {
				var current atomic.Pointer[silence]
				var unanswered atomic.Int32
				proxy := prefixProxy(tt.node, func(*httputil.ProxyRequest) {})
				site := serveHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					s := current.Load()
					if s == nil || (r.Method == http.MethodGet) != (tt.want == undone) {
						proxy.ServeHTTP(w, r)
						return
					}
					unanswered.Add(1)
					s.serve(w, r)
				}))
				p := b.openConsoleTab(t, site+"/push-console/#/"+tt.screen)
				// The page must have made the requests that follow the first screen.
				p.await(`performance.getEntriesByType("resource").some(r => r.name.endsWith("/v1/status"))`)
				p.await(`!document.querySelector(".why:empty, .try .state.off")`)
				report := "#toast"
				if tt.open != "" {
					p.click(tt.open)
					p.await(`document.querySelector("dialog").open`)
					report = "dialog [role=alert]"
				}

				p.evaluate(controlTimeouts)
				for _, s := range silences() {
					current.Store(&s)
					before := unanswered.Load()
					p.evaluate(`document.querySelector("#toast").replaceChildren()`)
					p.click(tt.button)
					testkit.Eventually(t, "the request reaches a node that is "+s.name, func() bool { return unanswered.Load() > before })
					if s.name == "frozen" {
						p.evaluate(`timeOut()`)
					}
					p.awaitText(report, tt.want)
					p.expectValue(`document.activeElement === document.body`, "false")
				}
				if b.name == "firefox" { // It logs a rejection even if the page handles the event.
					p.forgetErrors("Error: the node does not respond")
				}
				p.expectClean(site)
			})
		}
	})
}
