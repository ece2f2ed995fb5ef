package centrifuge

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"gopush/internal/gateway"
)

var _ gateway.Batching = (*Protocol)(nil)

// IsOneRequest implements gateway.Batching. The parameter "start" holds the first bytes of a
// WebSocket message that is too large. IsOneRequest reports whether a single command causes that
// size. SDKs send all commands that are ready in one message, so small commands may precede the
// large command. They may fill at most a sixteenth of the given bytes.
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

// replaceOversized returns a small substitute for the first of the given commands, which exceeds
// maxCommandBytes. It also returns the length of the original command.
//
// SDKs ignore the HTTP status of their request, so without an answer to the command they would wait
// for a timeout. The substitute is an empty publish command with the ID of the original. The node
// that has the connection answers it with a permanent error, even if that node runs an older
// version.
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
