package browser

import (
	"testing"

	"gopush/internal/testkit"
)

// With HTTP/1.1, the seventh EventSource would wait forever.
func TestPageHasHundredEventSourcesOverHTTP2(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		n := testkit.StartNode(t, testkit.HTTP2Flags(t)...)
		p := b.browse(t, serveEmptyPage(t).URL)
		p.evaluate(`
			var host = ` + quoteJS(n.Public[1]) + `, opened = 0, seen = 0, texts = [];
			var sources = Array.from({length: 100}, (_, i) => new EventSource("https://" + host + "/v1/sub?key=k&key=own" + i));
			for (const source of sources) {
				source.onopen = () => opened++;
				source.onmessage = () => seen++;
			}; 0`)
		p.await(`opened === 100`)
		// The WebSocket must work although the browser has an HTTP/2 connection to its host.
		p.evaluate(`new WebSocket("wss://" + host + "/sub?key=k&heartbeat=600").onmessage = ({data}) => texts.push(data); 0`)
		p.await(`texts.length === 1`)
		n.Push("k", `"hello"`, "")
		p.await(`seen === 100 && texts.join().includes("hello")`)

		p.evaluate(`sources.slice(1).forEach(source => source.close()); 0`)
		testkit.Eventually(t, "two subscribers are left", func() bool { return len(n.Connections("?key=k", "").Connections) == 2 })
		n.Push("k", `"again"`, "")
		p.await(`seen === 101 && opened === 100`)
	})
}
