package test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testenv"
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

// checksExcept returns the names of all checks, except those in but.
func checksExcept(but ...string) []string {
	checks := []string{
		"connect", "auth", "token", "pubsub", "patterns", "shards", "streams", "blocking", "groups", "pipeline", "reconnect", "cursor",
	}
	return slices.DeleteFunc(checks, func(c string) bool { return slices.Contains(but, c) })
}

func redisPrograms() []redisProgram {
	return []redisProgram{
		{"redis-py", []string{"2"}, checksExcept("shards"), func(t *testing.T) []string { return PythonCommand(t, "clients/python/check.py") }},
		{"hiredis", []string{"2"}, checksExcept("reconnect"), func(t *testing.T) []string { return CCommand(t, "clients/c/check.c") }},
		{"redis-rb", []string{"2"}, checksExcept("shards"), func(t *testing.T) []string { return RubyCommand(t, "clients/ruby/check.rb") }},
		{"ioredis", []string{"2", "3"}, checksExcept(), func(t *testing.T) []string { return NodeJSCommand(t, "ioredis.js") }},
		{"node-redis", []string{"2", "3"}, checksExcept(), func(t *testing.T) []string { return NodeJSCommand(t, "node-redis.js") }},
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

// PythonCommand returns the command that runs a script with Debian's Python. Another Python on the
// PATH would not find Debian's redis-py.
func PythonCommand(t *testing.T, script string) []string {
	t.Helper()
	python := testenv.Program(t, "/usr/bin/python3")
	testenv.Need(t, "redis-py", exec.Command(python, "-c", "import redis").Run)
	return []string{python, "-u", script}
}

// RubyCommand runs a script with Debian's Ruby and its redis-rb.
func RubyCommand(t *testing.T, script string) []string {
	t.Helper()
	ruby := testenv.Program(t, "ruby")
	testenv.Need(t, "redis-rb", exec.Command(ruby, "-e", `require "redis"`).Run)
	return []string{ruby, script}
}

// CCommand builds a program with Debian's hiredis.
func CCommand(t *testing.T, source string) []string {
	t.Helper()
	cc := testenv.Program(t, "cc")
	testenv.File(t, "hiredis", "/usr/include/hiredis/hiredis.h")
	program := filepath.Join(t.TempDir(), "check")
	if out, err := exec.Command(cc, "-O1", "-Wall", "-Wextra", "-o", program, source, "-lhiredis").CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("build %s: %v\n%s", source, err, out)
	}
	return []string{program}
}

// NodeJSCommand runs a script of clients/node, whose libraries "make deps" has installed there.
func NodeJSCommand(t *testing.T, script string) []string {
	t.Helper()
	node := testenv.Program(t, "node")
	testenv.File(t, "ioredis and node-redis", "clients/node/node_modules")
	return []string{node, filepath.Join("clients/node", script)}
}

// run runs a program, which must pass exactly the given checks in order.
func (g *redisTarget) run(t *testing.T, checks []string, protocol string, argv ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(),
		"TARGET="+g.name, "ADMIN="+g.admin, "PUBLIC="+g.public, "PROTOCOL="+protocol,
		"BACKEND="+backendName, "SECRET="+backendSecret, "KEY="+subscriberKey, "TOKEN="+subscriberToken)
	output := new(SyncBuffer)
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
	tooLong := time.AfterFunc(4*WaitTimeout, func() {
		fmt.Fprintf(output, "killed: it took more than %v\n", 4*WaitTimeout)
		cmd.Process.Kill()
	})
	defer tooLong.Stop()
	passed := g.readChecks(stdout, stdin, output)
	if err := cmd.Wait(); err != nil || !slices.Equal(passed, checks) {
		t.Errorf("%s: %v\n%s\npassed %v, want %v\n%s said:\n%s", strings.Join(argv, " "), err, output, passed, checks, g.name, g.output())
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
