package browser

import (
	"testing"

	"gopush/internal/testkit"
)

// newConsoleTab returns an empty tab that records the requests and policy violations that
// expectClean checks.
func (b *browser) newConsoleTab(t *testing.T) *tab {
	t.Helper()
	p := b.newTab(t)
	p.subscribe("network.beforeRequestSent")
	p.must(b.call("script.addPreloadScript", jsonObject{
		"contexts": []string{p.context},
		"functionDeclaration": `() => addEventListener("securitypolicyviolation",
			e => console.error("the policy " + e.violatedDirective + " refuses " + e.blockedURI))`,
	}, nil))
	// A toast disappears after eight seconds, before a test on a busy machine may have read it.
	p.must(b.call("script.addPreloadScript", jsonObject{
		"contexts": []string{p.context},
		"functionDeclaration": `() => {
			const original = setTimeout;
			window.setTimeout = (f, ms, ...rest) => original(f, ms === 8000 ? 60000 : ms, ...rest);
		}`,
	}, nil))
	p.resize(1440, 900)
	return p
}

// openConsoleTab opens the console at url in a new tab.
func (b *browser) openConsoleTab(t *testing.T, url string) *tab {
	t.Helper()
	p := b.newConsoleTab(t)
	p.navigate(url)
	p.awaitScreen()
	return p
}

// openConsole loads the console at url again, even if only the fragment of the URL changes.
func (p *tab) openConsole(url string) {
	p.t.Helper()
	p.navigate("about:blank")
	p.navigate(url)
	p.awaitScreen()
}

// awaitScreen waits until the console has drawn a screen.
func (p *tab) awaitScreen() {
	p.t.Helper()
	p.await(`document.querySelector("main:not([aria-busy])").children.length > 0`)
}

// subscribeWithoutHeartbeats is like Node.Subscribe, but the client needs no heartbeat for an hour.
// A browser on a busy machine may take longer than the usual minute.
func subscribeWithoutHeartbeats(n *testkit.Node, key string, more ...string) *testkit.RawConn {
	n.T.Helper()
	p := testkit.Dial(n.T, n.Public[0])
	p.Send(testkit.EncodeCommand(append([]string{"sub", key, "3600"}, more...)...))
	p.Expect("+h\r\n")
	return p
}
