package pusher

import (
	"time"

	"gopush/internal/actions"
	"gopush/internal/gateway"
)

// These are the codes of errors and close frames. A client stops for good after 4000 to 4099,
// reconnects after a pause after 4100 to 4199, and reconnects at once after 4200 to 4299.
const (
	noCode                 = 0
	codeUnknownApp         = 4001
	codeOverQuota          = 4004
	codeWrongPath          = 4005
	codeInvalidVersion     = 4006
	codeUnsupportedVersion = 4007
	codeUnauthorized       = 4009
	codeBackOff            = 4100
	codeReconnect          = 4200
	codeNoPong             = 4201
	codeClientEvent        = 4301 // only in errors
	codeWatchlist          = 4302 // only in errors

	minCloseCode, maxCloseCode = 4000, 4299
)

// Closing implements gateway.WebSocket.
func (*Protocol) Closing(s gateway.Session, reason gateway.Reason) (code int, text string) {
	switch c, given := clientOf(s), s.CloseCode(); {
	case reason == gateway.PeerClosed, reason == gateway.BadFrame:
		return 0, ""
	case c.closeCode == codeUnknownApp:
		return codeUnknownApp, "no app has this key"
	case c.closeCode != noCode:
		return int(c.closeCode), reason.Public()
	case reason == gateway.Disconnected && minCloseCode <= given.Code && given.Code <= maxCloseCode && given.Text != "":
		return given.Code, given.Text
	case reason == gateway.Disconnected:
		return codeUnauthorized, "the backend has disconnected the user"
	case reason == gateway.UserLimit:
		return codeOverQuota, reason.Public()
	case reason == gateway.HeartbeatTimeout:
		return codeNoPong, reason.Public()
	// A draining node refuses handshakes, so a client that returns at once cannot end up in a loop.
	case reason == gateway.Draining, reason == gateway.Shutdown:
		return codeReconnect, reason.Public()
	}
	return codeBackOff, reason.Public()
}

// Bye sends the close code as an error, too, because that is what applications can listen to.
func (p *Protocol) Bye(s gateway.Session, dst []byte, reason gateway.Reason, _ time.Duration) []byte {
	code, text := p.Closing(s, reason)
	if code == 0 || clientOf(s).app == nil { // Opened has explained why it refuses the client.
		return dst
	}
	return appendError(dst, uint16(code), "%s", text)
}

// Ended tells the client that the backend has unsubscribed it. For any other reason, the connection
// is closed, because clients subscribe again only when they reconnect.
func (*Protocol) Ended(s gateway.Session, dst []byte, key string, reason gateway.Reason) (notice []byte, keepOpen bool) {
	if reason != actions.UnsubscribedByBackend {
		return dst, false
	}
	return appendRefusal(dst, clientOf(s).channelOf(key), forbidden("the backend has ended the subscription")), true
}

// Unsubscribed implements actions.Conn.
func (c *client) Unsubscribed(key string, cause actions.Code, do *gateway.Step) {
	do.Reply = appendRefusal(do.Reply, c.channelOf(key), forbidden(cause.Error()))
}
