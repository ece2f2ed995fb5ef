// Package wire implements the syntax of gopush-cluster's subscriber protocol, over RESP and over
// WebSocket. It also finds misplaced parameters on the other routes that subscribe. Its functions
// do no I/O and keep no state.
//
//	["sub" "k" "30" …] ── ParseSub ──┐
//	/sub?key=k&…  ── ParseSubQuery ──┴─> Sub
//	ack MID DEVICE ── ParseAck ──> Ack
//	Message ── Variant.Append ──> bytes, shared by all subscribers of the Variant
//
// The format is described in docs/reference/protocol.md.
package wire

// These are the fixed replies of the protocol. The server closes the connection after each of them
// except TextHeartbeat.
const (
	TextHeartbeat = "+h\r\n" // confirms a subscription and answers each heartbeat
	TextParam     = "-p\r\n" // a bad parameter or an unknown command
	TextToken     = "-a\r\n" // the token is rejected, or the key has no token
	TextChannel   = "-c\r\n" // the key has reached its subscriber limit
	TextNode      = "-n\r\n" // the key belongs to another node
)

// Variant is a set of bits that selects the format in which a subscriber receives messages. The
// zero value selects RESP, for a client that sent a VERSION.
type Variant uint8

const (
	Old Variant = 1 << iota // the field msg is always a JSON string
	// Prev adds the JSON field "prev", the ID of the previous stored message, after the field
	// "gid".
	Prev
	Bare   // no RESP framing; used for WebSocket messages
	Base64 // a payload that is not UTF-8 is also in the last field, "base64"
)

// Base64Version is the VERSION with which a client asks for the Variant Base64. It is no number,
// because clients of gopush-cluster send their own version there. A node that does not know it
// takes it for such a version, whereas it would refuse a further argument.
const Base64Version = "base64"
