package clients

import (
	"bytes"
	"compress/flate"
	"io"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// deflate compresses text as one WebSocket message, as RFC 7692 section 7.2.1 describes.
func deflate(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	w, err := flate.NewWriter(&b, flate.BestCompression)
	if err != nil {
		t.Fatal(err)
	}
	io.WriteString(w, text)
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSuffix(b.String(), "\x00\x00\xff\xff")
}

// inflate decompresses one message without any context from earlier messages.
func inflate(t *testing.T, data string) string {
	t.Helper()
	got, err := io.ReadAll(flate.NewReader(strings.NewReader(data + "\x00\x00\xff\xff\x01\x00\x00\xff\xff")))
	if err != nil {
		t.Fatalf("inflate %q: %v", data, err)
	}
	return string(got)
}

const deflateOffer = "Sec-WebSocket-Extensions: permessage-deflate"

func TestDeflateNegotiation(t *testing.T) {
	const accepted = "permessage-deflate; server_no_context_takeover; client_no_context_takeover"
	tests := []struct{ offer, want string }{
		{"permessage-deflate", accepted},
		{"permessage-deflate; client_max_window_bits", accepted}, // Chromium and Firefox send this offer.
		{"permessage-deflate; client_max_window_bits=10; client_no_context_takeover; server_no_context_takeover", accepted},
		{"x-webkit-deflate-frame, permessage-deflate", accepted},
		{"permessage-deflate; server_max_window_bits=15", accepted + "; server_max_window_bits=15"},
		// The node accepts the second offer.
		{"permessage-deflate; server_max_window_bits=10, permessage-deflate", accepted},
		{"permessage-deflate; server_max_window_bits=10", ""},
		{"permessage-deflate; unknown", ""},
		{"permessage-deflate; client_max_window_bits=16", ""},
		{"permessage-deflate; server_no_context_takeover; server_no_context_takeover", ""},
		{"permessage-bzip2", ""},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		for _, tt := range tests {
			t.Run(tt.offer, func(t *testing.T) {
				web := n.WithT(t).SubscribeWS("k", "", "Sec-WebSocket-Extensions: "+tt.offer)
				if got := web.Header.Get("Sec-WebSocket-Extensions"); got != tt.want {
					t.Errorf("answered with %q, want %q", got, tt.want)
				}
			})
		}
	})
}

// A long message is compressed if that makes it shorter, and each is compressed independently.
// Other messages and the protocol's own notices are sent uncompressed.
func TestDeflatedMessages(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		web, plain := n.SubscribeWS("k", "&ver=1&mid=0", deflateOffer), n.SubscribeWS("k", "&ver=1&mid=0")
		for _, payload := range []string{strings.Repeat("again and again ", 100), strings.Repeat("again and again ", 100), "7", strings.Repeat("x", 1<<20)} {
			n.Push("k", payload, "?expire=60")
			want := plain.ReadMessage()
			switch first, got := web.ReadFrame(); {
			case first == testkit.FinBit|testkit.RSV1Bit|testkit.OpText && len(got) < len(want):
				if got := inflate(t, got); got != want {
					t.Errorf("inflated to %.100s…, want %.100s…", got, want)
				}
			case first != testkit.FinBit|testkit.OpText || got != want || len(payload) > 100:
				t.Errorf("got the frame %#x of %d bytes %.100q, want %.100q", first, len(got), got, want)
			}
		}
		n.DeleteMessages("k")
		again := n.SubscribeWS("k", "&ver=1&mid=0", deflateOffer)
		if first, notice := again.ReadFrame(); first != testkit.FinBit|testkit.OpText || !strings.HasPrefix(notice, "+g ") {
			t.Errorf("got the frame %#x %q, want a notice, not compressed", first, notice)
		}
	})
}

func TestDeflatedHeartbeats(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		web := n.SubscribeWS("k", "", deflateOffer)
		packed := deflate(t, "h")
		for _, sent := range []string{
			testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpText, packed),
			// the node keeps no compression context between messages
			testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpText, packed),
			// Compression is optional for each message.
			testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"),
			testkit.MaskedFrame(testkit.RSV1Bit|testkit.OpText, packed[:1]) + testkit.MaskedFrame(testkit.FinBit|testkit.OpPing, "x") + testkit.MaskedFrame(testkit.FinBit|testkit.OpContinuation, packed[1:]),
			// a deflate block that is marked as final
			testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpBinary, "\x01\x01\x00\xfe\xffh"),
			// a stored (uncompressed) deflate block
			testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpText, "\x00\x01\x00\xfe\xffh\x00"),
		} {
			web.Send(sent)
			if strings.Count(sent, testkit.FrameMask) == 3 {
				web.ExpectFrame(testkit.FinBit|testkit.OpPong, "x")
			}
			web.ExpectText("+h\r\n")
		}
	})
}

func TestDeflateBadFrames(t *testing.T) {
	bomb := deflate(t, strings.Repeat("\x00", 8<<20))
	tests := []struct {
		name, sent string
		code       int
	}{
		{"what inflates to 8 MiB", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpBinary, bomb), 1009},
		{"what inflates to more than the limit", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpBinary, deflate(t, strings.Repeat("x", 1<<16+1))), 1009},
		{"no deflated data", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpText, "\xff\xff\xff"), 1007},
		{"data behind the final block", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpText, "\x01\x01\x00\xfe\xffhmore"), 1007},
		{"half of it", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpText, "\x00\x05\x00\xfa\xffh"), 1007},
		{"text that is not UTF-8 when inflated", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpText, deflate(t, "\xff")), 1007},
		{"a compressed ping", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpPing, "x"), 1002},
		{"a compressed close", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpClose, ""), 1002},
		{"a compressed continuation", testkit.MaskedFrame(testkit.OpText, "h") + testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpContinuation, ""), 1002},
		{"RSV2 beside RSV1", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|0x20|testkit.OpText, "h"), 1002},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				n := n.WithT(t)
				before := n.ClosedCount("bad_frame")
				web := n.SubscribeWS("k", "", deflateOffer)
				web.Send(tt.sent)
				web.ExpectClose(tt.code)
				web.Close()
				n.ExpectClosed("bad_frame", before+1)
			})
		}
		w.Check(t)
	})
}
