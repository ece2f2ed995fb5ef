package access

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestDataThatNeededTokensIsNotOpenedByDefault(t *testing.T) {
	t.Parallel()
	for name, storeFlags := range map[string]func(*testing.T) []string{
		"pebble": func(*testing.T) []string { return nil },
		"redis": func(t *testing.T) []string {
			return []string{"--store=redis", "--redis.allow-loss", "--redis.address", server.StartRedis(t).Addr}
		},
		"postgres": func(t *testing.T) []string { return testkit.PostgresFlags(server.SharedPostgres(t)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			flags := append(storeFlags(t), "--data", filepath.Join(dir, "data"), "--public=127.0.0.1:0", "--admin=127.0.0.1:0", "--ops=127.0.0.1:0")
			run := func(more ...string) {
				n := testkit.StartNodeIn(t, dir, append(more, flags...)...)
				n.Push("k", "1", "?expire=60")
				if err := n.Stop(); err != nil {
					t.Fatal(err)
				}
			}
			expect := func(wantCode int, command ...string) {
				t.Helper()
				_, stderr, code := testkit.RunCommand(t, "", append(command, flags...)...)
				if code != wantCode || strings.Contains(stderr, `set auth = "none"`) != (code != 0) {
					t.Errorf("gopush %s exits with %d, want %d: %s", command, code, wantCode, stderr)
				}
			}

			expect(0, "check-config", "--connect")
			run("--auth=token")
			expect(78, "serve")
			expect(1, "check-config", "--connect")
			expect(0, "check-config", "--connect", "--auth=none")
			run("--auth=none")
			expect(0, "check-config", "--connect")
			run()
		})
	}
}

func TestCheckConfigSaysThatARunningNodesStoreWasNotExamined(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	check := func(want bool) {
		t.Helper()
		stdout, stderr, code := testkit.RunCommand(t, "", "check-config", "--connect", "--data", filepath.Join(dir, "data"))
		if code != 0 || strings.Contains(stdout, "not examined") != want {
			t.Errorf("check-config exits with %d, and prints %q %q; want \"not examined\": %t", code, stdout, stderr, want)
		}
	}
	check(false)
	n := testkit.StartNodeIn(t, dir)
	check(true)
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	check(false)
}

// The node chooses its file once. Otherwise a reload could drop all its API keys and namespaces.
func TestNodeKeepsItsLocalConfig(t *testing.T) {
	testenv.Program(t, "sh")
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "gopush.toml")
	testkit.WriteFile(t, file, []byte("[[namespace]]\nprefix = 'k'\nsubscribe = 'nobody'"))
	n := testkit.StartNodeWith(t, dir, []string{"sh", "-c", `cd "$0" && exec "$@"`, dir, testkit.BinaryPath()}, "--store=memory")
	n.AwaitLog("using ./gopush.toml")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	n.Reload("configuration not reloaded")
	if got := n.RequestHeaders("GET", "/v1/sub/k").StatusCode; got != http.StatusForbidden {
		t.Errorf("a subscription gets %d, want 403", got)
	}
}

func TestLocalConfigMustBePrivate(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	for _, tt := range []struct {
		user, group int
		mode        os.FileMode
		want        string
	}{
		{12345, 0, 0o644, "another user"},
		{0, 12345, 0o664, "other users can change it"},
		{0, 12345, 0o644, "using"},
		{0, 0, 0o664, "using"}, // The group has the name of the user.
	} {
		command := exec.Command(testkit.BinaryPath(), "check-config")
		command.Dir = t.TempDir()
		file := filepath.Join(command.Dir, "gopush.toml")
		testkit.WriteFile(t, file, []byte("node = 'planted'"))
		if err := errors.Join(os.Chown(file, tt.user, tt.group), os.Chmod(file, tt.mode)); err != nil {
			t.Fatal(err)
		}
		out, err := command.CombinedOutput()
		if (err == nil) != (tt.want == "using") || strings.Contains(string(out), "planted") != (tt.want == "using") || !strings.Contains(string(out), tt.want) {
			t.Errorf("gopush check-config with %+v: %v\n%.300s", tt, err, out)
		}
	}
}
