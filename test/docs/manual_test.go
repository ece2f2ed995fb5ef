package docs

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Each line of the README's session prints the reply that follows the arrow in its comment.
func TestDocsReadme(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "bash")
	m := newSandbox(t)
	m.serve()
	session := testkit.DocsBlock(t, "README.md", "bash comet")
	want := "…"
	for line := range strings.Lines(session) {
		if _, reply, found := strings.Cut(line, "→"); found {
			want += reply + "…"
		}
	}

	got := testkit.RunToEnd(t, m.command("bash", "-ec", session))
	if !isAnswer(got, want) || strings.Count(got, `"msg"`) != 1 {
		t.Errorf("the session printed\n%s\nwant the message once in\n%s", got, want)
	}
}

func TestDocsReadmeResumesWithCurl(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "curl")
	m := newSandbox(t)
	m.serve()
	session := testkit.StartProcess(t, m.command("sh", "-c", testkit.DocsBlock(t, "README.md", "sh curl")))
	session.Expect(`{"id":"ID","stored":true,"subscribers":0}`, `{"id":"ID","key":"ada","msg":"two"}`)
}

func TestDocsComet(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "nc")
	const page = "docs/internals/comet.md"
	m := newSandbox(t)
	testkit.StartProcess(t, m.command("sh", "-c", testkit.DocsBlock(t, page, "sh serve"))).Await("Try in another terminal:")
	if printed := m.expectExchange(page); !strings.Contains(printed, `"ret":0`) || !strings.Contains(printed, `"current"`) {
		t.Errorf("the commands printed %s, want a successful push and the statistics", printed)
	}
}

const firstMessagePage = "docs/start/first-message.md"

func TestDocsFirstMessage(t *testing.T) {
	t.Parallel()
	m := newSandbox(t)
	testkit.StartProcess(t, m.command("sh", "-c", testkit.DocsBlock(t, firstMessagePage, "sh try"))).Await("stored while nobody was connected", `{"text":"hi"}`)
}

func TestDocsFirstMessageOverTCP(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "nc")
	m := newSandbox(t)
	m.serve()
	m.expectExchange(firstMessagePage)
}

// expectExchange runs a page's blocks "subscribe" and "push", and compares the subscriber's output
// with the block "exchange". It returns what the block "push" has printed.
func (m *sandbox) expectExchange(page string) string {
	m.t.Helper()
	command := m.command("sh", "-c", testkit.DocsBlock(m.t, page, "sh subscribe"))
	if _, err := command.StdinPipe(); err != nil { // Like a terminal, the pipe stays open.
		m.t.Fatal(err)
	}
	subscriber := testkit.StartProcess(m.t, command)
	lines := strings.Fields(testkit.WithoutIDs(testkit.DocsBlock(m.t, page, "text exchange")))
	subscriber.Expect(lines[:2]...)
	printed := m.run(testkit.DocsBlock(m.t, page, "sh push"))
	subscriber.Expect(lines[2:]...)
	return printed
}

// The clients of docs/start/clients.md receive a stored message, and resume after a crash.
func TestDocsStart(t *testing.T) {
	t.Parallel()
	m := newSandbox(t)
	m.run("gopush init")
	m.run("cat >>gopush.toml <<'END'\n" + testkit.DocsBlock(t, "docs/start/clients.md", "toml gopush.toml") + "END")
	node := m.serve("--config", "gopush.toml")
	m.run(testkit.DocsBlock(t, "docs/start/clients.md", "sh push"))
	program := testkit.StartProcess(t, m.program("docs/start/clients.md", "go", "subscribe"))
	app := m.command("node", "--input-type=module", "-e", testkit.DocsBlock(t, "docs/start/clients.md", "js sdk"))
	app.Dir = "../clients/centrifuge"
	sdk := testkit.StartProcess(t, app)
	sdk.Expect("ID { home: 2 }")
	program.Expect(`ID {"home":2}`)

	node.Kill()
	m.serve("--config", "gopush.toml")
	m.run("gopush push --config gopush.toml scores:final 'after a crash'")
	sdk.Expect("ID after a crash")
	program.Expect("ID after a crash")
}

// The push examples of docs/start/first-message.md need only their language's standard library.
func TestDocsStartPushes(t *testing.T) {
	t.Parallel()
	m := newSandbox(t)
	m.run("gopush init")
	m.serve("--config", "gopush.toml")
	const page = "docs/start/first-message.md"
	variables := testkit.DocsBlock(t, page, "sh variables")

	retry := variables + testkit.DocsBlock(t, "docs/reference/http.md", "sh retry")
	first, second := m.run(retry), m.run(retry)
	if id := testkit.MessageIDPattern.FindString(first); id == "" || !strings.Contains(second, id) {
		t.Errorf("a repeated push is answered %s and %s, want one ID", first, second)
	}
	for _, lang := range []string{"js", "python", "php"} {
		program := m.program(page, lang, "push")
		program.Env = append(program.Env, strings.Fields(m.run("cat backend.env"))...)
		if answer := testkit.RunToEnd(t, program); !strings.Contains(answer, `"stored":true`) {
			t.Errorf("the program in %s printed %s", lang, answer)
		}
	}
	printed := m.run(variables + testkit.DocsBlock(t, page, "sh inbox"))
	for _, payload := range []string{`{"paid":17}`, `{"text":"from Node"}`, `{"text":"from Python"}`, `{"text":"from PHP"}`, `{"text":"hi"}`} {
		if strings.Count(printed, `"payload":`+payload) != 1 {
			t.Errorf("the commands printed %s, want one stored message %s", printed, payload)
		}
	}
	if !strings.Contains(printed, `"stored":false`) || strings.Contains(printed, "typing") {
		t.Errorf("the commands printed %s, want an unstored message about typing", printed)
	}
}
