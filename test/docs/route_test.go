package docs

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The Go program of docs/start/access.md signs a token that grants access to its key, and to no other.
func TestDocsGoSignsATokenForOneKey(t *testing.T) {
	t.Parallel()
	m := newSandbox(t)
	m.run("gopush init")
	m.serve("--config", "gopush.toml")
	m.run("gopush push alerts:ada hi")

	program := m.program("docs/start/access.md", "go", "sign")
	program.Env = append(program.Env, strings.Fields(m.run("cat backend.env"))...)
	token := strings.TrimSpace(testkit.RunToEnd(t, program))

	m.awaitAnswer("curl -sS 'http://127.0.0.1:6969/v1/sub/alerts:ben?token="+token+"'", `{"error":{"code":"token"`)
	m.awaitAnswer("curl -sSN 'http://127.0.0.1:6969/v1/sub/alerts:ada?after=0&token="+token+"'", `{"id":"…","key":"alerts:ada","msg":"hi"}`)
}
