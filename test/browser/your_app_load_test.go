package browser

import (
	"context"
	"encoding/json"
	"math"
	"os/exec"
	"testing"

	"gopush/internal/testkit/testenv"
)

// This test measures what refreshes cost the guide's app, and logs the figures. It checks only what
// does not depend on the machine's speed.
func TestAloneYourAppWithManyPages(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	node := testenv.Program(t, "node")
	// For a crowd, the spread in seconds is the next power of two, divided by the default rate.
	for pages, spread := range map[string]float64{"10": 0.1, "50": 2.6, "100": 5.1, "500": 20.5} {
		t.Run(pages, func(t *testing.T) {
			t.Parallel()
			a := startYourApp(t, "", nil)
			ctx, cancel := context.WithTimeout(t.Context(), 3*browserTimeout)
			defer cancel()
			// The schedule may set a timer for the past, which browsers accept without a warning.
			output, err := exec.CommandContext(ctx, node, "--disable-warning=TimeoutNegativeWarning",
				"testdata/your-app/many-pages.mjs", a.url, a.publicURL, pages).CombinedOutput()
			var got struct{ Renderings, Seconds, Spread, LongestWait float64 }
			if err != nil || json.Unmarshal(output, &got) != nil {
				t.Fatalf("not all pages show the last write (%v):\n%s", err, output)
			}
			t.Logf("%.0f renderings per second; the longest wait is %.1f seconds", got.Renderings/got.Seconds, got.LongestWait)

			// The last period of turns may have only begun.
			if most := 25 * (got.Seconds + got.Spread); got.Renderings > most {
				t.Errorf("the app renders %.0f pages in %.0f seconds, want at most %.0f", got.Renderings, got.Seconds, most)
			}
			if math.Abs(got.Spread-spread) > 0.25 {
				t.Errorf("the node spreads the turns over %.1f seconds, want %.1f", got.Spread, spread)
			}
		})
	}
}
