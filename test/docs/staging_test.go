package docs

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The node of docs/operate/backup.md has the messages of production, but refuses its JWTs.
func TestDocsStaging(t *testing.T) {
	t.Parallel()
	const page = "docs/operate/backup.md"
	m := newSandbox(t)
	m.run("gopush init")
	production := m.serve("--config", "gopush.toml")
	m.run("gopush push --config gopush.toml 'inbox:#ada' shipped")
	m.run("gopush backup --config gopush.toml production.backup")
	production.Kill()

	script := testkit.DocsBlock(t, page, "sh init") + testkit.DocsBlock(t, page, "sh staging")
	staging := testkit.StartProcess(t, m.command("sh", "-ec", script))
	staging.Await("Try in another terminal:")

	const readInbox = `curl -s -w ' status %{http_code}' http://127.0.0.1:6969/v1/inbox/inbox:%23ada \
		-H "Authorization: Bearer $(gopush token --config gopush.toml --jwt --user ada)"`
	if got := m.run("cd staging && " + readInbox); !strings.Contains(got, "shipped") {
		t.Errorf("a token of staging got %s, want the message from production", got)
	}
	if got := m.run(readInbox); !strings.Contains(got, "status 403") {
		t.Errorf("a token of production got %s, want the status 403", got)
	}
}
