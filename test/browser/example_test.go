package browser

import (
	"encoding/base64"
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var screenshots = flag.Bool("screenshots", false, "write the screenshots of the examples, the tutorial and the recipes")

// startExample starts the backend and the node of an example, and returns the URL of its page.
func startExample(t *testing.T, name string, variables ...string) string {
	t.Helper()
	node := testenv.Program(t, "node")
	testenv.File(t, "the libraries of the examples", "../../examples/node_modules")
	addr := testenv.FreeAddress(t)
	_, port, _ := net.SplitHostPort(addr)
	cmd := exec.Command(node, filepath.Join("../../examples", name, "server.js"))
	cmd.Env = append(append(os.Environ(), "PORT="+port, "TMPDIR="+t.TempDir(), "EXAMPLE_GOPUSH="+testkit.BinaryPath()), variables...)
	testkit.SetProcessGroup(cmd)
	testkit.StartProcess(t, cmd).AwaitSubstring(" is at http://" + addr)
	return "http://" + addr
}

// saveScreenshot replaces an image file of the repository, if the flag -screenshots is set.
func (p *tab) saveScreenshot(path string) {
	p.t.Helper()
	if !*screenshots || p.b.name != "chromium" {
		return
	}
	var shot struct{ Data string }
	p.call("browsingContext.captureScreenshot", nil, &shot)
	image, err := base64.StdEncoding.DecodeString(shot.Data)
	p.must(err)
	p.must(os.WriteFile(filepath.Join("../..", path), image, 0o644))
}
