package browser

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A page keeps the script with which it was loaded, while its node is upgraded or rolled back.
func TestLivePageOutlastsAnUpgradeAndARollback(t *testing.T) {
	forEachCase(t, map[string]bool{"released script": true, "current script": false}, func(t *testing.T, b *browser, isReleased bool) {
		own, other := testkit.BinaryPath(), server.Released(t)
		if isReleased {
			own, other = other, own
		}
		s := startLiveSiteWith(t, own, liveBackend{body: region("previews", `<p id="a">0.</p><input>`)})
		p := s.open(b)
		p.fill("input", "draft")

		step := 0
		change := func() {
			s.change(fmt.Sprint(step, "."), fmt.Sprint(step+1, "."))
			step++
		}
		for _, program := range []string{other, own} {
			// The page learns of the first change when it resumes, or soon afterwards.
			s.install(program)
			for range 2 {
				change()
				p.awaitLiveText("p", fmt.Sprint(step, "."))
			}

			p.evaluate(`probe.fire("renewal"); probe.skip(60_000)`)
			s.awaitStreams(p, 1)

			// The backend does not answer, so only the preview can change the page.
			wait, _, release := s.pause()
			s.set(func(b *liveBackend) { b.onRefresh = wait })
			s.preview(`<p id="a">preview</p>`)
			p.awaitText("p", "preview")
			release()
			change()
			p.awaitLiveText("p", fmt.Sprint(step, "."))
		}
		p.expectValue(`$("input").value + !$("[stale]")`, "drafttrue")
		p.expectNoErrors()
	})
}
