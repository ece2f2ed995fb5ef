package docs

import (
	"os"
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
}
