package browser

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

const (
	elementFile = sdkProject + "/node_modules/gopush/dist/gopush.js"

	element = `document.querySelector("gopush-inbox")`
	shadow  = element + ".shadowRoot"

	strictPolicy = "default-src 'none'; script-src 'self'; img-src 'self'; style-src 'nonce-turbo'; " +
		"connect-src 'self' ws: http://127.0.0.1:*; require-trusted-types-for 'script'"

	// recordPage collects the violations of the policy, and the sockets of the page.
	recordPage = `violations = []; sockets = [];
		addEventListener("securitypolicyviolation", (event) => violations.push(event.violatedDirective + " " + event.sample));
		WebSocket = class extends WebSocket { constructor(...args) { super(...args); sockets.push(this) } };`

	elementPage = `<!doctype html><html lang="en"><title>Shop</title><meta name="csp-nonce" content="turbo">
		<script src="/record.js"></script>%s<body><header data-node="NODE">%s</header><main><h1>%s</h1></main>`

	plainElement = `<gopush-inbox url="NODE" user="USER" token-url="/token"></gopush-inbox>`
)

// serveElementPages serves a site with a strict content security policy, and returns its URL. The
// cookie "user" names the user. headers maps a path to the content of its page's header, and
// scripts has the tags of all pages. Ada gets one message, and Ben two.
func (s *sdkSite) serveElementPages(scripts string, headers map[string]string) string {
	return s.servePagesWithPolicy(strictPolicy, scripts, headers)
}

// servePagesWithPolicy is like serveElementPages, with another content security policy or none.
func (s *sdkSite) servePagesWithPolicy(policy, scripts string, headers map[string]string) string {
	s.push("inbox:#ada", "for ada")
	s.push("inbox:#ben", "for ben", "for ben too")
	return serveHandler(s.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var user string
		if cookie, err := r.Cookie("user"); err == nil {
			user = cookie.Value
		}
		switch path := r.URL.Path; {
		case path == "/token" && user == "":
			http.Redirect(w, r, "/login", http.StatusFound)
		case path == "/token":
			r.Form = url.Values{"user": {user}}
			s.serveToken(w, r)
		case strings.HasSuffix(path, ".css"):
			http.ServeFile(w, r, sdkProject+path)
		case strings.HasSuffix(path, ".js"):
			s.serveElementScript(w, r)
		default:
			w.Header().Set("Content-Security-Policy", policy)
			page := fmt.Sprintf(elementPage, scripts, headers[path], path)
			_, _ = strings.NewReplacer("NODE", "http://"+s.network.Addr(), "USER", user).WriteString(w, page)
		}
	}))
}

func (s *sdkSite) serveElementScript(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/javascript")
	switch r.URL.Path {
	case "/record.js":
		_, _ = io.WriteString(w, recordPage)
	case "/gopush.js":
		http.ServeFile(w, r, elementFile)
	default:
		script, err := exec.Command(sdkProject+"/node_modules/.bin/esbuild", "--bundle", "--minify", "--format=esm", sdkProject+r.URL.Path).Output()
		if err != nil {
			s.t.Errorf("bundle %s: %v", r.URL.Path, err)
		}
		_, _ = w.Write(script)
	}
}

func moduleTag(path string) string { return `<script type="module" src="` + path + `"></script>` }

// browseAsAda opens the first page of a site of serveElementPages.
func (b *browser) browseAsAda(t *testing.T, site string) *tab {
	t.Helper()
	p := b.browse(t, site+"/record.js")
	p.setUserCookie("ada")
	p.navigate(site)
	return p
}

func (p *tab) setUserCookie(user string) {
	p.t.Helper()
	p.evaluate(`document.cookie = "user=` + user + `"`)
}

// awaitInElement is like awaitList, within <gopush-inbox>.
func (p *tab) awaitInElement(selector string, texts ...string) {
	p.t.Helper()
	expression := fmt.Sprintf(`[...%s.querySelectorAll(%s)].map((e) => e.textContent).join("|")`, shadow, quoteJS(selector))
	want := strings.Join(texts, "|")
	var got string
	var err error
	if !pollBrowser(func() bool {
		got, err = p.tryEvaluate(expression)
		return err == nil && got == want
	}) {
		p.expectNoErrors()
		p.t.Fatalf("%s in the element shows %q (error: %v), want %q", selector, got, err, want)
	}
}

func (p *tab) clickInElement(selector string) {
	p.t.Helper()
	p.await(fmt.Sprintf("%s.querySelector(%s).click(), true", shadow, quoteJS(selector)))
}

// checkElementWithKeyboard opens Ada's bell, reads her message, runs axe-core and closes the bell.
func (p *tab) checkElementWithKeyboard() {
	p.t.Helper()
	p.awaitInElement(".gopush-badge", "1")
	p.expectValue(shadow+`.querySelector(".gopush-bell").offsetWidth`, "40")
	p.focusPage()
	p.press("Tab")
	p.press("Enter")
	p.await(shadow + `.activeElement.matches("[role=dialog]")`)
	for _, key := range []string{"Tab", "Tab", "Tab", "Tab", arrowDown, "Enter"} {
		p.press(key)
	}
	p.awaitInElement("li:not([data-unread]) .gopush-title", "for ada")
	p.expectAccessible()
	p.press("Escape")
	p.await(shadow + `.activeElement.matches(".gopush-bell[aria-expanded=false]")`)
	p.expectValue("violations.join()", "")
}

func (p *tab) awaitSignedOutElement() {
	p.t.Helper()
	p.awaitInElement("li, .gopush-badge, .gopush-count, .gopush-empty", "Sign in to see your notifications.")
}

func TestElementInPlainPage(t *testing.T) {
	runInBrowsers(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		site := s.serveElementPages("", map[string]string{"/": plainElement})
		p := b.browseAsAda(t, site)
		p.evaluate(`inbox = ` + element + `; inbox.texts = {title: "Post"};
			addEventListener("gopush-count", ({detail}) => (window.counts = detail));
			addEventListener("gopush-click", (event) => { event.preventDefault(); window.clicked = event.detail });
			import("/gopush.js").then(() => import("/gopush.js?again")).then(() => 0)`)
		p.checkElementWithKeyboard()

		// React and Preact mean different things by the empty string.
		p.expectValue(`["", false, true, ""].map((value) => (inbox.inline = value, inbox.inline)).join()`, "true,false,true,false")

		s.node.PushID("news:1", `{"title":"Sale","actions":[{"label":"Buy","url":"#buy"}]}`, "")
		p.evaluate(`for (const entry of Object.entries({inline: "", badge: "unread", theme: "dark", locale: "de",
			keys: '["inbox:#", {"key": "news:1", "label": "News"}]'})) inbox.setAttribute(...entry)`)
		p.awaitInElement("h2, .gopush-title", "Post", "Sale", "for ada")
		p.await(`counts.count === 1 && /jetzt|vor /.test(` + shadow + `.querySelector("time").textContent)`)
		p.expectValue(`getComputedStyle(`+shadow+`.querySelector(".gopush-panel")).backgroundColor`, "rgb(28, 28, 28)")
		p.clickInElement(".gopush-buttons a")
		p.expectValue(`[clicked.action.label, new URL(clicked.url).hash, location.hash].join()`, "Buy,#buy,")
		p.clickInElement("[aria-label=Settings]")
		p.clickInElement("[role=switch]")
		p.awaitInElement("[aria-checked=false]", "News")
		s.push("news:1", "Switched off")
		p.await("counts.count === 0 && counts.unread === 1 && counts.unseen === 1")
		p.clickInElement("[aria-label=Back]")
		p.evaluate(`inbox.renderItem = ({key}) => Object.assign(document.createElement("em"), {textContent: key})`)
		p.awaitInElement("em", "news:1", "news:1", "inbox:#ada")

		p.setUserCookie("ben")
		p.evaluate(`inbox.renderItem = undefined; inbox.keys = "inbox:# news:2"; inbox.setAttribute("user", "ben")`)
		p.expectValue(shadow+`.textContent.includes("ada")`, "false")
		p.awaitInElement(".gopush-title", "for ben too", "for ben")

		// An element that returns after a sign-out must not find the previous user's client.
		p.evaluate("inbox.remove()")
		p.await("sockets.every(({readyState}) => readyState === WebSocket.CLOSED)")
		s.tokenStatus.Store(http.StatusForbidden)
		p.expectValue("document.body.append(inbox); inbox.shadowRoot.textContent", "")
		p.awaitSignedOutElement()
		p.expectValue("violations.join()", "")
		p.expectNoErrors()
	})
}

func TestElementForgetsUserAfterPageLoad(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		const inline = `<gopush-inbox inline url="NODE" token-url="/token"></gopush-inbox>`
		site := s.serveElementPages(moduleTag("/gopush.js"), map[string]string{"/": inline + inline})
		p := b.browseAsAda(t, site)
		p.awaitInElement(".gopush-title", "for ada")

		// Whether a browser keeps a page for its Back button varies, so these events are imitated.
		p.evaluate(`dispatchEvent(new PageTransitionEvent("pagehide", {persisted: true}))`)
		p.expectValue(shadow+`.textContent.includes("ada")`, "false")
		p.setUserCookie("ben")
		p.evaluate(`dispatchEvent(new PageTransitionEvent("pageshow", {persisted: true}))`)
		p.awaitInElement(".gopush-title", "for ben too", "for ben")
		p.await("sockets.filter(({readyState}) => readyState !== WebSocket.CLOSED).length === 1")

		p.setUserCookie("ada")
		p.evaluate(`document.dispatchEvent(new Event("visibilitychange"))`)
		p.awaitInElement(".gopush-title", "for ada")

		p.navigate(site + "/logout")
		p.setUserCookie("")
		p.evaluate("setTimeout(() => history.back())")
		p.awaitSignedOutElement()
		p.expectNoErrors()

		p.evaluate(`console.error = (text) => (window.logged = text); ` + element + `.keys = "[1]"`)
		p.await(`logged.includes("the attribute keys is invalid")`)
	})
}

func TestElementInVue(t *testing.T) {
	runInBrowsers(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		p := b.browseAsAda(t, s.serveElementPages(moduleTag("/element-vue.js"), nil))
		p.checkElementWithKeyboard()
		s.push("news:1", "Sale")
		p.evaluate("props.inline = true")
		p.awaitInElement(".gopush-title", "Sale", "for ada")

		p.evaluate("props.user = null")
		p.awaitSignedOutElement()
		p.setUserCookie("ben")
		p.evaluate(`props.user = "ben"`)
		p.awaitInElement(".gopush-title", "Sale", "for ben too", "for ben")

		p.evaluate(`own = connect({url: props.url, token: async () => (await fetch("/token")).text()}); props.client = own; 0`)
		p.await(`own.connection.state.status === "live"`)
		p.awaitInElement(".gopush-title", "Sale", "for ben too", "for ben")
		p.evaluate("own.signOut()")
		p.awaitSignedOutElement()
		p.expectNoErrors()
	})
}

func TestElementUnderTurbo(t *testing.T) {
	runInBrowsers(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		const permanent = `<gopush-inbox id="bell" data-turbo-permanent url="NODE" token-url="/token"></gopush-inbox>`
		const morphing = `<meta name="turbo-refresh-method" content="morph">`
		site := s.serveElementPages(morphing+moduleTag("/element-turbo.js")+moduleTag("/gopush.js"), map[string]string{
			"/": permanent, "/next": permanent, "/list": strings.Replace(plainElement, " ", " inline ", 1),
		})
		p := b.browseAsAda(t, site)
		visit := func(path, action string) {
			t.Helper()
			p.evaluate(`new Promise((resolve) => {
				addEventListener("turbo:load", () => resolve(), {once: true});
				Turbo.visit("` + path + `", {action: "` + action + `"});
			})`)
		}
		p.checkElementWithKeyboard()
		p.clickInElement(".gopush-bell")
		p.evaluate("client = " + element + ".client; 0")
		visit("/next", "advance")
		p.awaitInElement("[role=dialog]")
		s.push("inbox:#ada", "again")
		p.awaitInElement(".gopush-badge", "1")
		p.expectValue("client === "+element+".client", "true")

		// A permanent element keeps its attributes, so only the token tells of the new user.
		p.setUserCookie("ben")
		visit("/", "advance")
		p.awaitInElement(".gopush-badge", "2")

		visit("/list", "advance")
		p.awaitInElement(".gopush-title", "for ben too", "for ben")
		p.evaluate("morphed = " + element + "; 0")
		p.setUserCookie("ada")
		visit("/list", "replace")
		p.expectValue(`morphed.isConnected && !morphed.shadowRoot.textContent.includes("ben")`, "true")
		p.awaitInElement(".gopush-title", "again", "for ada")

		// Turbo restores its copy of the page, which still names Ada.
		p.setUserCookie("")
		visit("/logout", "advance")
		p.evaluate("history.back()")
		p.awaitSignedOutElement()
		p.expectValue(element+`.getAttribute("user") + violations`, "ada")
		p.expectNoErrors()
	})
}

func TestElementFileHasLicencesAndLoadsOnServers(t *testing.T) {
	t.Parallel()
	needSDKProject(t)
	code, err := os.ReadFile(elementFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"preact", "centrifuge", "events"} {
		if !bytes.Contains(code, []byte("\n"+name+" ")) {
			t.Errorf("gopush.js lacks the licence of %s", name)
		}
	}
	cmd := exec.Command("node", "-e", `
		assert.equal(require("gopush/element").connect, require("gopush").connect);
		for (const name of ["gopush/element", "./node_modules/gopush/dist/gopush.js"])
			import(name).then(({connect}) => connect({url: "/"}));`)
	cmd.Dir = sdkProject
	testkit.RunToEnd(t, cmd)
}
