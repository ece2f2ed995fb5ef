package gateway

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/wire/ws"
)

// serialPushProtocol is a protocol in which each line is a push that waits for the previous push.
// The protocol detects that the gateway has copied the input, because the last byte of the input
// then has a different memory address.
type serialPushProtocol struct {
	PushOnly
	lines, moved int
	last         *byte
}

func (p *serialPushProtocol) Read(s Session, in []byte, do *Step) int {
	if last := &in[len(in)-1]; last != p.last {
		p.last, p.moved = last, p.moved+len(in)
	}
	do.Later = s.IsBusy()
	if do.Later {
		return 0
	}
	p.lines++
	do.Push = make([]message.Push, 1)
	return bytes.IndexByte(in, '\n') + 1
}

func (*serialPushProtocol) Due(Session, *Step)                                          {}
func (*serialPushProtocol) Bye(_ Session, dst []byte, _ Reason, _ time.Duration) []byte { return dst }

func (*serialPushProtocol) Subprotocol(*http.Request) string                { return "" }
func (*serialPushProtocol) Opened(Session, *http.Request, *Step)            {}
func (*serialPushProtocol) Closing(Session, Reason) (code int, text string) { return 0, "" }

func (*serialPushProtocol) MaxMessage(*Limits) int { return 1 << 20 }

func TestWaitingRequestsAreNotCopiedRepeatedly(t *testing.T) {
	t.Parallel()
	const count = 1000
	lines := []byte(strings.Repeat("a request\n", count))
	for name, c := range map[string]struct {
		flags flags
		in    []byte
	}{
		"stream":           {0, lines},
		"frame":            {isWebSocket, ws.AppendMasked(nil, ws.Text, false, [4]byte{}, lines)},
		"compressed frame": {isWebSocket | deflates, ws.AppendMasked(nil, ws.Text, true, [4]byte{}, new(ws.Deflater).Append(nil, lines))},
	} {
		p, protocol := newPublisher(t), new(serialPushProtocol)
		p.keys.late = func() bool { return true }
		p.conn().flags |= c.flags
		p.loop.requests.SetProtocol(p.loop, p.conn(), protocol)
		p.feed(string(c.in))
		p.runUntilIdle()
		if protocol.lines != count || protocol.moved > 3*len(lines) {
			t.Errorf("%s: %d of %d requests were read, and their %d bytes caused copies of %d bytes", name, protocol.lines, count, len(lines), protocol.moved)
		}
		if used := p.conn().memory(); used != 0 {
			t.Errorf("%s: the connection uses %d bytes after all requests", name, used)
		}
	}
}

// Request headers that arrive byte by byte are searched for their end only once. The test puts an
// empty line into the part that the gateway has already searched. If the gateway searched that part
// again, it would take the headers as complete.
func TestTricklingHeadersAreSearchedOnce(t *testing.T) {
	t.Parallel()
	p, field := newPublisher(t), "Accept: a\r\n"
	start := "POST /1 HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n" + strings.Repeat(field, 200)
	p.feed(start)
	seen := func() []byte { return p.conn().in.bytes()[len(start)-2*len(field):] }
	copy(seen(), "\r\n")
	for _, b := range strings.Repeat(field, 20) {
		p.feed(string(b))
		if p.conn() == nil || p.conn().state != inHeaders {
			t.Fatal("the start of the headers was searched again")
		}
	}
	copy(seen(), field)
	p.feed("\r")
	p.feed("\n")
	p.runUntilIdle()
	if got := p.got.String(); got != "/1\n" {
		t.Errorf("the request was answered with %q, want %q", got, "/1\n")
	}
}
