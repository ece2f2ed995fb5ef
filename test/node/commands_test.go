package node

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// expectPushCommand runs gopush push. The command must succeed, and its output must match the
// regular expression want.
func expectPushCommand(n *testkit.Node, want, stdin string, args ...string) {
	n.T.Helper()
	args = append([]string{"push", "--addr", n.Admin[0]}, args...)
	stdout, stderr, code := testkit.RunCommand(n.T, stdin, args...)
	if code != 0 || !regexp.MustCompile(want).MatchString(stdout) {
		n.T.Fatalf("gopush %v ended with %d and printed %s%s, want 0 and %s", args, code, stdout, stderr, want)
	}
}

// expectSubCommand runs "gopush sub" until it exits, and checks that it printed exactly the given
// output.
func expectSubCommand(n *testkit.Node, want string, args ...string) {
	n.T.Helper()
	args = append([]string{"sub", "--addr", n.Public[0]}, args...)
	if stdout, stderr, code := testkit.RunCommand(n.T, "", args...); code != 0 || stdout != want {
		n.T.Errorf("gopush %v ended with %d and printed\n%s%s, want 0 and\n%s", args, code, stdout, stderr, want)
	}
}

func TestPushAndSub(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	live := testkit.StartCommand(t, nil, "", "sub", "--addr", n.Public[0], "--count", "2", "k")
	live.AwaitStderr(`subscribed to "k"`)

	const id = `\d{13}-\d{1,4}`
	expectPushCommand(n, "^"+id+" stored, sent to 1 subscriber\n$", "", "k", "hello")
	expectPushCommand(n, "^"+id+" not stored, sent to 1 subscriber\n$", "", "--expire", "0", "k", "live only")
	if code := live.Wait(); code != 0 || live.Stdout.String() != "hello\nlive only\n" {
		t.Errorf("gopush sub --count 2 ended with %d and printed %q", code, live.Stdout)
	}
	expectPushCommand(n, "^pushed 4 messages, .*messages/s\n$", "first\n{\"n\": 2}\n\nlast without an end", "--expire", "1h", "k", "-")
	expectPushCommand(n, "^"+id+" stored, sent to 0 subscribers\n$", "", "other", "a\x1b[31mtext\nof lines")
	expectPushCommand(n, "^pushed 0 messages", "", "k")

	expectSubCommand(n, "hello\nfirst\n{\"n\":2}\n\nlast without an end\n", "--after", "0", "--count", "5", "k")
	expectSubCommand(n, `"a\x1b[31mtext\nof lines"`+"\n", "--after", "0", "-n", "1", "other")
	expectSubJSON(n, "k", `"hello"`, `"first"`, `{"n":2}`, `""`, `"last without an end"`)

	both := testkit.StartCommand(t, nil, "", "sub", "--addr", "ws://"+n.Public[0], "--count", "2", "a", "b")
	both.AwaitStderr(`subscribed to "a"`)
	both.AwaitStderr(`subscribed to "b"`)
	n.Push("b", "2", "")
	testkit.Eventually(t, "a line of b", func() bool { return both.Stdout.String() == "b\t2\n" })
	n.Push("a", "1", "")
	if code := both.Wait(); code != 0 || both.Stdout.String() != "b\t2\na\t1\n" {
		t.Errorf("gopush sub a b ended with %d and printed %q", code, both.Stdout)
	}
}

// expectSubJSON checks that gopush sub --json prints the given payloads of key, one per line, with
// IDs from which a subscriber can resume.
func expectSubJSON(n *testkit.Node, key string, payloads ...string) {
	n.T.Helper()
	stdout, stderr, code := testkit.RunCommand(n.T, "", "sub", "--addr", n.Public[0], "--after", "0", "--count", fmt.Sprint(len(payloads)), "--json", key)
	lines := strings.Split(strings.TrimSuffix(stdout, "\n"), "\n")
	if code != 0 || len(lines) != len(payloads) {
		n.T.Fatalf("gopush sub --json ended with %d and printed\n%s%s", code, stdout, stderr)
	}
	var m struct {
		ID, Key string
		Payload json.RawMessage
	}
	for i, line := range lines {
		if err := json.Unmarshal([]byte(line), &m); err != nil || m.Key != key || string(m.Payload) != payloads[i] {
			n.T.Errorf("line %d is %s, want the payload %s", i, line, payloads[i])
		}
		if i == len(lines)-2 {
			expectSubCommand(n, strings.Trim(payloads[i+1], `"`)+"\n", "--after", m.ID, "--count", "1", key)
		}
	}
}

// gopush push reports a rejected line by its number and continues with the other lines.
func TestPushRefusals(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "10", "--api-keys", "web:a-secret-of-web")
	stdout, stderr, code := testkit.RunCommand(t, "one\nmuch too long\nthree\n", "push", "--addr", n.Admin[0], "k")
	if code != 1 || !strings.Contains(stdout, "pushed 2 messages") || !strings.Contains(stderr, "line 2: too_large") {
		t.Errorf("with a line too long it ended with %d and printed\n%s%s", code, stdout, stderr)
	}
	expectSubCommand(n, "one\nthree\n", "--after", "0", "--count", "2", "k")
	for name, secret := range map[string]string{"a wrong": "wrong-secret", "a good": "a-secret-of-web"} {
		i := testkit.StartCommand(t, []string{"GOPUSH_API_KEY=" + secret}, "", "push", "--addr", n.Admin[0], "k", "x")
		code := i.Wait()
		if good := name == "a good"; good != (code == 0) || good == strings.Contains(i.Stderr.String(), "api_key_wrong") {
			t.Errorf("with %s API key it ended with %d and printed %s", name, code, i.Stderr)
		}
	}
	n.Kill()
	if stdout, stderr, code := testkit.RunCommand(t, "", "push", "--addr", n.Admin[0], "k", "x"); code != 1 || !strings.Contains(stderr, " serve, or name one with --addr") {
		t.Errorf("without a node it ended with %d and printed %s%s", code, stdout, stderr)
	}
}

// gopush sub resumes after its node is killed, and prints no message twice.
func TestSubResumesAfterKill(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token")
	token := n.RegisterToken("k", "")
	r := testkit.NewSwitchProxy(t, n.Public[0])
	sub := testkit.StartCommand(t, []string{"GOPUSH_TOKEN=" + token}, "", "sub", "--addr", r.Addr(), "--count", "40", "k")
	sub.AwaitStderr(`subscribed to "k"`)
	var want strings.Builder
	for i := range 40 {
		if i == 10 || i == 30 {
			n = n.Restart("--auth", "token")
			r.Target.Store(&n.Public[0])
		}
		n.Push("k", fmt.Sprint(i), "?expire=60")
		fmt.Fprintln(&want, i)
	}
	if code := sub.Wait(); code != 0 || sub.Stdout.String() != want.String() {
		t.Errorf("gopush sub ended with %d and printed\n%s%s", code, sub.Stdout, sub.Stderr)
	}
	if !strings.Contains(sub.Stderr.String(), "reconnecting in") {
		t.Errorf("it did not report that the connection was lost:\n%s", sub.Stderr)
	}
	refused := testkit.StartCommand(t, nil, "", "sub", "--addr", n.Public[0], "k")
	if code := refused.Wait(); code != 1 || !strings.Contains(refused.Stderr.String(), "token refused") {
		t.Errorf("without its token it ended with %d and printed %s", code, refused.Stderr)
	}
}

// If gopush sub finds no node, it prints advice once and keeps trying.
func TestSubWithoutANode(t *testing.T) {
	t.Parallel()
	sub := testkit.StartCommand(t, nil, "", "sub", "--addr", testenv.FreeAddress(t), "k")
	testkit.Eventually(t, "the subscriber has tried three times", func() bool { return strings.Count(sub.Stderr.String(), "reconnecting in") >= 3 })
	if output := sub.Stderr.String(); strings.Count(output, "serve, or name one with --addr") != 1 {
		t.Errorf("it printed %s, want once how to start a node", output)
	}
	if err := sub.Cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	sub.Wait()
}

// Flags override the environment, which overrides the file, which overrides the defaults. A node
// runs with the settings that check-config prints.
func TestConfigurationPrecedence(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte("max_arguments = 7\nmax_key_bytes = 77\nmax_pending_messages = 777\nloops = 1\n"))
	env := []string{"GOPUSH_MAX_KEY_BYTES=88", "GOPUSH_MAX_PENDING_MESSAGES=888"}
	flags := []string{"--config", file, "--max-pending-messages", "999"}

	check := testkit.StartCommand(t, env, "", append([]string{"check-config"}, flags...)...)
	if code := check.Wait(); code != 0 {
		t.Fatalf("check-config ended with %d: %s", code, check.Stderr)
	}
	n := testkit.StartNodeWith(t, t.TempDir(), append(append([]string{"env"}, env...), testkit.BinaryPath()), flags...)
	running := n.Stat("config")
	for name, want := range map[string]float64{
		"loops": 1, "max_arguments": 7, "max_key_bytes": 88, "max_pending_messages": 999, "max_stored_per_key": 0,
	} {
		if running[name] != want {
			t.Errorf("the node runs with %s = %v, want %v", name, running[name], want)
		}
		if line := fmt.Sprintf("\n%s = %v\n", name, want); !strings.Contains(check.Stdout.String(), line) {
			t.Errorf("check-config does not print %q:\n%s", line, check.Stdout)
		}
	}
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/"+strings.Repeat("k", 89)), "x"); a.Status != 400 || !strings.Contains(a.Body, "max_key_bytes is 88") {
		t.Errorf("a key of 89 bytes: %d %s", a.Status, a.Body)
	}
	testkit.WriteFile(t, file, []byte("max_arguments = 7\nmax_keys = 1\n"))
	for command, want := range map[string]int{"check-config": 2, "serve": 78} {
		if stdout, stderr, code := testkit.RunCommand(t, "", command, "--config", file); code != want || stdout != "" || !strings.Contains(stderr, "max_keys") {
			t.Errorf("%s with an unknown setting ended with %d and printed %s%s, want %d and its name", command, code, stdout, stderr, want)
		}
	}
}
