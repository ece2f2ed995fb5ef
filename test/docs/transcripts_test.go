package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var (
	// fencedBlock matches a code block, and captures its language, its name and its text.
	fencedBlock = regexp.MustCompile("(?ms)^```(\\w*) ?(\\S*)\n(.*?)^```")

	// firstCommand matches a line together with its continuation lines.
	firstCommand = regexp.MustCompile(`^(?:.*\\\n)*.*`)

	// endlessCommand matches the commands that a reader leaves running in another terminal.
	endlessCommand = regexp.MustCompile(`^curl -N |^node | SUBSCRIBE `)

	// changingValue matches a time or the offset of a stream.
	changingValue = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z|\d{16}_\d{16}`)
)

// TestDocsTranscripts follows each page that has blocks of the language "console", on a node from
// "gopush init". Such a block has commands after "$ ", each followed by its answer. The comparison
// ignores spaces, message IDs and times, and "…" stands for any text.
//
// Before the node starts, the blocks "sh setup" are run, the blocks "toml gopush.toml" are added to
// the settings, and the blocks "js NAME.mjs" are saved.
func TestDocsTranscripts(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../docs/*/*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	for _, file := range files {
		page, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(page), "```console\n") {
			t.Run(strings.TrimPrefix(file, "../../docs/"), func(t *testing.T) {
				t.Parallel()
				followPage(t, string(page))
			})
		}
	}
}

func followPage(t *testing.T, page string) {
	for _, program := range []string{"curl", "node", "openssl", "redis-cli"} {
		if strings.Contains(page, "$ "+program) || strings.Contains(page, "$("+program) {
			testenv.Program(t, program)
		}
	}
	m := newSandbox(t)
	m.run("gopush init")
	settings := m.run("cat gopush.toml")
	transcript := "\n$ export $(cat backend.env)\n"
	for _, block := range fencedBlock.FindAllStringSubmatch(page, -1) {
		switch lang, name, text := block[1], block[2], block[3]; {
		case lang == "console":
			transcript += text
		case name == "setup":
			m.run(text)
		case name == "gopush.toml":
			settings = strings.Replace(settings, "\n[[namespace]]", "\n"+text+"\n[[namespace]]", 1)
		case strings.HasSuffix(name, ".mjs"):
			testkit.WriteFile(t, filepath.Join(m.dir, name), []byte(text))
		}
	}
	testkit.WriteFile(t, filepath.Join(m.dir, "gopush.toml"), []byte(settings))
	m.serve("--config", "gopush.toml", "--store-timeout", "1m", "--hooks.timeout", "1m")

	// The manual shows neither the progress meter of curl nor the warning of redis-cli.
	const quiet = "alias curl='curl -sS' redis-cli='redis-cli --no-auth-warning'\n"
	m.run("touch variables")
	for _, step := range strings.Split(transcript, "\n$ ")[1:] {
		command := firstCommand.FindString(step)
		want := step[len(command):]
		script := quiet + ". ./variables\n" + command
		if endlessCommand.MatchString(command) {
			m.awaitAnswer(script, want)
		} else if got := m.run(script + " && export -p >variables"); !isAnswer(got, want) {
			t.Errorf("%s printed\n%s\nwant%s", command, got, want)
		}
	}
}

// awaitAnswer starts a script, and waits until its output begins with want. The script keeps
// running until the test ends.
func (m *sandbox) awaitAnswer(script, want string) {
	m.t.Helper()
	file := filepath.Join(m.t.TempDir(), "output")
	testkit.StartProcess(m.t, m.command("sh", "-c", script+` >"$0" 2>&1`, file))
	var got []byte
	defer func() { m.t.Logf("%s printed\n%s", script, got) }()
	testkit.Eventually(m.t, "the command prints"+want, func() bool {
		got, _ = os.ReadFile(file) // The shell may not have created the file yet.
		return len(got) > 0 && isAnswer(string(got), want+"…")
	})
}

// isAnswer reports whether a command's output matches the answer that the manual shows.
func isAnswer(got, want string) bool {
	got = strings.ReplaceAll(got, "gopush: using ./gopush.toml\n", "") // The manual does not repeat this line.
	normalize := func(text string) string {
		text = changingValue.ReplaceAllString(testkit.WithoutIDs(text), "VALUE")
		return strings.Join(strings.Fields(text), "")
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(normalize(want)), "…", ".*")
	return regexp.MustCompile("^" + pattern + "$").MatchString(normalize(got))
}
