package registrytest

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/testkit/server"
)

// processVariable names the environment variable that makes the test binary act as a node's
// process. Its value is the server's address, the prefix and the node's name.
const processVariable = "GOPUSH_REGISTRYTEST_PROCESS"

// runAsChildProcess reports whether the environment variable named by processVariable is set, which
// means that a test has started this binary as a child process. If so, it first registers a node
// and keeps it registered until standard input ends.
func runAsChildProcess(t *testing.T, k Kind) bool {
	words := strings.Fields(os.Getenv(processVariable))
	if len(words) != 3 {
		return false
	}
	addr, prefix, name := words[0], words[1], words[2]

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	r := k.Open(t, []string{addr}, prefix, k.Timeout, processNode(name))
	running.Go(func() { r.Run(ctx, func([]cluster.Node) {}) })
	if err := r.Join(ctx); err != nil {
		t.Fatal(err)
	}
	_, err := io.Copy(io.Discard, os.Stdin)
	return err == nil
}

// processNode returns the node as which a child process registers.
func processNode(name string) cluster.Node {
	return cluster.Node{Name: name, Weight: 1, Admin: []string{"10.1.1.1:6970"}}
}

// testPausedProcess suspends a process for longer than its session timeout, as happens when a
// virtual machine is migrated.
func testPausedProcess(t *testing.T, g *group) {
	watcher := g.startJoined("n2")[0]

	// The child is this binary. It runs the same top-level test, which ends in runAsChildProcess.
	topLevelTest, _, _ := strings.Cut(t.Name(), "/")
	cmd := exec.Command(os.Args[0], "-test.run=^"+topLevelTest+"$")
	cmd.Env = append(os.Environ(), processVariable+"="+strings.Join([]string{g.server.Addr, g.prefix, "n1"}, " "))
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	process := server.Launch(t, cmd)
	t.Cleanup(func() { stdin.Close() })

	both := serving{&member{node: processNode("n1")}, watcher}
	for range 2 {
		g.wantReported([]*member{watcher}, both)
		if err := process.Pause(); errors.Is(err, errors.ErrUnsupported) {
			t.Skip("processes cannot be paused on this system")
		} else if err != nil {
			t.Fatal(err)
		}
		g.wantReported([]*member{watcher}, serving{watcher})
		<-time.After(g.kind.Timeout / 2)
		if err := process.Resume(); err != nil {
			t.Fatal(err)
		}
	}
	g.wantReported([]*member{watcher}, both)
}
