package browser

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
)

// pusher-js and Laravel Echo also work in a browser, with three nodes of which one is killed.
func TestPusherLibrariesInBrowser(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		backend := testkit.StartPusherBackend(t)
		settings := backend.StartCluster(t, testkit.ClusterConfig{})
		page := b.browse(t, backend.URL+"/page.html")
		page.await("window.runScenario")
		for _, names := range [][]string{testkit.PusherScenarios(), {"crash"}} {
			for _, name := range names {
				page.evaluate(fmt.Sprintf(`runScenario(%q, %s).then(() => "ok", String).then((result) => window.%[1]sResult = result); ""`, name, settings))
			}
			for _, name := range names {
				if result := page.await("window." + name + "Result"); result != "ok" {
					t.Errorf("scenario %s: %s", name, result)
				}
			}
		}
	})
}
