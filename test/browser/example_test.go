package browser

import (
	"bytes"
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var screenshots = flag.Bool("screenshots", false, "write the screenshots of the examples, the tutorial and the recipes")

// startExample starts the backend and the node of an example, and returns the URL of its page.
func startExample(t *testing.T, name string, variables ...string) string {
	t.Helper()
	node := testenv.Program(t, "node")
	testenv.File(t, "the libraries of the examples", "../../examples/node_modules")
	addr := testenv.FreeAddress(t)
	_, port, _ := net.SplitHostPort(addr)
	cmd := exec.Command(node, filepath.Join("../../examples", name, "server.js"))
	cmd.Env = append(append(os.Environ(), "PORT="+port, "TMPDIR="+t.TempDir(), "EXAMPLE_GOPUSH="+testkit.BinaryPath()), variables...)
	testkit.SetProcessGroup(cmd)
	testkit.StartProcess(t, cmd).AwaitSubstring(" is at http://" + addr)
	return "http://" + addr
}

// exampleNetwork is the network between a page and an example's backend and node.
type exampleNetwork struct {
	url           string // of the page
	backend, node *testkit.FaultProxy
}

// newExampleNetwork puts proxies in front of an example. The argument session is a response of the
// backend with the node's URL.
func newExampleNetwork(t *testing.T, backendURL, session string) *exampleNetwork {
	t.Helper()
	_, rest, _ := strings.Cut(session, `"url":"http://`)
	nodeAddr, _, ok := strings.Cut(rest, `"`)
	if !ok {
		t.Fatalf("the response %s lacks the node's URL", session)
	}
	node := testkit.NewFaultProxy(t, nodeAddr)

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(backendURL, "http://")})
	proxy.ModifyResponse = func(response *http.Response) error {
		isLive := response.StatusCode == http.StatusSwitchingProtocols || strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream")
		if isLive {
			return nil
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		response.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(nodeAddr), []byte(node.Addr()))))
		response.Header.Del("Content-Length")
		return err
	}
	backend := testkit.NewFaultProxy(t, strings.TrimPrefix(serveHandler(t, proxy), "http://"))
	return &exampleNetwork{"http://" + backend.Addr(), backend, node}
}

// slowDown delays both links, and returns the URL of the page.
func (n *exampleNetwork) slowDown() string {
	n.backend.SetDelay(100 * time.Millisecond)
	n.node.SetDelay(100 * time.Millisecond)
	return n.url
}

// behindSlowLink returns the URL of the chat's or the inbox's page on a slow link.
func behindSlowLink(t *testing.T, backendURL string) string {
	t.Helper()
	return newExampleNetwork(t, backendURL, testkit.DoHTTP(t, "GET", backendURL+"/api/session", "").Body).slowDown()
}

// inFirstBrowser runs a slow test in Chromium only.
func inFirstBrowser(t *testing.T, test func(t *testing.T, b *browser)) {
	testenv.Slow(t)
	t.Parallel()
	b := browsers[0]
	launch := b.command(t)
	b.once.Do(func() { b.startErr = b.start(launch) })
	if b.startErr != nil {
		t.Fatalf("start %s: %v\n%s", b.name, b.startErr, &b.output)
	}
	test(t, b)
}

// doubleClick clicks twice on the element with the given name. WebDriver counts clicks by the time
// between them, so on a busy machine it can send two single ones. Only Chromium can be told the
// count.
func (p *tab) doubleClick(name string) {
	p.t.Helper()
	place := p.moveTo(name)
	if p.b.name == "chromium" {
		p.spotAt(place).doubleClick()
		return
	}
	down, up := jsonObject{"type": "pointerDown", "button": 0}, jsonObject{"type": "pointerUp", "button": 0}
	p.perform("pointer", down, up, down, up)
}

// expectSecondClickIgnored sends a button only the second click of a double click. A real first
// click would change the page at an unknown time.
func (p *tab) expectSecondClickIgnored(selector string) {
	p.t.Helper()
	p.expectValue(fmt.Sprintf(`document.querySelector(%s).dispatchEvent(new MouseEvent("click", { detail: 2, bubbles: true, cancelable: true }))`, quoteJS(selector)), "false")
}

// pressOn gives an element the focus, and presses Enter.
func (p *tab) pressOn(selector string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(document.querySelector(%s).focus(), true)`, quoteJS(selector)))
	p.press("Enter")
}

// awaitField waits until a field has exactly the given text.
func (p *tab) awaitField(selector, text string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`document.querySelector(%s).value === %s`, quoteJS(selector), quoteJS(text)))
}

// awaitEndOf waits until an element that scrolls shows the end of its descendant last.
func (p *tab) awaitEndOf(scroller, last string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`((s, l) => s.scrollHeight > s.clientHeight + 100 && l.getBoundingClientRect().bottom <= s.getBoundingClientRect().bottom + 1)
		(document.querySelector(%s), document.querySelector(%s))`, quoteJS(scroller), quoteJS(last)))
}

// selectText selects the first characters of an element's text, and returns them.
func (p *tab) selectText(selector string, length int) string {
	p.t.Helper()
	return p.await(fmt.Sprintf(`((text) => (document.activeElement.blur(), getSelection().setBaseAndExtent(text, 0, text, %d), getSelection()))
		(document.querySelector(%s).firstChild)`, length, quoteJS(selector)))
}

// expectFocusInside checks that the focus is on a visible element that is, or is part of, the
// element that a selector matches.
func (p *tab) expectFocusInside(selector string) {
	p.t.Helper()
	p.await(`document.activeElement.closest(` + quoteJS(selector) + `) && document.activeElement.checkVisibility()`)
}

// expectNoOverflow checks that neither the page nor the given elements scroll sideways.
func (p *tab) expectNoOverflow(selector string) {
	p.t.Helper()
	p.expectValue(`[...document.querySelectorAll(`+quoteJS("html, "+selector)+`)]
		.filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.id || e.localName).join()`, "")
}

// failFirstRequest returns the URL of a proxy for a backend. It responds to the first request for
// path with the status 503, and delays the others until the returned function is called.
func failFirstRequest(t *testing.T, backendURL, path string) (proxyURL string, mend func()) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(backendURL, "http://")})
	mended, mend := context.WithCancel(t.Context())
	var requests atomic.Int32
	return serveHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == path {
			if requests.Add(1) == 1 {
				http.Error(w, "The backend is restarting.", http.StatusServiceUnavailable)
				return
			}
			<-mended.Done()
		}
		proxy.ServeHTTP(w, r)
	})), mend
}

func TestExamplesRetryTheirFirstRequest(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ page, path, selector, text string }{
		"chat":   {"/", "/api/session", "#welcome:not([hidden])", "Your name"},
		"answer": {"/", "/api/chat", ".ready #model", "fixed text"},
		"inbox":  {"/device.html", "/api/session", ".gopush-list", "teapot"},
	} {
		t.Run(name, func(t *testing.T) {
			inFirstBrowser(t, func(t *testing.T, b *browser) {
				url, mend := failFirstRequest(t, startExample(t, name, "MODEL_URL="), c.path)
				p := b.browse(t, url+c.page)
				p.awaitText("#notice", "Trying again")
				mend()
				p.awaitText(c.selector, c.text)
				p.awaitList("#notice", "")
			})
		})
	}
}

// saveScreenshot replaces an image file of the repository, if the flag -screenshots is set.
func (p *tab) saveScreenshot(path string) {
	p.t.Helper()
	if !*screenshots || p.b.name != "chromium" {
		return
	}
	var shot struct{ Data string }
	p.call("browsingContext.captureScreenshot", nil, &shot)
	image, err := base64.StdEncoding.DecodeString(shot.Data)
	p.must(err)
	p.must(os.WriteFile(filepath.Join("../..", path), image, 0o644))
}
