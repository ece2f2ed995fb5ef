package test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"gopush/internal/testkit/server"

	"gopush/internal/testenv"
)

// ResidentMemory returns the resident memory of the process in bytes. The race detector never
// releases its own memory, so in a race build it returns the figure of the Go runtime instead.
func (n *Node) ResidentMemory() int {
	n.T.Helper()
	if server.Race {
		m := n.Stat("memory")
		return int(m["sys"].(float64) - m["heap_released"].(float64))
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Cmd.Process.Pid))
	if err != nil {
		n.T.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	var kib int
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		n.T.Fatal(err)
	}
	return kib << 10
}

// The node returns the memory for a burst of connections to the operating system soon after they
// close.
func TestMemoryAfterABurst(t *testing.T) {
	testenv.Slow(t)
	ForEachEngine(t, nil, func(t *testing.T, n *Node) {
		before := n.ResidentMemory()
		const half = 1500
		var conns []net.Conn
		for i := range half {
			// net/http keeps a goroutine and buffers for each connection.
			web := Dial(t, n.Public[0])
			if i%100 == 0 {
				web.ExpectPlainRequest()
			} else {
				web.Send(TimeRequest)
			}
			p := Dial(t, n.Public[0])
			p.Send(EncodeCommand("sub", fmt.Sprint("device", i), "60"))
			conns = append(conns, web, p)
		}
		Eventually(t, "all are connected", func() bool {
			return n.MetricValue("gopush_keys_subscribed") == half && n.MetricValue("gopush_connections_http_total") >= half
		})
		peak := n.ResidentMemory()
		if peak-before < 4<<20 {
			t.Errorf("%d connections take %d KiB: too little to see it go", 2*half, (peak-before)>>10)
		}
		closeAll(conns)
		Eventually(t, "all have gone", func() bool { return n.MetricValue("gopush_connections") < 10 })
		Eventually(t, fmt.Sprintf("most of what lies between %d and %d KiB goes back", before>>10, peak>>10), func() bool {
			return n.ResidentMemory() < before+(peak-before)/2
		})
		t.Logf("memory was %d KiB, then %d, then %d", before>>10, peak>>10, n.ResidentMemory()>>10)
	})
}
