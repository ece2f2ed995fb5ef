package centrifuge

import (
	"gopush/internal/clients"
	"gopush/internal/gateway"
)

// client is the state of a connection, and implements clients.Conn. It is kept small because most
// connections are idle.
type client struct {
	clients.Client
	format    format
	pinged    bool // the client has sent no pong since the last keep-alive ping
	keepAlive keepAliveMode

	wantsDeletions bool // the client has asked for the notices of deleted messages
	readsStreams   bool // the client has asked for the parts of durable streams
	countsInbox    bool // the client has asked for forecasts and expiries; see inboxOption

	unanswered uint16  // the number of pings of any kind that the client has not answered
	extras     *extras // may be nil

	// A client's position is the message ID up to which it has been sent messages. The following
	// two positions are tracked only for a client with exactly one subscription, and are 0
	// otherwise. A client answers a ping only after reading all earlier messages, so its answer
	// confirms that those messages have arrived.
	pingPosition int64 // the client's position when the last ping was sent
	confirmed    int64 // the client's position at the last ping that it answered
}

// extras holds the state that many connections do not need.
type extras struct {
	stream *httpStream
	loaded loadedKeys
}

// stream returns the state of the HTTP transport, or nil for a WebSocket.
func (c *client) stream() *httpStream {
	if c.extras == nil {
		return nil
	}
	return c.extras.stream
}

// forgetPositions is called when the client's subscriptions change.
func (c *client) forgetPositions() { c.pingPosition, c.confirmed = 0, 0 }

// Transport implements clients.Conn.
func (c *client) Transport() (transport, protocol string) {
	if c.format.isProtobuf() {
		protocol = "protobuf"
	}
	switch c.format {
	case eventJSON:
		return "sse", protocol
	case lineJSON, lineProtobuf:
		return "http_stream", protocol
	}
	return "websocket", protocol
}

// Encoding implements clients.Conn.
func (c *client) Encoding() gateway.Encoding {
	switch {
	case c.countsInbox:
		return expiryFormat{c.format, c.readsStreams}
	case c.readsStreams:
		return partFormat{format: c.format}
	}
	return c.format
}
