package browser

import (
	"bytes"
	"compress/gzip"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const reactPage = "docs/start/react.md"

// awaitLine waits until the element with the given ID has exactly this text.
func (p *tab) awaitLine(id, text string) {
	p.t.Helper()
	p.await("document.getElementById(" + quoteJS(id) + ").textContent === " + quoteJS(text))
}

func TestSDKHooksHydrateInStrictModeAndShareOneConnection(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) { checkHooks(t, b, startSDKSite(t)) })
}

// checkHooks renders the site's app, which uses every hook, and hydrates it in a new tab.
func checkHooks(t *testing.T, b *browser, s *sdkSite) {
	html := testkit.RunToEnd(t, exec.Command("node", s.project+"/render.js"))
	if !strings.Contains(html, `<p id="first">loading</p>`) {
		t.Fatalf("the server has rendered %s, want a loading inbox", html)
	}
	s.push("inbox:#ada", "a", "b")
	s.write("PUT", "answer:1", "Hello")
	p := s.open(b.newTab(t), "ada", "", `sockets = 0;
		WebSocket = class extends WebSocket { constructor(...args) { super(...args); sockets++ } };
		hydrate(`+quoteJS(html)+`)`)
	p.awaitLine("connection", "live")
	p.awaitLine("answer", "live Hello")
	p.awaitLine("second", "live 2")
	p.awaitLine("first", "live 2")
	p.click("Read first")
	p.awaitLine("second", "live 0")

	p.awaitLine("room", "live | | 0 1 loaded room:1")
	s.push("room:1", "a")
	p.awaitLine("room", "live a | room:1=a | 1 1 a")
	p.evaluate(`setRoom("room:2")`)
	p.awaitLine("room", "live | room:1=a | 0 1 loaded room:2")
	s.push("room:1", "b")
	s.push("room:2", "c")
	p.awaitLine("room", "live c | room:1=a room:2=c | 1 1 c")
	p.evaluate(`setRoom(null)`)
	p.awaitLine("room", "loading | room:1=a room:2=c |")
	p.await(`Object.keys(gopush.centrifuge.subscriptions()).every((key) => key === "answer:1")`)
	p.expectValue("sockets", "1")
	p.expectNoErrors()
}

// installPackage packs the JavaScript package, and installs the file in dir. The other packages are
// copies of those in sdkProject, so npm needs no network.
func installPackage(t *testing.T, dir string) {
	t.Helper()
	cmd := exec.Command("sh", "-ec", `
		file=$(cd ../../sdk/js && npm pack --ignore-scripts --silent --pack-destination "$1")
		cp -R "$2/node_modules" "$1"
		grep -v '"gopush":' "$2/package.json" >"$1/package.json"
		cd "$1"
		rm -r node_modules/gopush node_modules/.package-lock.json
		npm install --offline --ignore-scripts --no-audit --no-fund "./$file"`, "sh", dir, sdkProject)
	runBuildTool(t, cmd)
}

// runBuildTool is like testkit.RunToEnd, but has no timeout, which a busy machine could exceed.
func runBuildTool(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.Env = append(cmd.Environ(), "NODE_EXTRA_CA_CERTS="+extraCertificates)
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
}

// appendSettings adds settings to the end of the file that "gopush init" has written to dir.
func appendSettings(t *testing.T, dir, settings string) {
	t.Helper()
	path := filepath.Join(dir, "gopush.toml")
	initial, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	testkit.WriteFile(t, path, append(initial, settings...))
}

// The project of the manual's page is built outside the checkout, from the file of "npm pack".
func TestDocsReact(t *testing.T) {
	root := t.TempDir()
	var install, build sync.Once
	forEachBrowser(t, func(t *testing.T, b *browser) {
		needSDKProject(t)
		testenv.Program(t, "npm")
		testenv.Program(t, "curl")
		install.Do(func() { installPackage(t, root) })

		public, admin, site := testenv.FreeAddress(t), testenv.FreeAddress(t), testenv.FreeAddress(t)
		host, port, _ := net.SplitHostPort(site)
		adapt := strings.NewReplacer(`127.0.0.1:6969",`, public+`", centrifuge: { timeout: 60000 },`, "127.0.0.1:6970", admin,
			"npx vite", "vite --host "+host+" --port "+port)
		dir := filepath.Join(root, b.name)
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		testkit.WriteFile(t, filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`))
		testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "init", "--dir", dir))
		appendSettings(t, dir, testkit.DocsBlock(t, reactPage, "toml gopush.toml"))
		for _, fence := range []string{
			"js vite.config.js", "json tsconfig.json", "html index.html",
			"tsx main.tsx", "tsx Inbox.tsx", "tsx Room.tsx", "tsx Answer.tsx",
		} {
			testkit.WriteFile(t, filepath.Join(dir, strings.Fields(fence)[1]), []byte(adapt.Replace(testkit.DocsBlock(t, reactPage, fence))))
		}
		shell := func(script string) *exec.Cmd {
			cmd := exec.Command("sh", "-ec", adapt.Replace(script))
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "BINARY="+testkit.BinaryPath(),
				"PATH="+filepath.Join(root, "node_modules/.bin")+":"+os.Getenv("PATH"))
			testkit.SetProcessGroup(cmd)
			return cmd
		}
		build.Do(func() { runBuildTool(t, shell("tsc && vite build")) })

		testkit.StartProcess(t, shell(`exec "$BINARY" serve --config gopush.toml --public `+public+` --admin `+admin+
			` --ops 127.0.0.1:0 --min-free-bytes 0 --store-timeout 1m --first-packet-timeout 1m`)).Await("Try in another terminal:")
		testkit.StartProcess(t, shell(testkit.DocsBlock(t, reactPage, "sh start")))
		// Vite first tests its port with a listener that it closes again, so a connection proves nothing.
		if !pollBrowser(func() bool { return answersHTTP(site) }) {
			t.Fatal("Vite does not answer")
		}
		for _, secret := range []string{"jwt-secret", "api-keys", "backend.env"} {
			if got := testkit.DoHTTP(t, "GET", "http://"+site+"/"+secret, ""); got.Status != http.StatusForbidden {
				t.Errorf("Vite answers a request for %s with the status %d, want 403", secret, got.Status)
			}
		}
		p := b.browse(t, "http://"+site)
		p.awaitText("#root", "Sign in as ada")
		p.click("Sign in as ada")
		p.awaitText("#room", "Online: ADA")
		testkit.RunToEnd(t, shell(testkit.DocsBlock(t, reactPage, "sh push")))
		p.awaitText("#inbox mark", "1")
		p.awaitText("#inbox b", "Your parcel is on its way.")
		p.awaitText("#answer", "It arrives today.")
		p.click("Mark all as read")
		p.await(`!document.querySelector("#inbox mark")`)
		p.click("Say hello")
		p.awaitText("#room", "ADA: Hello!")
		p.click("Stop")
		p.awaitText("#answer", "Answer: stopped")

		p.click("Sign out")
		p.awaitText("#root", "Sign in as ben")
		p.click("Sign in as ben")
		p.awaitText("#room", "ADA: Hello!")
		p.awaitText("#answer", "not_found")
		p.click("Say hello")
		p.awaitText("#room", "BEN: Hello!")
		p.expectNoErrors()
	})
}

// answersHTTP reports whether an HTTP server answers at addr.
func answersHTTP(addr string) bool {
	resp, err := (&http.Client{Timeout: time.Minute}).Head("http://" + addr)
	if err == nil {
		resp.Body.Close()
	}
	return err == nil
}

// The size includes the dependencies, and the code that is loaded only on demand.
// It may grow by 7 % in one release.
func TestSDKBrowserEntryStaysSmall(t *testing.T) {
	t.Parallel()
	needSDKProject(t)
	measure := func(project string) int {
		code := testkit.RunToEnd(t, exec.Command(sdkProject+"/node_modules/.bin/esbuild", "--bundle", "--minify", "--format=esm",
			project+"/node_modules/gopush/dist/browser/index.js"))
		if !strings.Contains(code, "gopush.ack") {
			t.Fatalf("the bundle of %s lacks the package's code", project)
		}
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, _ = w.Write([]byte(code))
		w.Close()
		return compressed.Len()
	}
	current, released := measure(sdkProject), measure(releasedSDKProject(t))
	t.Logf("minified and compressed, the browser entry has %d bytes, and that of the release has %d", current, released)
	if current > released*107/100 {
		t.Error("the browser entry has grown by more than 7 percent")
	}
}
