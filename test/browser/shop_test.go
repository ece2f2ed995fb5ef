package browser

import (
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	tutorialPage = "docs/start/tutorial.md"
	recipesPage  = "docs/recipes/README.md"
)

// shellFunctions precedes the commands of a page. Its npm needs no network: it links the packages
// that the command names, so a package that the page forgets to install is missing.
const shellFunctions = `
gopush() { "$SHOP_BINARY" "$@"; }
npm() {
	[ "$1" = install ] || return 0
	shift
	for name; do
		name=${name%@[0-9]*}
		ls -d "$SHOP_MODULES/$name" >/dev/null
		mkdir -p "$(dirname "node_modules/$name")"
		ln -s "$SHOP_MODULES/$name" "node_modules/$name"
	done
}
npx() { program=$1; shift; "$SHOP_MODULES/.bin/$program" "$@"; }
`

// shop is the app of the tutorial, built from the code blocks of the manual on free ports.
type shop struct {
	t     *testing.T
	dir   string
	env   []string
	adapt *strings.Replacer // adapts a code block to the test's ports

	url     string              // the URL of the backend
	node    *testkit.Node       // has only the addresses of the node
	network *testkit.FaultProxy // is between the pages and the node
}

// newShop creates the files of the tutorial's app. It starts neither the node nor the backend.
func newShop(t *testing.T) *shop {
	t.Helper()
	testenv.Program(t, "node")
	testenv.Program(t, "openssl")
	testenv.Program(t, "curl")
	modules, err := filepath.Abs("../clients/tutorial/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	testenv.File(t, "the libraries of the tutorial", modules)

	public, admin, backend := testenv.FreeAddress(t), testenv.FreeAddress(t), testenv.FreeAddress(t)
	_, port, _ := net.SplitHostPort(backend)
	s := &shop{
		t: t, dir: t.TempDir(), url: "http://" + backend,
		node:    &testkit.Node{T: t, Public: []string{public}, Admin: []string{admin}},
		network: testkit.NewFaultProxy(t, public),
	}
	// A busy machine can exceed the default timeouts of the node and of the SDK.
	s.env = append(os.Environ(), "SHOP_BINARY="+testkit.BinaryPath(), "SHOP_MODULES="+modules,
		"GOPUSH_PUBLIC="+public, "GOPUSH_ADMIN="+admin, "GOPUSH_OPS=127.0.0.1:0", "GOPUSH_MIN_FREE_BYTES=0",
		"GOPUSH_STORE_TIMEOUT="+testkit.WaitTimeout.String(), "GOPUSH_FIRST_PACKET_TIMEOUT="+browserTimeout.String())
	s.adapt = strings.NewReplacer("127.0.0.1:6969", s.network.Addr(), "127.0.0.1:6970", admin, "3000", port,
		`/websocket", {`, `/websocket", { timeout: 60000, minReconnectDelay: 100, maxReconnectDelay: 500,`,
		"connect({ url:", "connect({ centrifuge: { timeout: 60000, minReconnectDelay: 100, maxReconnectDelay: 500 }, url:")

	s.run(tutorialPage, "sh setup")
	s.dir = filepath.Join(s.dir, "shop")
	s.save(tutorialPage, "toml gopush.toml", "js token.mjs", "js server.mjs", "js public/client.js", "html public/index.html", "css public/style.css")
	return s
}

// newRecipeShop is like newShop, and also adds the JavaScript package, as all recipes ask.
func newRecipeShop(t *testing.T) *shop {
	t.Helper()
	s := newShop(t)
	s.env = append(s.env, "PACKAGE=gopush")
	s.save(recipesPage, "js gopush.mjs")
	s.run(recipesPage, "sh package")
	return s
}

// block returns a code block of a page, adapted to the test's ports.
func (s *shop) block(page, fence string) string {
	s.t.Helper()
	return s.adapt.Replace(testkit.DocsBlock(s.t, page, fence))
}

// save appends each code block to the file that the second word of its fence names.
func (s *shop) save(page string, fences ...string) {
	s.t.Helper()
	for _, fence := range fences {
		path := filepath.Join(s.dir, strings.Fields(fence)[1])
		text, err := os.ReadFile(path)
		if err != nil && !os.IsNotExist(err) {
			s.t.Fatal(err)
		}
		testkit.WriteFile(s.t, path, append(text, s.block(page, fence)...))
	}
}

// command returns a command that runs a shell script in the app's folder.
func (s *shop) command(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", shellFunctions+script)
	cmd.Dir, cmd.Env = s.dir, s.env
	testkit.SetProcessGroup(cmd)
	return cmd
}

// run runs the commands of a code block to their end.
func (s *shop) run(page, fence string) {
	s.t.Helper()
	testkit.RunToEnd(s.t, s.command(s.block(page, fence)))
}

// startNode starts the node with the command of a page, and waits until the node is ready.
func (s *shop) startNode(page string) *testkit.Process {
	s.t.Helper()
	// With exec, Kill waits for the node itself, so that the next node finds the store unlocked.
	script := strings.Replace(s.block(page, "sh serve"), "gopush ", `exec "$SHOP_BINARY" `, 1)
	node := testkit.StartProcess(s.t, s.command(script))
	node.Await("Try in another terminal:")
	return node
}

// startBackend starts the backend with the commands of a page, and waits until it listens.
func (s *shop) startBackend(page string) {
	s.t.Helper()
	testkit.StartProcess(s.t, s.command(s.block(page, "sh backend"))).Expect("Open " + s.url)
}

// signIn opens the app in a new tab, signs in as user, and waits until the page is connected.
func (s *shop) signIn(b *browser, user string) *tab {
	s.t.Helper()
	p := b.newTab(s.t)
	// The page redirects to the form, which can interrupt a navigation command.
	p.evaluate("void setTimeout(() => location.assign(" + quoteJS(s.url) + "))")
	p.fill("[name=user]", user)
	p.click("Sign in")
	p.awaitList("#state", "connected")
	return p
}

// whileOffline disconnects all pages from the node, calls f, and lets the pages reconnect.
func (s *shop) whileOffline(p *tab, f func()) {
	s.t.Helper()
	s.network.Cut()
	p.awaitText("#state", "connecting") // The pages of the recipes say "reconnecting".
	f()
	s.network.Release()
}

// pushText pushes a message in the format that the app's pages show.
func (s *shop) pushText(key, text string) {
	s.t.Helper()
	s.node.Push(url.PathEscape(key), `{"text":`+quoteJS(text)+`}`, "")
}
