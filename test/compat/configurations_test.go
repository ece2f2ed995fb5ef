package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// An installation is how a user of the latest release runs a node.
type installation struct {
	wrapper []string // the command line before the binary
	flags   []string
	apiKey  string // "" if the node has none, and needs no tokens either
}

// The configurations that the latest release gives its users work unchanged after an upgrade, and
// after the rollback.
func TestReleasedConfigurationsSurviveUpgradeAndRollback(t *testing.T) {
	t.Parallel()
	released := server.Released(t)
	for name, install := range map[string]func(t *testing.T, dir string) installation{
		"init":          withInit(),
		"init --origin": withInit("--origin", "https://example.com"),
		"init --domain": withInit("--domain", "push.example.com", "--dns", "off", "--acme-directory", "https://127.0.0.1:1"),
		"init --env":    installOnPlatform,
		"package":       withSample("gopush.toml"),
		"example":       withSample("gopush.example.toml"),
		"ports":         withSample("gopush-cluster-ports.toml"),
		"compose":       installWithCompose,
		"helm":          installWithHelm,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			in := install(t, dir)
			// Some refusals depend on the listeners, which the nodes below replace.
			check := slices.Concat(in.wrapper, []string{thisVersion(t), "check-config"}, in.flags)
			testkit.RunToEnd(t, exec.Command(check[0], check[1:]...))

			var token string
			for i, binary := range []string{released, thisVersion(t), released} {
				n := in.start(t, dir, binary)
				if i == 0 && in.apiKey != "" {
					token = in.post(n, "/v1/keys/k/tokens", "").Token
				}
				in.post(n, "/v1/push/k", strconv.Itoa(i))
				p := n.Subscribe("k", token, "1", "0")
				for want := range i + 1 {
					if got := string(p.Next().Msg); got != strconv.Itoa(want) {
						t.Fatalf("a client of %s gets %s, want %d", binary, got, want)
					}
				}
				p.Close()
				if err := n.Stop(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// start starts a node on free ports. Unlike testkit.StartNodeWith, it loosens no rule of access.
func (in installation) start(t *testing.T, dir, binary string) *testkit.Node {
	t.Helper()
	flags := []string{
		"--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0",
		"--data", filepath.Join(dir, "data"), "--min-free-bytes", "0", "--log-format", "text",
		"--store-timeout", testkit.WaitTimeout.String(), "--first-packet-timeout", testkit.WaitTimeout.String(),
	}
	n, ready := testkit.LaunchNode(t, dir, slices.Concat(in.wrapper, []string{binary}), slices.Concat(in.flags, flags)...)
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	return n
}

// post sends a request as the installation's backend.
func (in installation) post(n *testkit.Node, path, body string) struct{ Token string } {
	n.T.Helper()
	var header []string
	if in.apiKey != "" {
		header = []string{"X-API-Key", in.apiKey}
	}
	a := testkit.DoHTTP(n.T, "POST", n.AdminURL(path), body, header...)
	return testkit.ParseJSON[struct{ Token string }](n.T, a)
}

var printedAPIKey = regexp.MustCompile(`GOPUSH_API_KEY=(\w+)`)

func withInit(flags ...string) func(*testing.T, string) installation {
	return func(t *testing.T, dir string) installation {
		testkit.RunToEnd(t, exec.Command(server.Released(t), append([]string{"init", "--dir", dir}, flags...)...))
		variables, err := os.ReadFile(filepath.Join(dir, "backend.env"))
		if err != nil {
			t.Fatal(err)
		}
		return installation{
			flags:  []string{"--config", filepath.Join(dir, "gopush.toml")},
			apiKey: printedAPIKey.FindStringSubmatch(string(variables))[1],
		}
	}
}

func installOnPlatform(t *testing.T, dir string) installation {
	db, file := server.SharedPostgres(t), filepath.Join(dir, "node.env")
	printed := testkit.RunToEnd(t, exec.Command("sh", "-c", `"$0" init --env --origin https://example.com >"$1"`, server.Released(t), file))
	return installation{
		wrapper: []string{"env", "PORT=8080", "DATABASE_URL=" + db.URL(), "sh", "-ac", `. "$0"; exec "$@"`, file},
		flags:   testkit.PostgresFlags(db),
		apiKey:  printedAPIKey.FindStringSubmatch(printed)[1],
	}
}

// withSample uses a file below packaging/. It replaces the directory of the chart's secrets.
func withSample(path string) func(*testing.T, string) installation {
	return func(t *testing.T, dir string) installation {
		file := filepath.Join(dir, "gopush.toml")
		text := strings.ReplaceAll(server.ReleasedFile(t, "packaging/"+path), "/run/secrets/gopush", dir)
		testkit.WriteFile(t, file, []byte(text))
		return installation{flags: []string{"--config", file}}
	}
}

const sampleAPIKey = "the-api-key-of-a-backend-from-the-samples"

func installWithCompose(t *testing.T, dir string) installation {
	in := withSample("compose-single/gopush.toml")(t, dir)
	in.wrapper = []string{"env", "GOPUSH_API_KEYS=backend:" + sampleAPIKey, "GOPUSH_JWT_HMAC_SECRET=" + testkit.JWTSecret}
	in.apiKey = sampleAPIKey
	return in
}

func installWithHelm(t *testing.T, dir string) installation {
	db, in := server.SharedPostgres(t), withSample("helm/gopush/default.toml")(t, dir)
	testkit.WriteFile(t, filepath.Join(dir, "postgres-url"), []byte(db.URL()))
	testkit.WriteFile(t, filepath.Join(dir, "api-keys"), []byte("backend:"+sampleAPIKey))
	in.flags = append(in.flags, "--postgres.schema", db.Schema, "--postgres.max-connections", "6")
	in.apiKey = sampleAPIKey
	return in
}
