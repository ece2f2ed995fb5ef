package limits

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// sendQueues returns how many bytes the kernel holds for the open and closed connections that a
// local IPv4 listener has accepted.
func sendQueues(t *testing.T, listener string) (sum int64) {
	t.Helper()
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		t.Fatal(err)
	}
	port := fmt.Sprintf(":%04X", netip.MustParseAddrPort(listener).Port())
	seen := map[string]bool{} // A line can appear twice if the table changes meanwhile.
	for line := range strings.Lines(string(table)) {
		// The fields are: number, local address, remote address, state, and "send queue:receive
		// queue".
		f := strings.Fields(line)
		if strings.HasSuffix(f[1], port) && !seen[f[2]] {
			seen[f[2]] = true
			queued, _, _ := strings.Cut(f[4], ":")
			n, err := strconv.ParseInt(queued, 16, 64)
			if err != nil {
				t.Fatal(err)
			}
			sum += n
		}
	}
	if len(seen) == 0 {
		t.Fatalf("/proc/net/tcp has no socket of %s", listener)
	}
	return sum
}

func TestStalledClientHoldsLittleKernelMemory(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachEngine(t, []string{"--max-pending-bytes", "16MiB"}, func(t *testing.T, n *testkit.Node) {
		n.Subscribe("k")
		for range 80 {
			n.Push("k", strings.Repeat("x", 100_000), "?expire=0")
		}
		testkit.Eventually(t, "the waiting output in gopush_memory_bytes", func() bool { return n.MetricValue("gopush_memory_bytes") > 500_000 })
		if queued := sendQueues(t, n.Public[0]); queued > 512<<10 {
			t.Errorf("the kernel holds %d bytes for a client that does not read, want at most 512 KiB", queued)
		}
	})
}

// stall subscribes to the key k with a client that stops reading after the confirmation.
func stall(t *testing.T, addr, protocol string) {
	p := testkit.DialSmallBuffer(t, addr)
	if protocol == "tls" || protocol == "http2" {
		p = testkit.NewConn(t, tls.Client(p.Conn, testkit.HTTP2Transport().TLSClientConfig))
	}
	switch protocol {
	case "websocket":
		p.Send(testkit.WSHandshake("k", ""))
		p.ReadUpgrade()
	case "http2":
		subscribeWithLargeWindow(t, p)
	default:
		p.Send(testkit.EncodeCommand("sub", "k", "3600"))
		p.Expect("+h\r\n")
	}
}

// subscribeWithLargeWindow subscribes to the key k over HTTP/2. As with a browser, flow control
// allows more output than the socket takes.
func subscribeWithLargeWindow(t *testing.T, p *testkit.RawConn) {
	const window = 6 << 20
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for name, value := range map[string]string{":method": "GET", ":scheme": "https", ":authority": "localhost", ":path": "/v1/sub/k"} {
		encoder.WriteField(hpack.HeaderField{Name: name, Value: value})
	}
	p.Send(http2.ClientPreface)
	framer := http2.NewFramer(p, p.Reader)
	framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: window})
	framer.WriteWindowUpdate(0, window)
	framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		if frame.Header().Type == http2.FrameHeaders {
			return
		}
	}
}

// The output would fit into each socket. A high max_memory_bytes must not raise the limit.
func TestAloneStalledCrowdHoldsLimitedKernelMemory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const clients, messages, limit = 250, 6, 64 << 20 / 8
	for _, name := range []string{"auto/resp", "epoll/websocket", "net/resp", "auto/tls", "net/tls", "auto/http2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			engine, protocol, _ := strings.Cut(name, "/")
			n := testkit.StartNodeWith(t, t.TempDir(), []string{"env", "GOMEMLIMIT=64MiB", testkit.BinaryPath()},
				append(testkit.HTTP2Flags(t), "--engine", engine, "--loops", "2", "--store", "memory", "--max-memory-bytes", "1GiB")...)
			addr := n.Public[0]
			if protocol == "tls" || protocol == "http2" {
				addr = n.Public[1]
			}
			for range clients {
				stall(t, addr, protocol)
			}
			healthy := n.Subscribe("k", "", "1")
			for range messages {
				n.Push("k", strconv.Quote(strings.Repeat("x", 16_000)), "?expire=600")
				healthy.Next()
			}

			testkit.Eventually(t, "the metric shows the output", func() bool { return n.MetricValue("gopush_socket_memory_bytes") > limit/8 })
			testkit.Eventually(t, "the metric shows the shortage", func() bool { return n.MetricValue("gopush_socket_memory_short") == 1 })
			if got := n.MetricValue("gopush_socket_memory_max_bytes"); got != limit {
				t.Errorf("the limit is %v bytes, want %d", got, limit)
			}
			if held, closed := sendQueues(t, addr), n.ClosedCount("max_memory"); held > limit || closed > 0 {
				t.Errorf("the kernel holds %d bytes, and %v clients were closed, want at most %d and none", held, closed, limit)
			}
			resumed := n.Subscribe("k", "", "1", "0")
			for range messages {
				resumed.Next()
			}
		})
	}
}

// While the node holds back output, it must still notice a client that reads too little, and close
// that client before its queue fills max_memory_bytes.
func TestAloneSlowClientIsClosedBesideStalledCrowd(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	payload := strconv.Quote(strings.Repeat("x", 10_000))
	for _, name := range []string{"auto/resp", "auto/trickle", "net/trickle", "auto/tls", "auto/http2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			engine, protocol, _ := strings.Cut(name, "/")
			n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), "--engine", engine, "--store", "memory",
				"--max-memory-bytes", "32MiB", "--max-pending-bytes", "64KiB")...)
			subscribe := func(key string) *testkit.RawConn {
				p := testkit.DialSmallBuffer(t, n.Public[0])
				p.Send(testkit.EncodeCommand("sub", key, "3600"))
				p.Expect("+h\r\n")
				return p
			}
			for range 60 {
				subscribe("crowd")
			}
			n.Push("crowd", strconv.Quote(strings.Repeat("x", 800_000)), "?expire=0")
			testkit.Eventually(t, "the crowd holds its part of the kernel's memory", func() bool {
				return n.MetricValue("gopush_socket_memory_bytes") > n.MetricValue("gopush_socket_memory_max_bytes")/5
			})

			read := func() {}
			switch protocol {
			case "trickle":
				p := subscribe("k")
				read = func() { p.Read(make([]byte, 2000)) } // The read fails once the client is closed.
			case "resp":
				stall(t, n.Public[0], protocol)
			default:
				stall(t, n.Public[1], protocol)
			}
			testkit.Eventually(t, "the client is closed as slow", func() bool {
				n.Push("k", payload, "?expire=0")
				read()
				return n.ClosedCount("slow") > 0
			})
			if closed, short := n.ClosedCount("max_memory"), n.MetricValue("gopush_socket_memory_short"); closed > 0 || short != 1 {
				t.Errorf("%v clients were closed for memory, and gopush_socket_memory_short is %v, want 0 and 1", closed, short)
			}
		})
	}
}

func TestAloneStalledCrowdIsClosedAsLastResort(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory", "--max-memory-bytes", "16MiB")
	if got := n.MetricValue("gopush_socket_memory_max_bytes"); got != 8<<20 {
		t.Errorf("the limit is %v bytes, want half of max_memory_bytes", got)
	}
	const clients = 4000
	for range clients {
		stall(t, n.Public[0], "resp")
	}
	healthy := n.Subscribe("k", "", "1")
	n.Push("k", strconv.Quote(strings.Repeat("x", 100_000)), "?expire=600")
	healthy.Next()

	// The status reports a problem once a tenth of the clients have been closed. It samples the
	// counters only every ten seconds, so it needs a deadline of its own.
	const cause = "the kernel's socket buffers"
	testkit.Eventually(t, "the log names the cause", func() bool { return strings.Contains(n.Stderr.String(), cause) })
	testkit.Eventually(t, "a tenth of the clients are closed", func() bool { return n.ClosedCount("max_memory") > clients/10 })
	testkit.Eventually(t, "the status names the cause", func() bool { return strings.Contains(fmt.Sprint(n.Status().Problems), cause) })
}
