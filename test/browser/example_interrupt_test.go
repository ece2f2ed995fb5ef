//go:build unix

package browser

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A terminal sends its interrupt to the backend and to the node, and the backend then stops the
// node, too. Depending on the timing, the second signal kills the node. That is no failure.
func TestInterruptEndsExampleCleanly(t *testing.T) {
	t.Parallel()
	node := testenv.Program(t, "node")
	testenv.File(t, "the libraries of the examples", "../../examples/node_modules")
	dir := t.TempDir()
	killedBySignal := filepath.Join(dir, "gopush")
	// The inbox pushes a message when it starts, so the script names a real admin listener.
	script := `#!/bin/sh
echo '{"msg":"ready","public":["none"],"admin":["` + testkit.StartNode(t).Admin[0] + `"]}' >&2
exec sleep 600
`
	testkit.WriteScript(t, killedBySignal, script)
	for _, name := range []string{"chat", "inbox"} {
		cmd := exec.Command(node, filepath.Join("../../examples", name, "server.js"))
		cmd.Env = append(os.Environ(), "PORT=0", "TMPDIR="+dir, "EXAMPLE_GOPUSH="+killedBySignal)
		testkit.SetProcessGroup(cmd)
		testkit.StartProcess(t, cmd).AwaitSubstring("The console of its node")
		if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("after an interrupt, the %s ends with %v", name, err)
		}
	}
}
