package gateway

import "testing"

func TestClientThatMustGetNoMoreMessagesIsClosedDuringItsRequest(t *testing.T) {
	t.Parallel()
	for why, want := range map[Reason]bool{Kicked: true, UserLimit: true, MissedMessage: true, Draining: false} {
		f := newRedisLoop(t)
		f.ln.kind = Public
		c := f.dialSpeaking(lineProtocol{}, 0)
		f.sendRaw(c, "w<1>\n")
		Session{f.loop, c}.Close(why)
		if got := c.isClosing(); got != want {
			t.Errorf("%v: the connection is closed before its answer: %v, want %v", why, got, want)
		}
	}
}
