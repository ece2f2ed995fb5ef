package docs

import (
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestMakeBoardEndsWithoutAnError(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	checkMakeEnds(t, "board", "The board is at")
}

func TestMakeRoomEndsWithoutAnError(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	testenv.File(t, "the JavaScript package", "../../sdk/js/embedded/gopush.js")
	checkMakeEnds(t, "room", "The auction is at")
}

// checkMakeEnds checks that an example prints only its two addresses, even after Ctrl-C.
func checkMakeEnds(t *testing.T, example, greeting string) {
	// Compiling the example for the first time can take longer than the wait below.
	testkit.RunToEnd(t, exec.Command("go", "build", "-o", os.DevNull, "../../examples/"+example))

	// The flag -o skips a target. The test has its own binary of the node.
	cmd := exec.Command(testenv.Program(t, "make"), "-o", "build", "-o", "bell-if-possible", example)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKELEVEL=", "PORT=0", "TMPDIR="+t.TempDir(), "EXAMPLE_GOPUSH="+testkit.BinaryPath())
	printed := new(testkit.SyncBuffer)
	cmd.Stdout, cmd.Stderr = printed, printed
	testkit.SetProcessGroup(cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	testkit.Eventually(t, "the example runs", func() bool { return strings.Contains(printed.String(), greeting) })

	console := regexp.MustCompile(`http://\S+`).FindString(printed.String())
	if got := testkit.DoHTTP(t, "GET", console+"v1/status", ""); got.Status != http.StatusOK {
		t.Errorf("without an API key, the console gets the status %d", got.Status)
	}

	// A terminal sends the signal to the whole process group.
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // An interrupted make always ends by raising the signal again.
	if !regexp.MustCompile(`^The console .* http://\S+\n` + greeting + ` http://\S+\n$`).MatchString(printed.String()) {
		t.Errorf("make %s printed\n%s\nwant only the addresses of the console and the example", example, printed)
	}
}
