package limits

import (
	"bytes"
	"crypto/tls"
	"io"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// http2Flood is a client that opens many streams, and never lets the node send their bodies.
type http2Flood struct {
	name, path     string
	conns, streams int
	headerBytes    int
	resets         bool
}

// send opens the streams of one connection. It returns when the node has read them all, or has
// closed the connection.
func (f http2Flood) send(t *testing.T, addr string) {
	c := tls.Client(testkit.DialFrom(t, "127.0.0.2", addr).Conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	out, block := bytes.NewBufferString(http2.ClientPreface), new(bytes.Buffer)
	framer, encoder := http2.NewFramer(out, c), hpack.NewEncoder(block)
	framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0})
	fields := [][2]string{{":method", "GET"}, {":scheme", "https"}, {":authority", addr}, {":path", f.path}}
	for range f.headerBytes / 2000 { // Each repetition takes one byte on the wire.
		fields = append(fields, [2]string{"cookie", strings.Repeat("x", 2000)})
	}
	for i := range uint32(f.streams) {
		block.Reset()
		for _, field := range fields {
			encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
		}
		framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 2*i + 1, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
		if f.resets {
			framer.WriteRSTStream(2*i+1, http2.ErrCodeCancel)
		}
	}
	framer.WritePing(false, [8]byte{})
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	go io.Copy(c, out)
	for {
		if frame, err := framer.ReadFrame(); err != nil || frame.Header().Type == http2.FramePing {
			return
		}
	}
}

// The node closes connections of the flooding address, and keeps serving another address.
func TestAloneHTTP2FloodsStayWithinMemory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const planned = 2 * 16 << 20
	for _, f := range []http2Flood{
		{name: "subscribers", path: "/v1/sub/k", conns: 40, streams: 120},
		{name: "unread errors", path: "/missing", conns: 24, streams: 250},
		{name: "unread pages", path: "/1/msg/get?k=large&m=0", conns: 2, streams: 120},
		{name: "large headers", path: "/v1/sub/k", conns: 30, streams: 40, headerBytes: 50_000},
		{name: "resets", path: "/v1/sub/k", conns: 3, streams: 2000, resets: true},
	} {
		t.Run(f.name, func(t *testing.T) {
			n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), "--max-memory-bytes", "16MiB", "--store", "memory")...)
			n.Push("large", `"`+strings.Repeat("x", 300<<10)+`"`, "")
			witness := testkit.DialHTTP2(t, testkit.HTTP2Transport(), n.Public[1]).Subscribe("k")
			live := func() int {
				testkit.DoHTTP(t, "GET", n.OpsURL("/debug/pprof/heap?gc=1"), "")
				return int(n.MetricValue("go_memstats_heap_alloc_bytes") + n.MetricValue("go_memstats_stack_inuse_bytes"))
			}
			before, growth := live(), 0
			for range f.conns {
				f.send(t, n.Public[1])
			}
			if !f.resets {
				n.ExpectClosed("max_memory", 1)
			}
			if !testkit.Poll(func() bool { growth = live() - before; return growth <= planned }) {
				t.Errorf("the flood takes %d MiB, want at most %d", growth>>20, planned>>20)
			}
			t.Logf("the flood takes %d MiB, and %.0f connections were closed", growth>>20, n.ClosedCount("max_memory"))
			n.Push("k", "1", "")
			witness.Expect("k", "1")
		})
	}
}
