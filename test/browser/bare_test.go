package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	turboMarkup = `<turbo-stream-source src="https://push.example.com/v1/sub/news:all?bare=1&after=POSITION&token=TOKEN"></turbo-stream-source>
<ul id="news"></ul>`

	htmx2Markup = `<ul id="news" hx-ext="sse" sse-swap="message" hx-swap="beforeend"
  sse-connect="https://push.example.com/v1/sub/news:all?bare=1&after=POSITION&token=TOKEN"></ul>`

	htmx4Markup = `<meta name="htmx-config" content='{"mode":"cors"}'>
<ul id="news" hx-swap="beforeend" hx-status:4xx="swap:none" hx-status:5xx="swap:none"
  hx-sse:connect="https://push.example.com/v1/sub/news:all?bare=1&after=POSITION&token=TOKEN"></ul>`
)

// Turbo and htmx read /v1/sub from another origin, without a script of the page.
// They insert a backend's text, and nothing else, and resume after a broken connection.
func TestTurboAndHtmxReadBareEvents(t *testing.T) {
	t.Parallel()
	const turboStream = `<turbo-stream action="append" target="news"><template>%s</template></turbo-stream>`
	for name, library := range map[string]struct {
		files   []string
		markup  string
		wrapper string // turns an item of the list into a message
	}{
		"turbo": {[]string{turboFile}, turboMarkup, turboStream},
		"htmx2": {[]string{htmx2File, "htmx-ext-sse/sse.js"}, htmx2Markup, "%s"},
		"htmx4": {[]string{htmx4File, "htmx4/dist/ext/hx-sse.js"}, htmx4Markup, "%s"},
	} {
		t.Run(name, func(t *testing.T) {
			forEachBrowser(t, func(t *testing.T, b *browser) {
				needSDKProject(t)
				n := testkit.StartNode(t, "--namespace", `{"prefix":"news:","subscribe":"everybody","publish":"everybody"}`)
				network := testkit.NewFaultProxy(t, n.Public[0])
				item := func(html string) string { return fmt.Sprintf(library.wrapper, "<li>"+html+"</li>") }
				push := func(payload string) { testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/news:all"), payload) }

				position := n.PushID("news:all", quoteJS(item("rendered")), "")
				push(item("while loading"))
				page := strings.NewReplacer("https://push.example.com", "http://"+network.Addr(), "POSITION", position, "TOKEN", "").
					Replace(library.markup)
				p := b.browse(t, serveWithLibraries(t, library.files, page))
				p.awaitList("#news li", "while loading")

				attack := item(`<img src=x onerror=window.attacked=true>`)
				push(`{"html":` + quoteJS(attack) + `}`)
				push(attack + "\xff")
				if code := testkit.ConnectRawCentrifuge(t, n, "").Ask("publish", `{"channel":"news:all","data":`+quoteJS(attack)+`}`); code != 0 {
					t.Fatalf("the client's message is refused with the code %d", code)
				}
				push(quoteJS(item("one\r\n\r\nid: 1\revent: gap\n\ndata: two")))
				want := []string{"while loading", "one\n\nid: 1\nevent: gap\n\ndata: two"}
				p.awaitList("#news li", want...)

				network.Cut()
				push(quoteJS(item("missed")))
				network.Release()
				p.awaitList("#news li", append(want, "missed")...)
				p.expectValue(`document.querySelectorAll("img").length + " " + document.body.textContent.includes("{")`, "0 false")
			})
		})
	}
}

// EventSource hides pings from a page, so a quiet stream of bare text repeats its position instead.
func TestQuietBareStreamRepeatsItsPosition(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `{"prefix":"news:","subscribe":"everybody"}`)
	position := n.PushID("news:all", `"rendered"`, "")
	s := testkit.OpenStreamFor(t, 25*time.Second+testkit.WaitTimeout, n.Public[0], "/v1/sub/news:all?bare=1&after="+position)
	s.ReadStart()
	s.ExpectLine("id: " + position)
	s.ExpectLine("event: position")
}

// serveWithLibraries serves a page that loads the given files of node_modules, and returns its URL.
func serveWithLibraries(t *testing.T, files []string, body string) string {
	mux := http.NewServeMux()
	mux.Handle("/node_modules/", http.FileServer(http.Dir(sdkProject)))
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<!doctype html><meta charset="utf-8">`, body)
		for _, file := range files {
			fmt.Fprintf(w, `<script src="/node_modules/%s"></script>`, file)
		}
	})
	return serveHandler(t, mux)
}
