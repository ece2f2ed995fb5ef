package browser

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"testing"

	"gopush/internal/testkit/testenv"
)

// expectLeftUnread checks that the bell leaves Ada's only notification, which is about "/", unread.
// A second notification shows that the bell has had its turn.
func (s *sdkSite) expectLeftUnread(p *tab) {
	s.t.Helper()
	s.notifyAbout("/elsewhere")
	p.awaitInElement(".gopush-badge", "2")
	s.awaitUnread("/", "/elsewhere")
}

func TestAutoReadSkipsStaleRegion(t *testing.T) {
	testenv.Slow(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		for _, reason := range []string{"editing", "partial"} {
			s := startSDKSite(t)
			// This region stands in for one that withholds each change.
			p := b.browseAsAda(t, s.servePagesWithPolicy("", recordReading+moduleTag("NODE/gopush.js"),
				map[string]string{"/": readingBell + `<gopush-live id="board" stale="` + reason + `"></gopush-live>`}))
			s.ask("POST", "/v1/keys/inbox:%23ada/receipts?user=ada", "")
			p.await(element + `.client.connection.state.status === "live"`)
			s.notifyAbout("/")
			const refresh = `board.dispatchEvent(new CustomEvent("gopush-refresh", {detail: {requestedAt: performance.now() + 60e3}}))`
			p.evaluate(refresh)
			s.expectLeftUnread(p)
			p.evaluate(`board.removeAttribute("stale");` + refresh)
			s.awaitUnread("/elsewhere")
		}
	})
}

func TestAutoReadSkipsOldAndUnattendedPages(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	const (
		header     = readingBell + `<a href="/">Home</a> <a href="/next">Next</a>`
		openDialog = `history.pushState({}, "", "?photo=1"); document.body.click();`
		isLive     = element + `?.client?.connection.state.status === "live"`
		fetches    = `performance.getEntriesByType("resource").filter(({name}) => name === origin + "/")`
	)
	turbo := moduleTag("/element-turbo.js")
	noPrefetch := turbo + `<meta name="turbo-prefetch" content="false">`
	run := func(script string) func(*tab) { return func(p *tab) { p.evaluate(script + "; 0") } }
	leave := func(p *tab) {
		p.click("Next")
		p.await(`location.pathname === "/next" && ` + isLive)
	}
	goHome := func(p *tab) {
		p.click("Home")
		p.await(`location.pathname === "/" && !document.documentElement.ariaBusy`)
	}
	loadUnattended := func(p *tab) {
		p.evaluate(`sessionStorage.skew = skew += 61e3; window.isOld = true; setTimeout(() => (location.href = "/"))`)
		p.await("!window.isOld")
	}

	for name, tt := range map[string]struct {
		head, cacheControl string
		before, after      func(*tab) // The notification arrives between these steps.
	}{
		"dialog":           {after: run(openDialog + `history.replaceState({}, "", "/")`)},
		"dialog and Back":  {after: run(openDialog + `history.back()`)},
		"cache":            {cacheControl: "max-age=600", before: leave, after: goHome},
		"cache with Turbo": {head: noPrefetch, cacheControl: "max-age=600", before: leave, after: goHome},
		"preview": {head: noPrefetch, before: leave, after: func(p *tab) {
			p.evaluate(`addEventListener("turbo:before-fetch-request", (event) => event.preventDefault())`)
			p.click("Home")
			p.await(`document.documentElement.hasAttribute("data-turbo-preview")`)
		}},
		"prefetch": {head: turbo + `<meta name="turbo-prefetch-cache-time" content="600000">`, after: func(p *tab) {
			p.evaluate(`document.links[0].click()`)
			p.await(`location.pathname === "/" && !document.documentElement.ariaBusy`)
			p.expectValue(fetches+`.length`, "1")
		}, before: func(p *tab) {
			leave(p)
			// Turbo would discard its copy if a real pointer left the link.
			p.evaluate(`document.links[0].dispatchEvent(new MouseEvent("mouseenter"))`)
			p.await(fetches + `.some((entry) => performance.now() > entry.startTime + 1000)`)
		}},
		"script opens another page": {before: leave, after: loadUnattended},
		"script without a referrer": {head: `<meta name="referrer" content="no-referrer">`, after: loadUnattended},
	} {
		t.Run(name, func(t *testing.T) {
			forEachBrowser(t, func(t *testing.T, b *browser) {
				s := startSDKSite(t)
				site, err := url.Parse(s.serveReadingPages(tt.head, map[string]string{"/": header, "/next": header}))
				if err != nil {
					t.Fatal(err)
				}
				proxy := httputil.NewSingleHostReverseProxy(site)
				p := b.browseAsAda(t, serveHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/" {
						w.Header().Set("Cache-Control", tt.cacheControl)
					}
					proxy.ServeHTTP(w, r)
				})))
				p.await(isLive)
				if tt.before != nil {
					tt.before(p)
				}
				s.notifyAbout("/")
				p.awaitInElement(".gopush-badge", "1")
				tt.after(p)
				p.await(`location.href === origin + "/" && ` + isLive)
				s.expectLeftUnread(p)
			})
		})
	}
}
