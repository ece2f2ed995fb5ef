package gateway

import (
	"strings"
	"testing"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/wire/ws"
)

// A WebSocket client gets each message as one frame. The frame is compressed if compression was
// negotiated and makes the message shorter.
func TestWebSocketMessageIsOneFrame(t *testing.T) {
	t.Parallel()
	l, _ := newBenchLoop(t)
	number := variant(l.g.encodings.number(Encoding(plain{})))
	for _, tt := range []struct {
		flags      flags
		payload    string
		compressed bool
	}{
		{isWebSocket, strings.Repeat("hello ", 50), false},
		{isWebSocket | deflates, strings.Repeat("hello ", 90), true},
		{isWebSocket | deflates, strings.Repeat("hello ", 50), false},
		{isWebSocket | deflates, "q", false},
	} {
		m := &message.Message{ID: 4, Payload: []byte(tt.payload)}
		frame := l.encoder.AppendMessage(l, nil, number|variant(tt.flags), new(channel.Channel), m)
		if got := frame[0]&0x40 != 0; got != tt.compressed {
			t.Errorf("the frame of %.10q is compressed: %v, want %v", tt.payload, got, tt.compressed)
		}
		p := &ws.Parser{MaxMessage: 1 << 20, Client: true}
		msg, n, _, err := p.Next(frame, nil, tt.flags&deflates != 0)
		if want := "M  4 " + tt.payload + "\n"; err != nil || n != len(frame) || string(msg.Payload) != want {
			t.Errorf("read back %q, %v, want %q", msg.Payload, err, want)
		}
	}
}

func TestEncodingWithoutNoticesGetsNone(t *testing.T) {
	t.Parallel()
	l := newFakeLoop(t.Fatalf).loop
	v := variant(l.g.encodings.number(Encoding(linked{})))
	if got := l.encoder.AppendNotices(l, []byte("before"), v, "k", make([]Notice, 1)); string(got) != "before" {
		t.Errorf("AppendNotices() = %q, want the buffer unchanged", got)
	}
}

func TestEncoderKeepsNoLargeScratchBuffer(t *testing.T) {
	t.Parallel()
	l := newFakeLoop(t.Fatalf).loop
	v := variant(l.g.encodings.number(Encoding(patching{count: new(int)}))) | variant(isWebSocket)
	m := &message.Message{Payload: make([]byte, maxSpareScratch)}
	l.encoder.AppendPatch(l, nil, v, new(channel.Channel), m, m)
	if n := cap(l.encoder.payload); n > maxSpareScratch {
		t.Errorf("the encoder keeps %d bytes, want at most %d", n, maxSpareScratch)
	}
}

func TestEncoderReportsEachMegabyteOfLargeMessages(t *testing.T) {
	t.Parallel()
	l, calls := newFakeLoop(t.Fatalf).loop, 0
	l.g.cfg.OnLargeMessages = func() { calls++ }
	m := &message.Message{Payload: make([]byte, largeBytesPerCall/8)}
	for range 20 {
		l.encoder.countIfLarge(l, m)
	}
	if calls != 2 {
		t.Errorf("2.5 MiB have caused %d calls, want 2", calls)
	}
}

func TestLargeWebSocketMessagesShareOneScratchBuffer(t *testing.T) {
	t.Parallel()
	l := newFakeLoop(t.Fatalf).loop
	v := variant(l.g.encodings.number(Encoding(plain{}))) | variant(isWebSocket)
	for range 3 {
		l.encoder.AppendMessage(l, nil, v, new(channel.Channel), &message.Message{Payload: make([]byte, maxSpareScratch)})
	}
	if n := len(l.encoder.Spares.list); n != 1 {
		t.Errorf("three messages have left %d spare buffers, want 1", n)
	}
}
