package admin

import (
	"errors"
	"net/http"
	"path/filepath"
	"syscall"
	"testing"

	"gopush/internal/testkit"
)

func TestNodeOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	for _, fate := range []string{"stalled", "ended"} {
		t.Run(fate, func(t *testing.T) {
			t.Parallel()
			pipe := filepath.Join(t.TempDir(), "log")
			if err := syscall.Mkfifo(pipe, 0o600); err != nil {
				t.Fatal(err)
			}
			fd, err := syscall.Open(pipe, syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
			if err != nil {
				t.Fatal(err)
			}
			n := testkit.StartNodeWith(t, t.TempDir(), []string{"sh", "-c", `exec "$@" 2>"$0"`, pipe, testkit.BinaryPath()})
			testkit.Eventually(t, "the node watches its metrics", func() bool {
				nodes := n.Status().Nodes
				return len(nodes) > 0 && nodes[0].State == "serving"
			})
			subscriber := n.Subscribe("k", "", "1")
			if fate == "ended" {
				// A process that a parallel test has just forked holds a copy of the descriptor until
				// it executes its program. The node's writes succeed for that long.
				syscall.Close(fd)
				testkit.Eventually(t, "the pipe has no reader", func() bool { return !hasReader(t, pipe) })
			} else {
				defer syscall.Close(fd)
				for err == nil {
					_, err = syscall.Write(fd, make([]byte, 16))
				}
			}

			// An event loop logs this mistake, and the deletion is audited.
			mistaken := testkit.Dial(t, n.Public[0])
			mistaken.Send(testkit.EncodeCommand("sub", "k", "soon"))
			mistaken.Expect("-p")
			if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/other/messages"), ""); a.Status != http.StatusOK {
				t.Errorf("the deletion is answered with %d %s", a.Status, a.Body)
			}
			n.Push("k", "1", "?expire=0")
			subscriber.ReadMessage()

			if fate == "ended" {
				testkit.Eventually(t, "the lost lines are counted", func() bool { return n.MetricValue("gopush_log_dropped_total") >= 2 })
				n.ExpectProblems("log_dropped")
			}
			if err := n.Stop(); err != nil {
				t.Errorf("the node ended with %v", err)
			}
		})
	}
}

// hasReader reports whether any process has the named pipe open for reading.
func hasReader(t *testing.T, pipe string) bool {
	t.Helper()
	fd, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if errors.Is(err, syscall.ENXIO) {
		return false
	}
	if err != nil {
		t.Fatal(err)
	}
	syscall.Close(fd)
	return true
}
