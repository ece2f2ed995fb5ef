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
		a.expectComments(b.browse(t, a.url+"/login/ada"))
		a.checkWhy()

		// This request stands for a page that has not renewed its token in time. It ends with the token.
		token := a.eval(`__import__("short_lived").live_token(42, "app")`)
		testkit.DoHTTP(t, "POST", a.node.PublicURL("/v1/live"), `{"subscriptions":[{"token":"`+token+`","keys":["app"]}]}`)
		testkit.Eventually(t, "a token expires", func() bool {
			return strings.Contains(testkit.DoHTTP(t, "GET", a.node.AdminURL("/v1/keys/app/connections"), "").Body, "token_refused")
		})

		console := b.openConsoleTab(t, a.node.AdminURL("/#/key/app"))
		console.awaitList(".out:not(.warn)", "signal")
		for _, text := range []string{"Sent to the live pages of", "Live page", "Needed a new token"} {
			console.awaitText("main", text)
		}
	})
}
