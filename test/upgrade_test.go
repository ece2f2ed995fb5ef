package test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testenv"
)

// released is the commit whose programs, settings and data every later version takes.
const released = "5edee43"

// releasedBinary builds gopush as it was released.
var releasedBinary = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp(filepath.Dir(gopush), "released") // removed with the other binary
	if err != nil {
		return "", err
	}
	archive := exec.Command("git", "-C", "..", "archive", released)
	unpack := exec.Command("tar", "-x", "-C", dir)
	if unpack.Stdin, err = archive.StdoutPipe(); err != nil {
		return "", err
	}
	var said bytes.Buffer
	archive.Stderr = &said
	if err := unpack.Start(); err != nil {
		return "", err
	}
	if err := archive.Run(); err != nil {
		unpack.Wait()
		return "", &exec.Error{Name: "git archive " + released + ": " + strings.TrimSpace(said.String()), Err: err}
	}
	if err := unpack.Wait(); err != nil {
		return "", err
	}
	build := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -w", "-o", "released", "./cmd/gopush") // -trimpath: go has it cached, whatever dir is
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		return "", &exec.Error{Name: string(out), Err: err}
	}
	return filepath.Join(dir, "released"), nil
})

// needReleased returns the released gopush. It is built from the git history.
func needReleased(t *testing.T) string {
	t.Helper()
	testenv.Need(t, "the git history", exec.Command("git", "cat-file", "-e", released+"^{commit}").Run)
	binary, err := releasedBinary()
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// Three nodes are upgraded one after the other, and then taken back to the released version, while clients are connected and backends push.
func TestRollingUpgradeAndBack(t *testing.T) {
	t.Parallel()
	old := needReleased(t)
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const devices, keys = 30, 3
			c := newCluster(t, clusterConfig{registry: registry, idle: true})
			for _, m := range c.members {
				m.binary = old
			}
			c.startAll()
			r := &rolling{t: t, c: c, pushed: make([][]int, keys)}
			r.connect(devices)
			r.beginPushing()
			began := time.Now()
			for _, binary := range []string{"", old} {
				for _, m := range c.members {
					if err := m.stop(); err != nil {
						t.Errorf("%s ended with %v\n%s", m.name, err, m.stderr)
					}
					m.binary = binary
					m.start()
					c.agree(c.members...)
				}
			}
			t.Logf("six restarts in %.1f s", time.Since(began).Seconds())
			r.end()
			r.account()
		})
	}
}

// What a released node with its own store has kept is all there after an upgrade: messages, consumer groups, tokens.
func TestUpgradeOfTheEmbeddedStore(t *testing.T) {
	t.Parallel()
	old, dir := needReleased(t), t.TempDir()
	n := start(t, dir, []string{old}, "--auth", "token")
	n.fill("k", 100)
	before := n.storedV1("k")
	n.ask("XGROUP", "CREATE", "k", "g", "0")
	n.ask("XREADGROUP", "GROUP", "g", "c", "COUNT", "10", "STREAMS", "k", ">")
	pending := n.ask("XPENDING", "k", "g")
	token := n.register("k", "")
	n.kill()

	n = start(t, dir, []string{gopush}, "--auth", "token")
	if after := n.storedV1("k"); len(after) != 100 || after[0] != before[0] || after[99] != before[99] {
		t.Errorf("%d messages before the upgrade, %d after it", len(before), len(after))
	}
	if after := n.ask("XPENDING", "k", "g"); after != pending {
		t.Errorf("pending: %q before the upgrade, %q after it", pending, after)
	}
	p := n.subscribe("k", token, "1")
	n.push("k", `"again"`, "?expire=60")
	if m := p.next(); string(m.Msg) != `"again"` {
		t.Errorf("a client with a token of before got %s", m.Msg)
	}
}

// ask sends a command of Redis to the admin listener, and returns the reply.
func (n *node) ask(args ...string) string {
	n.t.Helper()
	p := dial(n.t, n.admin[0])
	p.send(command(args...) + command("QUIT"))
	reply, ok := strings.CutSuffix(p.rest(), "+OK\r\n")
	if !ok || strings.HasPrefix(reply, "-") {
		n.t.Fatalf("%v: %q", args, reply)
	}
	return reply
}
