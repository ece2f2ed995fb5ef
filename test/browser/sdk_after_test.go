package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"gopush/internal/testkit"
)

// position returns the ID with which a backend renders a page for key.
func (s *sdkSite) position(key string) string {
	s.t.Helper()
	response := testkit.DoHTTP(s.t, http.MethodGet, s.node.AdminURL("/v1/keys/"+url.PathEscape(key)), "")
	return testkit.ParseJSON[struct{ Position string }](s.t, response).Position
}

func TestSDKHookBeginsAfterAnID(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		s.push("room:1", "rendered")
		const render = `renderAfter({"room:1": %q, "inbox:#ada": %q})`
		room, personal := s.position("room:1"), s.position("inbox:#ada")
		newer := s.push("room:1", "a")
		s.push("room:1", "b")
		s.push("inbox:#ada", "a")
		p := s.open(b.newTab(t), "ada", "", fmt.Sprintf(render, room, personal))
		p.awaitLine("room:1", "live a b")
		p.awaitLine("inbox:#ada", "live a")

		// The backend has rendered the room again, with data that lacks the message b.
		p.evaluate(fmt.Sprintf(render, newer, personal))
		p.awaitLine("room:1", "live a b b")
		s.push("inbox:#ada", "b")
		p.awaitLine("inbox:#ada", "live a b")
		p.expectNoErrors()
	})
}

func TestSDKHookContinuesWhenAVisitorSignsIn(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t, "--rules", "public:=subscribe:everybody")
		p := s.open(b.newTab(t), "", "token: async () => window.token", `renderAfter({"public:1": null}, "")`)
		p.awaitLine("public:1", "live")
		s.push("public:1", "a")
		p.awaitLine("public:1", "live a")

		p.evaluate(`window.token = new Promise((resolve) => (window.finish = resolve)); renderAfter({"public:1": null}, "ada")`)
		p.awaitLine("public:1", "loading a")
		s.push("public:1", "b")
		p.evaluate(`finish(fetchToken("user=ada"))`)
		p.awaitLine("public:1", "live a b")
		p.expectNoErrors()
	})
}

// The browser either keeps the page with its client, or loads the page again from its HTTP cache.
func TestSDKMissesNothingDuringLoadAndAfterBackButton(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		s.push("room:1", "rendered")
		script := fmt.Sprintf(`<script type="module">import "/gopush.js";
			const onMessage = ({data}) => document.querySelector("output").append(data + ";");
			`+element+`.client.subscribe("room:1", {after: %q, onMessage, onGap: () => onMessage({data: "gap"})});
			</script><output></output>`, s.position("room:1"))
		site := s.servePagesWithPolicy("", "", map[string]string{"/": plainElement + script})
		s.push("room:1", "while loading")
		p := b.browseAsAda(t, site)
		p.await(`document.querySelector("output").textContent === "while loading;"`)

		p.navigate(site + "/away")
		s.push("room:1", "while away")
		_, _ = p.tryEvaluate("history.back()") // The page may be gone before the script has returned.
		p.await(`document.querySelector("output").textContent === "while loading;while away;"`)
	})
}
