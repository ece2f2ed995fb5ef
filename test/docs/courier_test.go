package docs

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The example kills its node while the app is offline, and again while it is connected.
func TestMakeCourierSurvivesKilledNode(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	// The first build downloads modules, and reports that.
	if out, err := exec.Command("go", "-C", "../../examples/courier", "build", "-o", os.DevNull, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	// The flag -o skips a target. The test has its own binary of the node.
	cmd := exec.Command(testenv.Program(t, "make"), "-o", "build", "courier")
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKELEVEL=", "TMPDIR="+t.TempDir(), "EXAMPLE_GOPUSH="+testkit.BinaryPath())
	testkit.SetProcessGroup(cmd)
	got, want := testkit.RunToEnd(t, cmd), testkit.DocsBlock(t, "examples/courier/README.md", "text shift")
	if !strings.HasSuffix(got, want) {
		t.Errorf("make courier printed\n%s\nwant\n%s", got, want)
	}
}
