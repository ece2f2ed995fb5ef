package browser

import (
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const tutorialPage = "docs/start/tutorial.md"

// shellFunctions precedes the commands of a page. Its npm needs no network: it links the packages
// that the command names, so a package that the page forgets to install is missing. Its git and
// make provide the binary under test.
const shellFunctions = `
gopush() { "$SHOP_BINARY" "$@"; }
git() { mkdir "$3"; }
make() { mkdir "$2/bin" && ln -s "$SHOP_BINARY" "$2/bin/gopush"; }
npm() {
	[ "$1" = install ] || return 0
	shift
	for name; do
		case $name in ./gopush/bin/gopush-*.tgz) name=gopush ;; esac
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
	modules, err := filepath.Abs("../clients/tutorial/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	testenv.File(t, "the libraries of the tutorial", modules)

	public, admin, backend := testenv.FreeAddress(t), testenv.FreeAddress(t), testenv.FreeAddress(t)
	_, port, _ := net.SplitHostPort(backend)
	s := &shop{
		t: t, dir: t.TempDir(), url: "http://" + backend,
		node:    &testkit.Node{T: t, Public: []string{public}},
		network: testkit.NewFaultProxy(t, public),
	}
	// A busy machine can exceed the timeouts of the node, of the SDK and of the recipes.
	s.env = append(os.Environ(), "SHOP_BINARY="+testkit.BinaryPath(), "SHOP_MODULES="+modules,
		"GOPUSH_PUBLIC="+public, "GOPUSH_ADMIN="+admin, "GOPUSH_OPS=127.0.0.1:0", "GOPUSH_MIN_FREE_BYTES=0",
		"GOPUSH_STORE_TIMEOUT="+testkit.WaitTimeout.String(), "GOPUSH_FIRST_PACKET_TIMEOUT="+browserTimeout.String())
	s.adapt = strings.NewReplacer("127.0.0.1:6969", s.network.Addr(), "127.0.0.1:6970", admin, "3000", port,
		`stream_writer_timeout = "30s"`, `stream_writer_timeout = "10m"`,
		"connect({ url:", "connect({ centrifuge: { timeout: 60000, minReconnectDelay: 100, maxReconnectDelay: 500 }, url:")

	s.run(tutorialPage, "sh setup")
	testkit.WriteFile(t, filepath.Join(s.dir, "backend.env"), []byte(strings.Replace(s.read("backend.env"), "127.0.0.1:6970", admin, 1)))
	s.node.Admin = []string{s.startProxyWithAPIKey(admin)}
	s.save(tutorialPage, "js server.mjs", "js login.mjs", "html public/index.html", "css public/style.css", "js public/client.js")
	return s
}

// read returns the content of a file of the app.
func (s *shop) read(name string) string {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	if err != nil {
		s.t.Fatal(err)
	}
	return string(text)
}

// startProxyWithAPIKey returns an address at which the test reaches the admin listener without an
// API key. The commands of the manual do not use that address.
func (s *shop) startProxyWithAPIKey(admin string) string {
	_, secret, _ := strings.Cut(strings.TrimSpace(s.read("api-keys")), ":")
	proxy := &httputil.ReverseProxy{
		Transport: &http.Transport{DisableKeepAlives: true}, // Some tests restart the node.
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: admin})
			r.Out.Header.Set("X-API-Key", secret)
		},
	}
	return strings.TrimPrefix(serveHandler(s.t, proxy), "http://")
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
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			s.t.Fatal(err)
		}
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
	_, arguments, _ := strings.Cut(s.block(page, "sh serve"), " ")
	node := testkit.StartProcess(s.t, s.command(`exec "$SHOP_BINARY" `+arguments))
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
	p.navigate(s.url)
	p.fill("[name=user]", user)
	p.click("Sign in")
	p.await(element + `.client.connection.state.status === "live"`)
	return p
}

// whileOffline disconnects all pages from the node, calls f, and lets the pages reconnect.
func (s *shop) whileOffline(p *tab, f func()) {
	s.t.Helper()
	s.network.Cut()
	p.awaitText("#state", "reconnecting")
	f()
	s.network.Release()
}

// pushText pushes a message in the format that the app's pages show.
func (s *shop) pushText(key, text string) {
	s.t.Helper()
	s.node.Push(url.PathEscape(key), `{"text":`+quoteJS(text)+`}`, "")
}
