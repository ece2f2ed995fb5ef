package redis

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// redisProgram is a test program in the directory clients. It uses a server through a Redis
// library, as that library's users would, and checks the results.
//
// The program prints "ok NAME" for each check that passed. It prints "> restart" to ask for the
// server to be killed and restarted, and then waits for a line on its standard input. It exits with
// 0 if all checks passed.
type redisProgram struct {
	name      string
	protocols []string // versions of RESP that it can speak
	checks    []string
	command   func(t *testing.T) []string
}

// checksExcept returns the names of all checks except the given ones.
func checksExcept(but ...string) []string {
	checks := []string{
		"connect", "auth", "token", "pubsub", "patterns", "shards", "streams", "blocking", "groups", "pipeline", "reconnect", "cursor",
	}
	return slices.DeleteFunc(checks, func(c string) bool { return slices.Contains(but, c) })
}

func redisPrograms() []redisProgram {
	return []redisProgram{
		{"redis-py", []string{"2"}, checksExcept("shards"), func(t *testing.T) []string { return testkit.PythonCommand(t, "../clients/python/check.py") }},
		{"hiredis", []string{"2"}, checksExcept("reconnect"), func(t *testing.T) []string { return testkit.CCommand(t, "../clients/c/check.c") }},
		{"redis-rb", []string{"2"}, checksExcept("shards"), func(t *testing.T) []string { return testkit.RubyCommand(t, "../clients/ruby/check.rb") }},
		{"ioredis", []string{"2", "3"}, checksExcept(), func(t *testing.T) []string { return testkit.NodeJSCommand(t, "ioredis.js") }},
		{"node-redis", []string{"2", "3"}, checksExcept(), func(t *testing.T) []string { return testkit.NodeJSCommand(t, "node-redis.js") }},
	}
}

// Third-party Redis clients behave the same with gopush as with Redis.
func TestRedisClients(t *testing.T) {
	t.Parallel()
	for _, p := range redisPrograms() {
		for _, protocol := range p.protocols {
			t.Run(p.name+"/RESP"+protocol, func(t *testing.T) {
				argv := p.command(t)
				forEachRedisTarget(t, func(t *testing.T, target *redisTarget) { target.run(t, p.checks, protocol, argv...) })
			})
		}
	}
}

// run runs a program, which must pass exactly the given checks in order.
func (g *redisTarget) run(t *testing.T, checks []string, protocol string, argv ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(),
		"TARGET="+g.name, "ADMIN="+g.admin, "PUBLIC="+g.public, "PROTOCOL="+protocol,
		"BACKEND="+backendName, "SECRET="+backendSecret, "KEY="+subscriberKey, "TOKEN="+subscriberToken)
	output := new(testkit.SyncBuffer)
	cmd.Stderr = output
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	// A busy machine runs a dozen of these programs at once.
	tooLong := time.AfterFunc(4*testkit.WaitTimeout, func() {
		fmt.Fprintf(output, "killed: it took more than %v\n", 4*testkit.WaitTimeout)
		cmd.Process.Kill()
	})
	defer tooLong.Stop()
	passed := g.readChecks(stdout, stdin, output)
	if err := cmd.Wait(); err != nil || !slices.Equal(passed, checks) {
		t.Errorf("%s: %v\n%s\npassed %v, want %v\noutput of %s:\n%s", strings.Join(argv, " "), err, output, passed, checks, g.name, g.output())
	}
}

// readChecks reads a program's output, restarts the server when asked, and returns the names of the
// checks that passed.
func (g *redisTarget) readChecks(stdout io.Reader, stdin io.Writer, output io.Writer) (passed []string) {
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		line := lines.Text()
		fmt.Fprintln(output, line)
		if name, ok := strings.CutPrefix(line, "ok "); ok {
			passed = append(passed, name)
		}
		if line == "> restart" {
			g.restart()
			// If the program has ended, its exit status gives the reason.
			_, _ = io.WriteString(stdin, "done\n")
		}
	}
	return passed
}

// The table in the manual lists the tested clients with their versions.
func TestDocsRedisTable(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/features/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	modules, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	packages, err := os.ReadFile("../clients/node/package.json")
	if err != nil {
		t.Fatal(err)
	}
	version := func(text []byte, pattern string) string {
		found := regexp.MustCompile(pattern).FindSubmatch(text)
		if found == nil {
			t.Fatalf("no %s", pattern)
		}
		return string(found[1])
	}
	rows := redisPrograms()
	for _, name := range []string{"go-redis", "rueidis"} {
		rows = append(rows, redisProgram{name: name, protocols: []string{"2", "3"}, checks: checksExcept()})
	}
	versions := map[string]string{
		"go-redis":   version(modules, `redis/go-redis/v9 v(\S+)`),
		"rueidis":    version(modules, `redis/rueidis v(\S+)`),
		"ioredis":    version(packages, `"ioredis": "([^"]+)"`),
		"node-redis": version(packages, `"redis": "([^"]+)"`),
	}
	for _, p := range rows {
		installed, ours := versions[p.name]
		if !ours { // This client comes from Debian, so its version varies.
			installed = `[\d.]+`
		}
		row := fmt.Sprintf(`(?m)^\| %s \| %s \| %s \| %s \|$`, p.name, installed, strings.Join(p.protocols, ", "), strings.Join(p.checks, ", "))
		if !regexp.MustCompile(row).MatchString(page) {
			t.Errorf("no page about Redis has the row %s", row)
		}
	}
}
