package browser

import (
	"context"
	"encoding/json"
	"math"
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"gopush/internal/testkit/testenv"
)

// This test measures what refreshes cost the guide's app, and logs the figures. It checks only what
// does not depend on the machine's speed.
func TestYourAppWithManyPages(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	node := testenv.Program(t, "node")
	for _, pages := range []string{"10", "50", "100", "500"} {
		t.Run(pages, func(t *testing.T) {
			t.Parallel()
			a := startYourApp(t, "", nil)
			ctx, cancel := context.WithTimeout(t.Context(), 3*browserTimeout)
			defer cancel()
			output, err := exec.CommandContext(ctx, node, "testdata/your-app/many-pages.mjs", a.url, a.publicURL, pages).CombinedOutput()
			var got struct{ Renderings, Seconds, Spread, LongestWait float64 }
			if err != nil || json.Unmarshal(output, &got) != nil {
				t.Fatalf("not all pages show the last write (%v):\n%s", err, output)
			}
			t.Logf("| %s | %.0f | %.1f seconds |", pages, got.Renderings/got.Seconds, got.LongestWait)

			// The last period of turns may have only begun.
			if most := 25 * (got.Seconds + got.Spread); got.Renderings > most {
				t.Errorf("the app renders %.0f pages in %.0f seconds, want at most %.0f", got.Renderings, got.Seconds, most)
			}
			a.copyFile("../../"+yourAppPage, "guide.md")
			row := regexp.MustCompile(`\| ` + pages + ` \| \d+ \| ([\d.]+) seconds \|`).FindStringSubmatch(a.read("guide.md"))
			if row == nil {
				t.Fatalf("%s has no row for %s pages", yourAppPage, pages)
			}
			if wait, _ := strconv.ParseFloat(row[1], 64); math.Abs(wait-got.Spread) > 0.25 {
				t.Errorf("the node spreads the turns over %.1f seconds, but the guide says %s", got.Spread, row[1])
			}
		})
	}
}
