package limits

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// sendQueue returns how many bytes are in the kernel's send queue at the other end of conn, which
// must be a local IPv4 connection.
func sendQueue(t *testing.T, conn net.Conn) int64 {
	t.Helper()
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		t.Fatal(err)
	}
	port := func(a net.Addr) string { return fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port) }
	for line := range strings.Lines(string(table)) {
		// The fields are: number, local address, remote address, state, and "send queue:receive
		// queue".
		f := strings.Fields(line)
		if strings.HasSuffix(f[1], port(conn.RemoteAddr())) && strings.HasSuffix(f[2], port(conn.LocalAddr())) {
			queued, _, _ := strings.Cut(f[4], ":")
			n, err := strconv.ParseInt(queued, 16, 64)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
	}
	t.Fatalf("/proc/net/tcp has no connection from %v", conn.RemoteAddr())
	return 0
}

func TestStalledClientHoldsLittleKernelMemory(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachEngine(t, []string{"--slow-consumers", "=drop"}, func(t *testing.T, n *testkit.Node) {
		stalled := n.Subscribe("k")
		for range 80 {
			n.Push("k", strings.Repeat("x", 100_000), "?expire=0")
		}
		testkit.Eventually(t, "the waiting output in gopush_memory_bytes", func() bool { return n.MetricValue("gopush_memory_bytes") > 500_000 })
		if queued := sendQueue(t, stalled.Conn); queued > 512<<10 {
			t.Errorf("the kernel holds %d bytes for a client that does not read, want at most 512 KiB", queued)
		}
	})
}
