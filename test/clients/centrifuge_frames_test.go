package clients

import (
	"strings"
	"testing"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
)

// TestCentrifugeFrames sends the exact bytes of those SDKs that the tests cannot run because they
// need another runtime. The field numbers are in client.proto of github.com/centrifugal/protocol.
func TestCentrifugeFrames(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--rules", "=subscribe:everybody publish:everybody")
	field := func(tag byte, value string) string { return string([]byte{tag, byte(len(value))}) + value }
	// Each entry holds the SDK's first two commands: connect, and subscribe to "room".
	for sdk, opening := range map[string][]string{
		// These SDKs set flags that offer optional features, which gopush does not use.
		"swift": {"\r\b\x01\"\t\"\x05swift8\x02", "\f\b\x02*\b\n\x04roomp\x01"},
		"java":  {"\f\b\x01\"\b\"\x04java8\x02", "\f\b\x02*\b\n\x04roomp\x01"},
		// This SDK also encodes empty and false values.
		"dart": {"\f\b\x01\"\b\"\x04dart*\x00", "\x14\b\x02*\x10\n\x04room\x12\x00H\x00P\x00X\x00p\x01"},
		// This SDK sends several commands in one frame.
		"csharp": {"\f\b\x01\"\b\"\x06csharp\n\b\x02*\x06\n\x04room"},
	} {
		t.Run(sdk, func(t *testing.T) {
			t.Parallel()
			c := testkit.DialProtobuf(t, n, strings.NewReplacer("room", sdk[:4]))
			c.Send(opening...)
			connected := c.Next()
			if got := connected; !strings.HasPrefix(got, "\b\x01*") || !strings.HasSuffix(got, "\x12\x06gopush8\x19@\x01") {
				// The reply must have the client's ID, the server's name, a ping interval of 25 s,
				// and the flag that pings must be answered.
				t.Fatalf("connect answers %q", got)
			}
			if got := c.Next(); !strings.HasPrefix(got, "\b\x022") || !strings.Contains(got, "\x18\x012\x01g") || !strings.HasSuffix(got, "P\x01") {
				// The reply must have the flags "recoverable" and "positioned" and the epoch "g".
				// It may also have an offset.
				t.Errorf("subscribe answers %q", got)
			}
			c.Send("\x00", "\x10\b\x03:\f\n\x04room\x12\x04\"hi\"") // a pong and a publish command
			answer, push := c.Next(), c.Next()
			if strings.HasPrefix(answer, `"`) {
				answer, push = push, answer
			}
			// The publication names its sender by the ID from the reply to connect. It ends with an
			// offset of 8 bytes.
			id := connected[6 : 6+connected[5]]
			publication := field('"', `"hi"`) + field('*', field(0x12, id)) + "0" + push[max(len(push)-8, 0):]
			if answer != "\b\x03B\x00" || push != field('"', field(0x12, sdk[:4])+field('"', publication)) {
				t.Errorf("publish answers %q and pushes %q", answer, push)
			}
			c.Send("\n\b\x042\x06\n\x04room")
			if got := c.Next(); got != "\b\x04:\x00" {
				t.Errorf("unsubscribe answers %q", got)
			}
		})
	}
}

func TestCentrifugeURLWithAQueryStillSpeaksJSON(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket?format=json", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()

	c := &testkit.WireClient{T: t, Conn: conn}
	if got := c.Ask("connect", "{}"); got.Error.Code != 0 {
		t.Errorf("connect fails with %+v", got.Error)
	}
}
