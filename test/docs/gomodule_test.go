package docs

import (
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// publishModule creates a git repository with this module, to stand in for a git host, and returns
// its directory.
func publishModule(t *testing.T) string {
	t.Helper()
	repository := testkit.Terminal{T: t, Dir: t.TempDir()}
	for _, name := range []string{"client", "internal"} {
		if err := os.CopyFS(filepath.Join(repository.Dir, name), os.DirFS("../../"+name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		testkit.WriteFile(t, filepath.Join(repository.Dir, name), text)
	}
	repository.Run("git", "init", "-q", "-b", "main")
	repository.Run("git", "add", "-A")
	repository.Run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "-q", "-m", "all")
	return repository.Dir
}

// The module path "gopush" is not a network address, so go get cannot fetch it. This test checks
// that the two commands in the manual can fetch it from any git host.
func TestGoPackageFromAGitHost(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "git")
	n := testkit.StartNode(t)
	cache := strings.TrimSpace((&testkit.Terminal{T: t}).Run("go", "env", "GOMODCACHE"))
	proxy := strings.TrimSpace((&testkit.Terminal{T: t}).Run("go", "env", "GOPROXY"))
	app := testkit.Terminal{T: t, Dir: t.TempDir(), Env: []string{
		// Map git.example.com to the local repository. Other modules come from this test's module
		// cache or proxy.
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + publishModule(t) + ".insteadOf", "GIT_CONFIG_VALUE_0=https://git.example.com/team/gopush",
		"GOPRIVATE=git.example.com", "GOPROXY=file://" + cache + "/cache/download," + proxy, "GOSUMDB=off",
		"GOMODCACHE=" + t.TempDir(), "GOFLAGS=-modcacherw -trimpath", "GOWORK=off",
	}}
	program, err := os.ReadFile("testdata/gomodule/main.go")
	if err != nil {
		t.Fatal(err)
	}
	testkit.WriteFile(t, filepath.Join(app.Dir, "main.go"), program)
	app.Run("go", "mod", "init", "example.com/app")

	app.Run("sh", "-ec", strings.ReplaceAll(testkit.DocsBlock(t, "docs/start/clients.md", "sh module"), "HOST/PATH", "git.example.com/team/gopush.git"))

	if got, want := app.Run("go", "run", ".", n.Public[0], n.Admin[0]), "true hello\n"; got != want {
		t.Errorf("the program printed %q, want %q", got, want)
	}
	// The program must not pull in any dependencies of the server.
	modules := strings.Fields(app.Run("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", "."))
	slices.Sort(modules)
	if got := slices.Compact(modules); !slices.Equal(got, []string{"example.com/app", "gopush"}) {
		t.Errorf("the program is built from the modules %q, want its own and gopush", got)
	}
	for name := range strings.FieldsSeq(app.Run("go", "list", "-deps", ".")) {
		if below, ok := strings.CutPrefix(name, "gopush/internal/"); ok && !slices.Contains([]string{"base/pace", "base/sleep", "message", "wire/resp", "wire/ws"}, below) {
			t.Errorf("the program imports %s, which belongs to the server", name)
		}
	}
	checkGoBackend(t, &app)
}

// checkGoBackend runs the backend of the manual in the module of app.
func checkGoBackend(t *testing.T, app *testkit.Terminal) {
	addr := testenv.FreeAddress(t)
	saveBlock(t, app.Dir, goPage, "go routes.go")
	testkit.WriteFile(t, filepath.Join(app.Dir, "main.go"), []byte(strings.Replace(testkit.DocsBlock(t, goPage, "go main.go"), "127.0.0.1:3000", addr, 1)))
	app.Run("go", "build", "-ldflags", "-s -w", "-o", "shop")

	const secret, apiKey = "the secret of the shop's tokens", "an-api-key-that-has-at-least-32-bytes"
	n := testkit.StartNode(t, "--config", saveBlock(t, app.Dir, goPage, "toml gopush.toml"), "--jwt.hmac-secret", secret, "--public-api", "--api-keys", "shop:"+apiKey,
		"--store-timeout", "1m", "--first-packet-timeout", "1m")
	shop := exec.Command(filepath.Join(app.Dir, "shop"))
	shop.Env = []string{"GOPUSH_URL=" + n.PublicURL("/backend"), "GOPUSH_API_KEY=" + apiKey, "GOPUSH_JWT_HMAC_SECRET=" + secret}
	testkit.SetProcessGroup(shop)
	testkit.StartProcess(t, shop)
	testkit.Eventually(t, "the backend listens", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})

	token := testkit.ParseJSON[string](t, testkit.DoHTTP(t, "GET", "http://"+addr+"/token", ""))
	testkit.DoHTTP(t, "POST", "http://"+addr+"/order", "")
	if got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/ack/inbox:%2342?token="+token), ""); !strings.Contains(got.Body, `"unread":1`) {
		t.Errorf("after an order, the user has %s, want one unread message", got.Body)
	}
	key := testkit.ParseJSON[string](t, testkit.DoHTTP(t, "POST", "http://"+addr+"/answer?question=why", ""))
	got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/stream/"+url.PathEscape(key)+"?offset=-1&live=sse&token="+token), "").Body
	if !strings.Contains(got, "You asked: why") || !strings.Contains(got, `"streamClosed":true`) || strings.Contains(got, "stopped") {
		t.Errorf("the user has read %q, want a complete answer", got)
	}
}
