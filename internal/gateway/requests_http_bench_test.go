package gateway

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"

	"gopush/internal/base/trust"
	"gopush/internal/message"
	"gopush/internal/web"
)

// chinese128 is a payload with non-ASCII text that has the same length as payload128.
var chinese128 = []byte(`{"from":"李雷","text":"` + strings.Repeat("今天天气很好", 5) + `","n":123456}`)

// preparePush adds a publisher and a subscriber of the same key to one loop, and returns a
// function. That function passes unstored pushes of the payload to the publisher's connection in a
// single read, and runs the loop until they are delivered. The argument "pipelined" is the number
// of pushes.
func preparePush(tb testing.TB, payload []byte, pipelined int) func() {
	tb.Helper()
	l, hub := newBenchLoop(tb)
	l.mu.Lock() // Hold the loop's lock, so that the hub's goroutines cannot do the loop's work.
	tb.Cleanup(l.mu.Unlock)
	s := &web.Settings{MaxKeyBytes: 255, MaxMessageBytes: 1 << 20}
	h := web.Admin(web.Config{Keys: hub, Settings: func() *web.Settings { return s }})
	ln := &Listener{g: l.g, kind: Admin, number: uint8(len(l.g.listeners.all)), addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	ln.TrustLocal(new(trust.Rule))
	ln.ServePushes(h.Pushes)
	l.g.listeners.all = append(l.g.listeners.all, ln)
	l.dial(subCommand("user0000001"))
	// This push makes the hub load the key before the measurement.
	hub.Publish(tb.Context(), []message.Push{{Key: "user0000001", Payload: payload128}})
	c := l.add(ln, 8)
	one := fmt.Appendf(nil, "POST /v1/push/user0000001?expire=0 HTTP/1.1\r\nHost: 127.0.0.1:6970\r\nUser-Agent: Go-http-client/1.1\r\n"+
		"Content-Length: %d\r\nContent-Type: application/json\r\nAccept-Encoding: gzip\r\n\r\n%s", len(payload), payload)
	in := bytes.Repeat(one, pipelined)
	return func() {
		l.requests.NewTurn()
		l.input(c, in)
		l.drainQueue()
		for l.fanout.Run(l, turnBudget) {
			continue
		}
	}
}

// The loop receives a push over HTTP, answers it and delivers the message.
func BenchmarkPush(b *testing.B) {
	for text, payload := range map[string][]byte{"ASCII": payload128, "Chinese": chinese128} {
		for _, pipelined := range []int{1, 16} {
			b.Run(fmt.Sprint(text, ", ", pipelined, " in a read"), func(b *testing.B) {
				run := preparePush(b, payload, pipelined)
				b.ReportAllocs()
				for b.Loop() {
					run()
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(pipelined), "ns/push")
			})
		}
	}
}

// A push may allocate six times: for the key, the payload, the slice of pushes, the answer
// function, the call and the message. Delivering and answering allocate nothing.
func TestPushAllocations(t *testing.T) {
	run := preparePush(t, payload128, 1)
	run()
	if n := testing.AllocsPerRun(1000, run); n > 6 {
		t.Errorf("%v allocations, want at most 6", n)
	}
}
