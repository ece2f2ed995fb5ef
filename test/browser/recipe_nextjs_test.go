package browser

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const nextPage = "examples/nextjs/README.md"

// nextApp is the running app of the Next.js recipe.
type nextApp struct {
	url, public string
	// words replaces the timer of the recipe's model, which writes one word for each element.
	words chan struct{}
}

// startNextApp builds the recipe outside the checkout, and starts it with its node. Next.js is
// large, so the test installs it instead of tools/deps.sh.
func startNextApp(t *testing.T) *nextApp {
	dir, admin, site := t.TempDir(), testenv.FreeAddress(t), testenv.FreeAddress(t)
	app := &nextApp{url: "http://" + site, public: testenv.FreeAddress(t), words: make(chan struct{}, 100)}
	timer := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-app.words:
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(timer.Close)

	adapt := strings.NewReplacer(`127.0.0.1:6969",`, app.public+`", centrifuge: { timeout: 60000 },`, "127.0.0.1:6970", admin,
		"setTimeout(1000, null,", "fetch("+quoteJS(timer.URL)+",", `"30s"`, `"10m"`)
	if err := os.MkdirAll(filepath.Join(dir, "app/token"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq("app/backend.ts app/token/route.ts app/actions.ts app/live.tsx app/layout.tsx app/page.tsx") {
		code := testkit.DocsBlock(t, nextPage, filepath.Ext(name)[1:]+" "+name)
		testkit.WriteFile(t, filepath.Join(dir, name), []byte(adapt.Replace(code)))
	}
	runBuildTool(t, exec.Command("sh", "-ec", `
		file=$(cd ../../sdk/js && npm pack --ignore-scripts --silent --pack-destination "$1")
		cp ../clients/nextjs/package*.json "$1"
		cd "$1"
		npm install --prefer-offline --ignore-scripts --no-audit --no-fund "./$file"`, "sh", dir))

	shell := func(script string) *exec.Cmd {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "BINARY="+testkit.BinaryPath(), "NEXT_TELEMETRY_DISABLED=1")
		testkit.SetProcessGroup(cmd)
		return cmd
	}
	secrets := strings.Replace(testkit.DocsBlock(t, nextPage, "sh secrets"), "gopush init", `"$BINARY" init`, 1)
	runBuildTool(t, shell(secrets+"node_modules/.bin/next build"))
	appendSettings(t, dir, adapt.Replace(testkit.DocsBlock(t, nextPage, "toml gopush.toml")))
	testkit.StartProcess(t, shell(`exec "$BINARY" serve --config gopush.toml --public `+app.public+` --admin `+admin+
		` --ops 127.0.0.1:0 --min-free-bytes 0 --store-timeout 1m --first-packet-timeout 1m`)).Await("Try in another terminal:")
	host, port, _ := net.SplitHostPort(site)
	testkit.StartProcess(t, shell("exec node_modules/.bin/next start --hostname "+host+" --port "+port))
	if !pollBrowser(func() bool { return testkit.AcceptsConnections(site) }) {
		t.Fatal("Next.js does not listen")
	}
	return app
}

func (app *nextApp) writeWords(count int) {
	for range count {
		app.words <- struct{}{}
	}
}

// expectReadStatus reads a stream with the token of the user who is signed in.
func (app *nextApp) expectReadStatus(p *tab, key string, want int) {
	p.t.Helper()
	token := p.evaluate(`fetch("/token", { method: "POST" }).then((response) => response.text())`)
	got := testkit.DoHTTP(p.t, "GET", "http://"+app.public+"/v1/stream/"+url.PathEscape(key), "", "Authorization", "Bearer "+token)
	if got.Status != want {
		p.t.Errorf("reading %s gives %d %s, want %d", key, got.Status, got.Body, want)
	}
}

func TestRecipeNextJS(t *testing.T) {
	testenv.Repetition(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		needSDKProject(t)
		testenv.Program(t, "npm")
		testenv.Program(t, "openssl")
		app := startNextApp(t)
		p := b.browse(t, app.url)
		signIn := func(user string) {
			p.fill("[name=user]", user)
			p.click("Sign in")
			p.awaitText("h1", user)
		}
		ask := func(question string) {
			p.fill("[name=question]", question)
			p.doubleClick("Ask")
			p.awaitText("#answer", "Answer: live")
			app.writeWords(2)
			p.awaitText("#answer", question+" That")
		}
		signIn("ada")
		p.awaitText("#inbox", "No answers yet.")
		ask("Why?")
		key := "answer:" + p.evaluate(`new URLSearchParams(location.search).get("answer")`) + "#ada"
		app.expectReadStatus(p, key, http.StatusOK)
		p.navigate(p.evaluate("location.href"))
		app.writeWords(1)
		p.awaitText("#answer", "Why? That is")

		// The users change without a page load, and the answer goes on without its reader.
		p.evaluate("isSamePage = true")
		p.click("Sign out")
		signIn("bob")
		app.writeWords(8)
		p.awaitText("#inbox", "No answers yet.")
		app.expectReadStatus(p, key, http.StatusForbidden)
		p.click("Sign out")
		signIn("ada")
		p.awaitText("#inbox mark", "1")
		p.click("Why?")
		p.awaitText("#answer", "Answer: complete")
		p.expectValue(`document.querySelector("#answer p").textContent`, "Why? That is a good question, and the answer is 42. ")
		p.expectValue("isSamePage", "true")

		ask("How?")
		p.click("Stop")
		p.awaitText("#answer", "Answer: stopped")
		p.click("Mark all as read")
		p.await(`!document.querySelector("#inbox mark")`)
		p.expectNoErrors()
	})
}
