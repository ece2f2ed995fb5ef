package gateway

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"gopush/internal/wire/ws"
)

// batchedLines is a lineProtocol that implements Batching, and has a close code of its own.
type batchedLines struct {
	lineProtocol
	isOneRequest bool
}

const batchedLinesCode = 3501

func (p batchedLines) IsOneRequest(Session, []byte) bool   { return p.isOneRequest }
func (batchedLines) Closing(Session, Reason) (int, string) { return batchedLinesCode, "" }
func (batchedLines) MaxMessage(*Limits) int                { return 8 }

func textFrame(text string) string { return string(clientFrame(ws.Text, true, []byte(text))) }

func TestOnlyOneOversizedRequestGetsTheFinalCloseCode(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, frame  string
		isOneRequest bool
		want         uint16
	}{
		{"one large request", textFrame("i<1>xxxxx\n"), true, ws.CloseTooBig},
		{"many requests", textFrame("i<1>\ni<2>\n"), false, batchedLinesCode},
		{"invalid text", textFrame("\xff"), true, batchedLinesCode},
	} {
		f := newRedisLoop(t)
		c := f.dialSpeaking(batchedLines{isOneRequest: tt.isOneRequest}, isWebSocket)
		f.sendRaw(c, tt.frame)
		if got := f.got[c.fd].Bytes(); len(got) < 4 || binary.BigEndian.Uint16(got[2:]) != tt.want {
			t.Errorf("%s: got %q, want a close frame with the code %d", tt.name, got, tt.want)
		}
	}
}

func TestBatchingClientIsNotClosedForItsUnreadAnswers(t *testing.T) {
	t.Parallel()
	const requests = 30
	for _, limit := range []struct{ messages, bytes int }{{8, 1 << 20}, {1024, 60}} {
		f, limits := newRedisLoop(t), testLimits()
		limits.MaxPendingMessages, limits.MaxPendingBytes = limit.messages, limit.bytes
		f.g.SetLimits(limits)
		c := f.dialSpeaking(batchedLines{}, isWebSocket|listensOnly)
		f.engine.full[c.fd] = true
		for i := range requests {
			f.sendRaw(c, textFrame("i<1>\n"))
			if c.isClosing() {
				t.Fatalf("limits %+v: request %d has closed the connection", limit, i)
			}
		}

		f.engine.makeWritable(f.loop, c)
		f.turn()
		f.want(c, strings.Repeat("\x81\x03<1>", requests))
	}
}

// endingLines is a lineProtocol in which the request "k" kicks the client, and the socket fails
// during the request "f".
type endingLines struct{ lineProtocol }

func (p endingLines) Read(s Session, in []byte, do *Step) int {
	switch in[0] {
	case 'k':
		s.Close(Kicked)
	case 'f':
		s.l.close(s.c, Failed)
	case '!':
		panic("a request of a closed connection has started")
	}
	return p.lineProtocol.Read(s, in, do)
}

func TestClosedConnectionDropsTheRestOfItsMessage(t *testing.T) {
	t.Parallel()
	for _, requests := range []string{"k\n!\n", "f\n!\n", "w\nk\n!\n", "w\nf\n!\n"} {
		f := newFakeLoop(t.Fatalf)
		f.engine.onWrite = func(int32, []byte) {}
		c := f.loop.add(&Listener{}, 1)
		c.flags |= isWebSocket
		f.loop.requests.SetProtocol(f.loop, c, endingLines{})

		f.loop.input(c, []byte(textFrame(requests)))
		f.runJob()
		f.loop.drainQueue()
		if p := c.requestState(); !c.isClosing() || p != nil && p.rest != nil {
			t.Errorf("after %q, the connection is open or keeps requests: %+v", requests, p)
		}
	}
}

func TestCloseFrameWithoutACodeGetsTheNormalCode(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialSpeaking(lineProtocol{}, isWebSocket)
	f.sendRaw(c, string(clientFrame(ws.Close, true, nil)))
	f.want(c, "\x88\x02\x03\xe8")
}

func TestCloseFrameHasTheRetryTime(t *testing.T) {
	t.Parallel()
	if got, want := closeReason(Busy, time.Second, ""), "busy, retry-after-ms=1000"; got != want {
		t.Errorf("the text is %q, want %q", got, want)
	}
	if got, want := closeReason(Draining, 0, ""), "draining, retry-after-ms=0"; got != want {
		t.Errorf("the text is %q, want %q", got, want)
	}
}

func TestControlFramesWaitWhenATurnHasDoneItsWork(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialSpeaking(lineProtocol{}, isWebSocket)
	f.requests.AddEffort(maxEffortPerTurn)
	f.input(c, clientFrame(ws.Ping, true, nil))
	f.sender.Flush(f.loop)
	f.want(c, "")
	f.turn()
	f.want(c, "\x8a\x00")
}

func TestCloseFrameWaitsForTheAnswerToAnEarlierRequest(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialSpeaking(lineProtocol{}, isWebSocket)
	f.sendRaw(c, textFrame("w<1>\n")+string(clientFrame(ws.Close, true, nil)))
	f.runJobs()
	f.want(c, "\x81\x03<1>\x88\x02\x03\xe8")
}
