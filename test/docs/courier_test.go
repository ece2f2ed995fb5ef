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

func TestPhoneGuideShowsTheCodeOfItsExample(t *testing.T) {
	t.Parallel()
	read := func(name string) string {
		text, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	checked := 0
	for _, block := range fencedBlock.FindAllStringSubmatch(read("docs/start/phone-app.md"), -1) {
		if name, text := block[2], block[3]; name != "" {
			checked++
			for paragraph := range strings.SplitSeq(text, "\n\n") {
				if !strings.Contains(read("examples/courier/"+name), paragraph) {
					t.Errorf("examples/courier/%s lacks\n%s", name, paragraph)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("the guide has no blocks with the name of a file")
	}
}
