package redis

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// tool returns a command that runs a program of redis-tools, connected to g as a backend.
func (g *redisTarget) tool(ctx context.Context, t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	host, port, err := net.SplitHostPort(g.admin)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(ctx, testenv.Program(t, name), append([]string{"-h", host, "-p", port, "--user", backendName}, args...)...)
	cmd.Env = append(cmd.Environ(), "REDISCLI_AUTH="+backendSecret, "REDISCLI_HISTFILE=/dev/null")
	return cmd
}

// cli returns what redis-cli prints for these arguments.
func (g *redisTarget) cli(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*testkit.WaitTimeout)
	defer cancel()
	cmd := g.tool(ctx, t, "redis-cli", args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("redis-cli %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// redis-cli runs a script from standard input, in RESP2 and in RESP3.
func TestRedisCLI(t *testing.T) {
	script := strings.Join([]string{
		"PING", "CLIENT GETNAME", "XADD cli * msg first", "XADD cli * a 1 b 2", "XLEN cli", "XRANGE cli - +", "XREAD COUNT 1 STREAMS cli 0",
		"TYPE cli", "EXISTS cli none", "PUBLISH cli nobody", "XADD cli", "NOSUCH x", "SELECT 0", "PUBSUB NUMPAT", "DEL cli", "XRANGE cli - +",
	}, "\n") + "\n"
	forEachRedisTarget(t, func(t *testing.T, target *redisTarget) {
		replies := func(read, numpat string) string {
			return "PONG\n\nID\nID\n2\nID\nmsg\nfirst\nID\na\n1\nb\n2\n" + read + "stream\n1\n0\n" +
				"ERR wrong number of arguments for 'xadd' command\n\nERR unknown command 'NOSUCH', with args beginning with: 'x' \n\nOK\n" + numpat + "1\n\n"
		}
		testkit.ExpectOutput(t, "redis-cli", target.cli(t, script), replies("cli\nID\nmsg\nfirst\n", "0\n"))
		testkit.ExpectOutput(t, "redis-cli -3", target.cli(t, script, "-3"), replies("cli ID\nmsg\nfirst\n", "0\n"))
		testkit.ExpectOutput(t, "redis-cli --csv", target.cli(t, "", "--csv", "XADD", "cli", "*", "msg", "a b"), `"ID"`)
		testkit.ExpectOutput(t, "redis-cli -x", target.cli(t, "from\nstandard input", "-x", "XADD", "cli", "*", "msg"), "ID")
		testkit.ExpectOutput(t, "redis-cli --no-raw", target.cli(t, "", "--no-raw", "XRANGE", "cli", "-", "+"),
			"1) 1) \"ID\"\n   2) 1) \"msg\"\n      2) \"a b\"\n2) 1) \"ID\"\n   2) 1) \"msg\"\n      2) \"from\\nstandard input\"")
		testkit.ExpectOutput(t, "redis-cli --scan", target.cli(t, "", "--scan", "--pattern", "cl?"), "cli")
		testkit.ExpectOutput(t, "redis-cli --json", target.cli(t, "", "--json", "-3", "XINFO", "GROUPS", "cli"), "[]")
		for _, survey := range []string{"--bigkeys", "--memkeys"} {
			if out := target.cli(t, "", survey); !strings.Contains(out, `Biggest stream found "cli"`) && !strings.Contains(out, `Biggest stream found '"cli"'`) {
				t.Errorf("redis-cli %s printed\n%s", survey, out)
			}
		}
		if info := target.cli(t, "", "INFO"); !strings.Contains(info, "redis_version:") {
			t.Errorf("redis-cli INFO printed\n%s", info)
		}
		testkit.ExpectOutput(t, "redis-cli -r", target.cli(t, "", "-r", "3", "-i", "0.001", "PING"), "PONG\nPONG\nPONG")
	})
}

// In a terminal, redis-cli first requests the documentation of all commands.
func TestRedisCLIInTerminal(t *testing.T) {
	script := testenv.Program(t, "script")
	forEachRedisTarget(t, func(t *testing.T, target *redisTarget) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*testkit.WaitTimeout)
		defer cancel()
		inside := target.tool(ctx, t, "redis-cli")
		cmd := exec.CommandContext(ctx, script, "-qec", strings.Join(inside.Args, " "), "/dev/null")
		cmd.Env = append(inside.Env, "TERM=dumb")
		cmd.Stdin = strings.NewReader("HELLO 3\nXADD terminal * msg typed\nXLEN terminal\nHELP XADD\nQUIT\n")
		out, err := cmd.CombinedOutput()
		for _, want := range []string{"proto", "(integer) 1", "Appends a new entry to a stream"} {
			if err != nil || !strings.Contains(string(out), want) {
				t.Errorf("redis-cli in a terminal: %v, without %q:\n%s", err, want, out)
			}
		}
	})
}

// redis-cli SUBSCRIBE prints the messages that arrive until it is killed.
func TestRedisCLISubscribes(t *testing.T) {
	forEachRedisTarget(t, func(t *testing.T, target *redisTarget) {
		for _, row := range []struct {
			args      []string
			confirmed string // the last line of the subscription's confirmation
			publish   string
			channel   string // unique, because the server may still count the previous subscriber
		}{
			{[]string{"SUBSCRIBE", "a", "b1"}, "2", "PUBLISH", "b1"},
			{[]string{"-3", "SUBSCRIBE", "a", "b2"}, "2", "PUBLISH", "b2"},
			{[]string{"PSUBSCRIBE", "[ab]3"}, "1", "PUBLISH", "b3"},
			{[]string{"-3", "PSUBSCRIBE", "[ab]4"}, "1", "PUBLISH", "b4"},
			{[]string{"SSUBSCRIBE", "a", "b5"}, "2", "SPUBLISH", "b5"},
			{[]string{"-3", "SSUBSCRIBE", "a", "b6"}, "2", "SPUBLISH", "b6"},
		} {
			args := row.args
			t.Run(strings.Join(args, " "), func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitTimeout)
				defer cancel()
				cmd := target.tool(ctx, t, "redis-cli", args...)
				stdout, err := cmd.StdoutPipe()
				if err != nil {
					t.Fatal(err)
				}
				if err := cmd.Start(); err != nil {
					t.Fatal(err)
				}
				lines := bufio.NewScanner(stdout)
				var seen []string
				until := func(line string) {
					t.Helper()
					for lines.Scan() {
						seen = append(seen, lines.Text())
						if lines.Text() == line {
							return
						}
					}
					t.Fatalf("redis-cli %v ended without %q:\n%s", args, line, strings.Join(seen, "\n"))
				}
				until(row.confirmed)
				testkit.ExpectOutput(t, row.publish, target.cli(t, "", row.publish, row.channel, "it comes"), "1")
				until("it comes")
				cmd.Process.Kill()
				_ = cmd.Wait()
			})
		}
	})
}

// redis-cli --pipe does mass insertion as the Redis documentation describes it: it sends raw
// commands and counts the replies.
func TestRedisCLIPipe(t *testing.T) {
	forEachRedisTarget(t, func(t *testing.T, target *redisTarget) {
		const count = 5000
		var commands strings.Builder
		for i := range count {
			commands.WriteString(testkit.EncodeCommand("XADD", "mass", "*", "msg", fmt.Sprint(i)))
		}
		out := target.cli(t, commands.String(), "--pipe")
		if !strings.Contains(out, fmt.Sprintf("errors: 0, replies: %d", count)) {
			t.Errorf("redis-cli --pipe printed\n%s", out)
		}
		testkit.ExpectOutput(t, "XLEN", target.cli(t, "", "XLEN", "mass"), fmt.Sprint(count))
	})
}

// redis-benchmark first requests some settings and then sends commands as fast as it can.
func TestRedisBenchmark(t *testing.T) {
	forEachRedisTarget(t, func(t *testing.T, target *redisTarget) {
		for _, args := range []string{
			"-t ping -n 2000 -c 20", "-t ping -n 2000 -P 64 -3", "-n 5000 -P 64 PUBLISH bench x", "-n 5000 -P 64 -c 5 XADD bench * msg x", "-n 1000 -r 100 -P 16 XADD bench:__rand_int__ * msg x",
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 2*testkit.WaitTimeout)
			cmd := target.tool(ctx, t, "redis-benchmark", append([]string{"-a", backendSecret, "-q"}, strings.Fields(args)...)...)
			out, err := cmd.CombinedOutput()
			cancel()
			if err != nil || !strings.Contains(string(out), "requests per second") || strings.Contains(string(out), "rror") {
				t.Errorf("redis-benchmark %s: %v\n%s", args, err, out)
			}
		}
		// redis-benchmark sends whole pipelines, so it may send more commands than requested.
		if stored, err := strconv.Atoi(strings.TrimSpace(target.cli(t, "", "XLEN", "bench"))); err != nil || stored < 5000 || stored > 5000+5*64 {
			t.Errorf("redis-benchmark stored %d messages (%v), want 5000", stored, err)
		}
	})
}
