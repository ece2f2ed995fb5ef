package centrifuge

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"gopush/internal/gateway"
)

var _ gateway.Batching = (*Protocol)(nil)

// IsOneRequest implements gateway.Batching. Given the start of an oversized WebSocket message, it
// reports whether a single command is the cause of that size. Complete commands may take up to a
// sixteenth of the start, because SDKs send all commands that are ready in one message.
func (*Protocol) IsOneRequest(s gateway.Session, start []byte) bool {
	return s.State().(*client).format.completeLength(start) <= len(start)/16
}

// completeLength returns the length of the complete commands at the start of b. The last command in
// b may be cut off at any byte.
func (f format) completeLength(b []byte) (n int) {
	if !f.isProtobuf() {
		return bytes.LastIndexByte(b, '\n') + 1
	}
	for {
		size, head := binary.Uvarint(b[n:])
		if head <= 0 || size > uint64(len(b)-n-head) {
			return n
		}
		n += head + int(size)
	}
}

// replaceOversized handles the case that the first command in commands is too large to be passed to
// a connection over HTTP. It returns a small substitute, which is an empty publish with the same
// ID, and the length of the original command. The connection answers the substitute with a
// permanent error, even on a node of an older version. SDKs ignore the HTTP status of their
// request, so without that answer they would wait for a timeout.
func (f format) replaceOversized(commands []byte) (substitute []byte, n int) {
	cmd, n, _ := (&client{format: f}).parseNext(commands)
	switch {
	case cmd.ID == 0: // the client expects no answer
		return nil, n
	case !f.isProtobuf():
		return fmt.Appendf(nil, "{\"id\":%d,\"publish\":{}}\n", cmd.ID), n
	}
	var e encoder
	e.number(1, uint64(cmd.ID))
	e.message(7, nil)
	return appendWithLength(nil, e), n
}
