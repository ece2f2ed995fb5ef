package clients

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// closeTolerance is how much later than its deadline a connection may be closed. The node checks
// deadlines once per second, and a busy machine adds more delay. A connection is never closed
// early.
const closeTolerance = 8 * time.Second

// expectEndAt reads until the node closes the connection, and checks the data. The time from the
// parameter "begin" until the close must be between due and due+closeTolerance.
func expectEndAt(p *testkit.RawConn, begin time.Time, due time.Duration, want string) {
	p.T.Helper()
	p.ExpectEnd(want)
	if took := time.Since(begin); took < due || took > due+closeTolerance {
		p.T.Errorf("closed after %v, want %v", took, due)
	}
}

// slowSender is a client that sends its text byte by byte.
type slowSender struct {
	*testkit.RawConn
	text string
}

// sendByte sends the byte at index i, waits briefly, and reports whether the node has closed the
// connection.
func (p *slowSender) sendByte(i int) (closed bool) {
	p.T.Helper()
	if i >= len(p.text) {
		p.T.Fatalf("still open after %d bytes sent one by one", i)
	}
	p.TrySend(p.text[i : i+1])
	p.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	got, err := p.Reader.ReadByte()
	if err == nil {
		p.T.Fatalf("%.40q… sent byte by byte was answered with %q", p.text, got)
	}
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// The first command must be complete within first_packet_timeout, even if its bytes keep trickling
// in.
func TestFirstPacketTimeout(t *testing.T) {
	testenv.Slow(t)
	beginnings := []string{
		"", "*", "*3\r\n$3\r\nsub\r\n$1\r\nk", testkit.EncodeCommand("sub", "k", "30")[:20],
		"GET /sub?key=k", "GET /sub?key=k&heartbeat=30 HTTP/1.1\r\nHost: x\r\n", testkit.WSHandshake("k", "")[:80],
	}
	slowly := []string{
		testkit.EncodeCommand("sub", strings.Repeat("k", 200), "30"),
		"GET /1/time/get HTTP/1.1\r\nHost: x\r\nX-Slow: " + strings.Repeat("x", 200),
		testkit.WSHandshake("k", "", "X-Slow: "+strings.Repeat("x", 200)),
	}
	const timeout = 3 * time.Second // The subscriber must meet it even during a stall.
	testkit.ForEachEngine(t, []string{"--first-packet-timeout", timeout.String()}, func(t *testing.T, n *testkit.Node) {
		begin := time.Now()
		subscriber := n.Subscribe("k")
		silent := make([]*testkit.RawConn, len(beginnings))
		for i, sent := range beginnings {
			silent[i] = testkit.Dial(t, n.Public[0])
			silent[i].Send(sent)
		}
		slow := make([]*slowSender, len(slowly))
		for i, text := range slowly {
			slow[i] = &slowSender{testkit.Dial(t, n.Public[0]), text}
		}
		for at := 0; len(slow) > 0; at++ {
			slow = slices.DeleteFunc(slow, func(p *slowSender) bool { return p.sendByte(at) })
		}
		for _, p := range silent {
			expectEndAt(p, begin, timeout, "")
		}
		n.ExpectClosed("first_packet_timeout", float64(len(beginnings)+len(slowly)))
		subscriber.Send("h")
		subscriber.Expect("+h\r\n")
	})
}

// shortHeartbeatTimeout is the time after which a silent subscriber with the shortest heartbeat is
// closed: 1 s plus a grace period of 5 s.
const shortHeartbeatTimeout = 6 * time.Second

// subscribeShortHeartbeat subscribes to key with a heartbeat of 1 s.
func subscribeShortHeartbeat(n *testkit.Node, key string) *testkit.RawConn {
	n.T.Helper()
	p := testkit.Dial(n.T, n.Public[0])
	p.Send(testkit.EncodeCommand("sub", key, "1", "", "1"))
	p.Expect("+h\r\n")
	return p
}

func subscribeShortHeartbeatWS(n *testkit.Node, key string) *testkit.WSConn {
	n.T.Helper()
	p := testkit.Dial(n.T, n.Public[0])
	p.Send(strings.Replace(testkit.WSHandshake(key, ""), "heartbeat=60", "heartbeat=1", 1))
	web := p.ReadUpgrade()
	web.ExpectText("+h\r\n")
	return web
}

// A subscriber is closed if it sends no heartbeat for its interval plus 5 s. Pushes to it, pings
// and partial frames do not extend the deadline.
func TestHeartbeatTimeout(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachEngine(t, []string{"--min-heartbeat", "1s"}, func(t *testing.T, n *testkit.Node) {
		begin := time.Now()
		silent, web, half := subscribeShortHeartbeat(n, "silent"), subscribeShortHeartbeatWS(n, "silent"), subscribeShortHeartbeatWS(n, "silent")
		half.Send(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h")[:3])
		pushed, pinging, once, alive := subscribeShortHeartbeat(n, "pushed"), subscribeShortHeartbeatWS(n, "pinging"), subscribeShortHeartbeat(n, "once"), subscribeShortHeartbeat(n, "alive")

		var beat time.Time // the time at which the client named "once" sent its only heartbeat
		subscribed := time.Now()
		messages := pushUntilClosed(n, "pushed", pushed, func() {
			alive.Send("h")
			alive.Expect("+h\r\n")
			pinging.TrySend(testkit.MaskedFrame(testkit.FinBit|testkit.OpPing, "x"))
			if beat.IsZero() && time.Since(subscribed) >= time.Second {
				beat = time.Now()
				once.Send("h")
			}
		})
		if took := time.Since(begin); took < shortHeartbeatTimeout || took > shortHeartbeatTimeout+closeTolerance {
			t.Errorf("closed after %d messages in %v, want %v", messages, took, shortHeartbeatTimeout)
		}
		expectEndAt(silent, begin, shortHeartbeatTimeout, "")
		web.ExpectClose(1008)
		half.ExpectClose(1008)
		expectPongsAndClose(pinging, 1008)
		expectEndAt(once, beat, shortHeartbeatTimeout, "+h\r\n")
		alive.Send("h")
		alive.Expect("+h\r\n")
		for _, p := range []*testkit.RawConn{web.RawConn, half.RawConn, pinging.RawConn, silent, pushed, once} {
			p.Close()
		}
		n.ExpectClosed("heartbeat_timeout", 6)
	})
}

// pushUntilClosed pushes to key ten times per second until p is closed, and calls the given
// function after each message. It returns the number of messages that p received.
func pushUntilClosed(n *testkit.Node, key string, p *testkit.RawConn, then func()) (messages int) {
	n.T.Helper()
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for ; ; messages++ {
		n.Push(key, "1", "?expire=0")
		_, err := p.Reader.Peek(1)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			n.T.Fatalf("neither a message nor the end after %d messages", messages)
		}
		if err != nil {
			return messages
		}
		p.ReadMessage()
		then()
		<-ticker.C
	}
}

// expectPongsAndClose is like ExpectClose, but first skips any pongs.
func expectPongsAndClose(p *testkit.WSConn, code int) {
	p.T.Helper()
	for {
		if next, err := p.Reader.Peek(1); err != nil || next[0] != testkit.FinBit|testkit.OpPong {
			p.ExpectClose(code)
			return
		}
		p.ReadFrame()
	}
}
