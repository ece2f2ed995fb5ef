package centrifuge

import (
	"cmp"
	"time"

	"gopush/internal/gateway"
)

// These are reasons for the end of a subscription. A client subscribes again after a code of 2500
// or above.
var (
	endUnsubscribed      = &endReason{2000, "server unsubscribe"}
	endInsufficientState = &endReason{2500, "insufficient state"}
	endTokenExpired      = &endReason{2501, "expired"}
)

// These are reasons for the end of a connection. Protocol.Closing has the others.
var (
	endExpired             = &endReason{3005, "connection expired"}
	endSubscriptionExpired = &endReason{3006, "subscription expired"}
	endForced              = &endReason{3503, "force disconnect"}
)

// sanitize returns the reason in a form that a WebSocket close frame may carry. A browser treats
// any other code, or text that is not UTF-8, as a broken connection. The text is never empty,
// because centrifuge-js reconnects after a close frame without a text, whatever its code.
func sanitize(why *endReason) *endReason {
	code := why.Code
	if code < 3000 || code > 4999 {
		code = 3000
	}
	return &endReason{code, cmp.Or(validUTF8(why.Reason), gateway.Disconnected.Public())}
}

// setEnd sets the code and text with which the connection will be closed.
func (c *client) setEnd(why *endReason) { c.ensureExtra().end = sanitize(why) }

// close closes the connection with the given code and text. The gateway records the reason.
func (c *client) close(why *endReason, reason gateway.Reason, do *gateway.Step) {
	c.setEnd(why)
	do.Close = reason
}

// Closing implements gateway.WebSocket. Clients reconnect after any close code below 3500.
func (*Protocol) Closing(s gateway.Session, reason gateway.Reason) (code int, text string) {
	c := s.State().(*client)
	if c.extra != nil && c.extra.end != nil && reason != gateway.PeerClosed {
		return int(c.extra.end.Code), c.extra.end.Reason
	}
	switch reason {
	case gateway.PeerClosed:
		return 0, ""
	case gateway.Draining, gateway.Shutdown:
		return 3001, "shutdown"
	case gateway.TokenRefused, gateway.KeyUnknown:
		return 3500, "invalid token"
	case gateway.Slow, gateway.Memory:
		return 3008, "slow"
	case gateway.HeartbeatTimeout:
		return 3012, "no pong"
	case gateway.BadCommand:
		// The client has not sent connect yet. After a reconnect, centrifuge-go may send another
		// command first, so the close code must let the client try again.
		if !c.isConnected {
			return 3011, "connect has to come first"
		}
		return 3501, "bad request"
	case gateway.Disconnected:
		end := endForced
		if given := s.CloseCode(); given.Code != 0 {
			end = sanitize(&endReason{uint32(given.Code), given.Text})
		}
		return int(end.Code), end.Reason
	case gateway.Kicked:
		return 3011, "force reconnect"
	}
	return 3000, reason.Public()
}

// Bye tells a client on an HTTP transport why its connection ends. HTTP has no close frame, so Bye
// sends the close code and text from Protocol.Closing in a disconnect notification.
func (p *Protocol) Bye(s gateway.Session, dst []byte, reason gateway.Reason, _ time.Duration) []byte {
	c := s.State().(*client)
	if c.format.isFrame() {
		return dst
	}
	code, text := p.Closing(s, reason)
	if code == 0 {
		return dst
	}
	return c.format.appendReply(dst, &reply{Push: &push{Disconnect: &endReason{uint32(code), text}}})
}
