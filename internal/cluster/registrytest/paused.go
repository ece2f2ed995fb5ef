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

// Only a real process can be suspended. So testPausedProcess starts the test binary a second time,
// as a child. In the child, Run calls runChild instead of the tests.

// processVariable names the environment variable that makes the test binary act as that child. Its
// value is the server's address, the prefix and the node's name, separated by spaces.
const processVariable = "GOPUSH_REGISTRYTEST_PROCESS"

func isChild() bool { return os.Getenv(processVariable) != "" }

// runChild registers a node, and keeps it registered until standard input ends.
func runChild(t *testing.T, k Kind) {
	words := strings.Fields(os.Getenv(processVariable))
	if len(words) != 3 {
		t.Fatalf("%s has the words %q, want an address, a prefix and a name", processVariable, words)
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
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		t.Fatal(err)
	}
}

// processNode returns the node as which a child process registers.
func processNode(name string) cluster.Node {
	return cluster.Node{Name: name, Weight: 1, Admin: []string{"10.1.1.1:6970"}}
}

// testPausedProcess suspends a process for longer than its session timeout, as happens when a
// virtual machine is migrated. The node must disappear, and register again when it resumes.
func testPausedProcess(t *testing.T, g *group) {
	watcher := g.startJoined("n2")[0]

	// The child runs the same top-level test, so that it gets the same Kind.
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
