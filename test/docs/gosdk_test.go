package docs

import (
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// buildSample compiles a program of the manual as a part of this module, and returns its path.
func buildSample(t *testing.T, source string) string {
	t.Helper()
	testenv.Slow(t)
	program := filepath.Join(t.TempDir(), "sample")
	testkit.WriteFile(t, program+".go", []byte(source))
	(&testkit.Terminal{T: t}).Run("go", "build", "-trimpath", "-ldflags", "-s -w", "-o", program, program+".go")
	return program
}

func TestDocsGoPushesAndReads(t *testing.T) {
	t.Parallel()
	program := buildSample(t, testkit.DocsBlock(t, "docs/reference/go.md", "go orders.go"))
	n := testkit.StartNode(t)

	got := (&testkit.Terminal{T: t, Env: []string{"GOPUSH_URL=" + n.AdminURL("")}}).Run(program)

	if want := `1797964219429-7236 {"order":17}`; !isAnswer(got, want) {
		t.Errorf("the program printed %q, want %q", got, want)
	}
}

func TestDocsHooksInGo(t *testing.T) {
	t.Parallel()
	const page, secret = "docs/features/hooks.md", "the-secret-that-node-and-backend-share"
	addr := testenv.FreeAddress(t)
	readBlock := func(fence string) string {
		return strings.ReplaceAll(testkit.DocsBlock(t, page, fence), "127.0.0.1:3000", addr)
	}

	backend := exec.Command(buildSample(t, readBlock("go hooks.go")))
	backend.Env = []string{"GOPUSH_HOOKS_SECRET=" + secret}
	testkit.SetProcessGroup(backend)
	testkit.StartProcess(t, backend)
	testkit.Eventually(t, "the backend listens", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})

	settings := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, settings, []byte(readBlock("toml gopush.toml")))
	n := testkit.StartNode(t, "--config", settings, "--hooks.secret", secret, "--hooks.timeout", "1m")

	for _, c := range []struct {
		key, cookie string
		want        int
	}{
		{"room:1", "session=abc", http.StatusOK},
		{"room:2", "session=abc", http.StatusForbidden},
		{"room:1", "session=unknown", http.StatusForbidden},
		{"room:1", "theme=dark", http.StatusForbidden},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.PublicURL("/v1/sub/"+c.key), nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Cookie", c.cookie)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != c.want {
			t.Errorf("subscribing to %s with %s: status %d, want %d", c.key, c.cookie, response.StatusCode, c.want)
		}
	}
}
