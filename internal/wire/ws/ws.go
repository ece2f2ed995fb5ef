// Package ws parses and encodes the handshakes, frames and messages of WebSocket (RFC 6455), with
// permessage-deflate (RFC 7692).
//
//	request ── Accept ──> 101 or an error          bytes ── Parser.Next ──> messages
//	messages ── AppendFrame, AppendMasked, AppendClose ──> bytes
//
// The package guarantees the following:
//
//   - An invalid frame header is detected as soon as it arrives.
//   - A length that the peer announces causes no allocation.
//   - A message never grows beyond its limit, whether or not it is compressed.
//   - Uncompressed, unfragmented messages are read and written without allocating.
//
// The package does no I/O, starts no goroutines and keeps no state per connection. The caller keeps
// the fragments of an incomplete message in an Assembly.
//
// gopush has its own implementation because an event loop reads all its connections through one
// buffer. Implementations that read from an io.Reader, such as gobwas/ws, would need a copy of the
// bytes for each connection. They also neither enforce the message limit while inflating nor reject
// lengths that are encoded in more bytes than necessary.
package ws

// Op is the opcode of a frame, RFC 6455 section 11.8.
type Op byte

// These are the opcodes that RFC 6455 defines.
const (
	Continuation Op = 0x0
	Text         Op = 0x1
	Binary       Op = 0x2
	Close        Op = 0x8
	Ping         Op = 0x9
	Pong         Op = 0xA
)

// isControl reports whether op is the opcode of a control frame.
func (op Op) isControl() bool { return op&0x8 != 0 }

// isReserved reports whether RFC 6455 leaves op undefined.
func (op Op) isReserved() bool {
	switch op {
	case Continuation, Text, Binary, Close, Ping, Pong:
		return false
	}
	return true
}

// The bits and fields of a frame's first two bytes, RFC 6455 section 5.2.
const (
	finBit     = 0x80
	rsv1Bit    = 0x40 // "compressed" on the first frame of a message, RFC 7692 section 6
	rsv23Bits  = 0x30
	opBits     = 0x0f
	maskBit    = 0x80
	lengthBits = 0x7f
	length16   = 126 // the length follows in 2 bytes
	length64   = 127 // the length follows in 8 bytes
	maskBytes  = 4
	maxControl = 125 // maximum payload of a control frame, in bytes
)
