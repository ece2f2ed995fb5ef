package gateway_test

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"gopush/internal/gateway"
)

// The HTTP connection that gets the last free file descriptor is served, although handing a
// connection over to net/http briefly needs two descriptors.
//
// The gateway runs alone in a child process, so that nothing else competes for descriptors. A whole
// node would not do, because its store and its connection records open files at any time.
func TestLastDescriptorServesRequest(t *testing.T) {
	gateway.NeedEngine(t, gateway.EngineEpoll)
	t.Parallel()
	const child = "GOPUSH_TEST_LAST_DESCRIPTOR"
	if os.Getenv(child) == "" {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), child+"=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("the child process ended with %v and printed:\n%s", err, out)
		}
		return
	}

	// A second loop would compete too, because even a failed accept holds a descriptor briefly.
	a := startAdmin(t, gateway.EngineEpoll, false, func(cfg *gateway.Config) { cfg.Loops = 1 })
	c := dialAdmin(t, a.pushAddr, false)
	awaitConnections(t, a.server, 1)
	useAllDescriptors(t)

	io.WriteString(c, post("/v1/push/k", "1"))
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("status %d, want 200", resp.StatusCode)
	}
}

// useAllDescriptors permanently lowers the descriptor limit of the process, and occupies every free
// descriptor until the test ends.
func useAllDescriptors(t *testing.T) {
	t.Helper()
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 128, Max: 128}); err != nil {
		t.Fatal(err)
	}
	for {
		f, err := os.Open(os.DevNull)
		if errors.Is(err, syscall.EMFILE) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
	}
}
