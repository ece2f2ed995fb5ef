package test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// closeTolerance is how much later than its deadline a connection may be closed. The node checks
// deadlines once per second, and a busy machine adds more delay. A connection is never closed
// early.
const closeTolerance = 8 * time.Second

// expectEndAt reads until the node closes the connection. That must happen between due and due+late
// after begin.
func expectEndAt(p *rawConn, begin time.Time, due time.Duration, want string) {
	p.t.Helper()
	p.expectEnd(want)
	if took := time.Since(begin); took < due || took > due+closeTolerance {
		p.t.Errorf("closed after %v, want %v", took, due)
	}
}

// slowSender is a peer that sends its text byte by byte.
type slowSender struct {
	*rawConn
	text string
}

// sendByte sends byte i and waits a moment for the node to close.
func (p *slowSender) sendByte(i int) (closed bool) {
	p.t.Helper()
	if i >= len(p.text) {
		p.t.Fatalf("still open after %d bytes sent one by one", i)
	}
	p.trySend(p.text[i : i+1])
	p.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	got, err := p.reader.ReadByte()
	if err == nil {
		p.t.Fatalf("%.40q… sent byte by byte was answered with %q", p.text, got)
	}
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// The first command must be complete within first_packet_timeout, even if its bytes keep trickling
// in.
func TestFirstPacketTimeout(t *testing.T) {
	beginnings := []string{
		"", "*", "*3\r\n$3\r\nsub\r\n$1\r\nk", encodeCommand("sub", "k", "30")[:20],
		"GET /sub?key=k", "GET /sub?key=k&heartbeat=30 HTTP/1.1\r\nHost: x\r\n", wsHandshake("k", "")[:80],
	}
	slowly := []string{
		encodeCommand("sub", strings.Repeat("k", 200), "30"),
		"GET /1/time/get HTTP/1.1\r\nHost: x\r\nX-Slow: " + strings.Repeat("x", 200),
		wsHandshake("k", "", "X-Slow: "+strings.Repeat("x", 200)),
	}
	forEachEngine(t, []string{"--first-packet-timeout", "1s"}, func(t *testing.T, n *node) {
		begin := time.Now()
		subscriber := n.subscribe("k")
		silent := make([]*rawConn, len(beginnings))
		for i, sent := range beginnings {
			silent[i] = dial(t, n.public[0])
			silent[i].send(sent)
		}
		slow := make([]*slowSender, len(slowly))
		for i, text := range slowly {
			slow[i] = &slowSender{dial(t, n.public[0]), text}
		}
		for at := 0; len(slow) > 0; at++ {
			slow = slices.DeleteFunc(slow, func(p *slowSender) bool { return p.sendByte(at) })
		}
		for _, p := range silent {
			expectEndAt(p, begin, time.Second, "")
		}
		n.expectClosed("first_packet_timeout", float64(len(beginnings)+len(slowly)))
		subscriber.send("h")
		subscriber.expect("+h\r\n")
	})
}

// shortHeartbeatTimeout is the time after which a silent subscriber with the shortest heartbeat is
// closed: 1 s plus a grace period of 5 s.
const shortHeartbeatTimeout = 6 * time.Second

// subscribeShortHeartbeat subscribes to key with a heartbeat of 1 s.
func subscribeShortHeartbeat(n *node, key string) *rawConn {
	n.t.Helper()
	p := dial(n.t, n.public[0])
	p.send(encodeCommand("sub", key, "1", "", "1"))
	p.expect("+h\r\n")
	return p
}

func subscribeShortHeartbeatWS(n *node, key string) *wsConn {
	n.t.Helper()
	p := dial(n.t, n.public[0])
	p.send(strings.Replace(wsHandshake(key, ""), "heartbeat=60", "heartbeat=1", 1))
	web := p.readUpgrade()
	web.expectText("+h\r\n")
	return web
}

// A subscriber is closed if it sends no heartbeat for its interval plus 5 s. Pushes to it, pings
// and partial frames do not extend the deadline.
func TestHeartbeatTimeout(t *testing.T) {
	forEachEngine(t, []string{"--min-heartbeat", "1s"}, func(t *testing.T, n *node) {
		begin := time.Now()
		silent, web, half := subscribeShortHeartbeat(n, "silent"), subscribeShortHeartbeatWS(n, "silent"), subscribeShortHeartbeatWS(n, "silent")
		half.send(maskedFrame(finBit|opText, "h")[:3])
		pushed, pinging, once, alive := subscribeShortHeartbeat(n, "pushed"), subscribeShortHeartbeatWS(n, "pinging"), subscribeShortHeartbeat(n, "once"), subscribeShortHeartbeat(n, "alive")

		var beat time.Time // the time when the client "once" sent its only heartbeat
		messages := pushUntilClosed(n, "pushed", pushed, func(i int) {
			alive.send("h")
			alive.expect("+h\r\n")
			pinging.trySend(maskedFrame(finBit|opPing, "x"))
			if i == 10 {
				beat = time.Now()
				once.send("h")
			}
		})
		if took := time.Since(begin); took < shortHeartbeatTimeout || took > shortHeartbeatTimeout+closeTolerance {
			t.Errorf("closed after %d messages in %v, want %v", messages, took, shortHeartbeatTimeout)
		}
		expectEndAt(silent, begin, shortHeartbeatTimeout, "")
		web.expectClose(1008)
		half.expectClose(1008)
		expectPongsAndClose(pinging, 1008)
		expectEndAt(once, beat, shortHeartbeatTimeout, "+h\r\n")
		alive.send("h")
		alive.expect("+h\r\n")
		for _, p := range []*rawConn{web.rawConn, half.rawConn, pinging.rawConn, silent, pushed, once} {
			p.Close()
		}
		n.expectClosed("heartbeat_timeout", 6)
	})
}

// pushUntilClosed pushes to key ten times per second until p is closed, and calls the function then
// after each message. It returns the number of messages that p received.
func pushUntilClosed(n *node, key string, p *rawConn, then func(i int)) (messages int) {
	n.t.Helper()
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for ; ; messages++ {
		n.push(key, "1", "?expire=0")
		_, err := p.reader.Peek(1)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			n.t.Fatalf("neither a message nor the end after %d messages", messages)
		}
		if err != nil {
			return messages
		}
		p.readMessage()
		then(messages)
		<-ticker.C
	}
}

// expectPongsAndClose is like expectClose, but first skips any pongs.
func expectPongsAndClose(p *wsConn, code int) {
	p.t.Helper()
	for {
		if next, err := p.reader.Peek(1); err != nil || next[0] != finBit|opPong {
			p.expectClose(code)
			return
		}
		p.readFrame()
	}
}
