package admin

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// With the JSON log format, all output is JSON, as a log collector for containers expects. One line
// says that the node is ready and gives its version and addresses.
func TestAllOutputIsJSON(t *testing.T) {
	t.Parallel()
	node := exec.Command(testkit.BinaryPath(), "serve", "--data", filepath.Join(t.TempDir(), "data"), "--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0",
		"--log-format", "json", "--trusted-proxies", "0.0.0.0/0") // This setting causes a warning.
	output, w := io.Pipe()
	node.Stdout, node.Stderr = w, w
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	watchdog := time.AfterFunc(testkit.WaitTimeout, func() { node.Process.Kill() })
	defer watchdog.Stop()
	ended := make(chan error, 1)
	go func() {
		ended <- node.Wait()
		w.Close()
	}()

	counts := map[string]int{}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		var line struct {
			Message string `json:"msg"`
			Version string
			Ops     []string
		}
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			t.Errorf("a line is not JSON: %s", lines.Text())
		}
		counts[line.Message]++
		if line.Message != "ready" {
			continue
		}
		if len(line.Ops) != 1 || !strings.Contains(line.Version, " go1.") {
			t.Fatalf("the node is ready, and says %s; want its version and an ops address", lines.Text())
		}
		if a := testkit.DoHTTP(t, "GET", "http://"+line.Ops[0]+"/readyz", ""); a.Status != http.StatusOK {
			t.Errorf("/readyz of the node that says that it is ready: %d %s", a.Status, a.Body)
		}
		node.Process.Signal(syscall.SIGHUP)
		node.Process.Signal(syscall.SIGTERM)
	}
	if err := <-ended; err != nil || counts["ready"] != 1 || counts["stopping"] != 1 {
		t.Errorf("the node ended with %v and printed %v, want one line each: ready, stopping", err, counts)
	}
}

// An error at startup is also reported as JSON.
func TestStartupErrorIsJSON(t *testing.T) {
	t.Parallel()
	for _, wrong := range []string{"--store=tape", "--public=192.0.2.1:1"} {
		stdout, stderr, code := testkit.RunCommand(t, "", "serve", "--log-format", "json", "--data", t.TempDir(), "--public-without-auth", wrong)
		if code == 0 || stdout != "" || !json.Valid([]byte(stderr)) {
			t.Errorf("with %s it ended with %d and printed %s%s, want an error in JSON", wrong, code, stdout, stderr)
		}
	}
}
