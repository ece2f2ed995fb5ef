package browser

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The console presents neither a signal nor the regular end of a page's token as a problem.
func TestConsoleShowsLivePages(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		a := startYourApp(t, "", nil)
		a.write("short_lived.py", strings.Replace(a.read("live.py"), "now + 600", "now + 5", 1))
		a.eval(`app.jinja_env.globals.update(live_token=__import__("short_lived").live_token)`)
		a.expectComments(b.browse(t, a.url+"/login/ada"))
		a.checkWhy()
		testkit.Eventually(t, "a token expires", func() bool {
			return strings.Contains(testkit.DoHTTP(t, "GET", a.node.AdminURL("/v1/keys/team:7/connections"), "").Body, "token_refused")
		})

		console := b.openConsoleTab(t, a.node.AdminURL("/#/key/team:7"))
		console.awaitList(".out:not(.warn)", "signal")
		for _, text := range []string{"Sent to the live pages of", "Live page", "Needed a new token"} {
			console.awaitText("main", text)
		}
	})
}
