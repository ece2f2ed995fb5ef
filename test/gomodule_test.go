package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testenv"
)

// Terminal runs commands in a directory, as a developer would.
type Terminal struct {
	T   *testing.T
	Dir string
	Env []string
}

// Run runs a command, fails the test unless it succeeds, and returns its standard output.
func (t *Terminal) Run(command ...string) string {
	t.T.Helper()
	c := exec.CommandContext(t.T.Context(), command[0], command[1:]...)
	c.Dir, c.Env = t.Dir, append(os.Environ(), t.Env...)
	var stderr SyncBuffer
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		t.T.Fatalf("%s: %v\n%s%s", strings.Join(command, " "), err, out, stderr.String())
	}
	return string(out)
}

// publishModule creates a git repository with this module, to stand in for a git host, and returns
// its directory.
func publishModule(t *testing.T) string {
	t.Helper()
	repository := Terminal{T: t, Dir: t.TempDir()}
	for _, name := range []string{"client", "internal"} {
		if err := os.CopyFS(filepath.Join(repository.Dir, name), os.DirFS("../"+name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile("../" + name)
		if err != nil {
			t.Fatal(err)
		}
		WriteFile(t, filepath.Join(repository.Dir, name), text)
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
	n := StartNode(t)
	cache := strings.TrimSpace((&Terminal{T: t}).Run("go", "env", "GOMODCACHE"))
	proxy := strings.TrimSpace((&Terminal{T: t}).Run("go", "env", "GOPROXY"))
	app := Terminal{T: t, Dir: t.TempDir(), Env: []string{
		// Map git.example.com to the local repository. Other modules come from this test's module
		// cache or proxy.
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + publishModule(t) + ".insteadOf", "GIT_CONFIG_VALUE_0=https://git.example.com/team/gopush",
		"GOPRIVATE=git.example.com", "GOPROXY=file://" + cache + "/cache/download," + proxy, "GOSUMDB=off",
		"GOMODCACHE=" + t.TempDir(), "GOFLAGS=-modcacherw", "GOWORK=off",
	}}
	program, err := os.ReadFile("testdata/gomodule/main.go")
	if err != nil {
		t.Fatal(err)
	}
	WriteFile(t, filepath.Join(app.Dir, "main.go"), program)
	app.Run("go", "mod", "init", "example.com/app")

	app.Run("sh", "-ec", strings.ReplaceAll(DocsBlock(t, "docs/start.md", "sh module"), "HOST/PATH", "git.example.com/team/gopush.git"))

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
