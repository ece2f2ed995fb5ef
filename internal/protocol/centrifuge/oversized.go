package centrifuge

import (
	"bytes"
	"encoding/binary"

	"gopush/internal/gateway"
)

var _ gateway.Batching = (*Protocol)(nil)

// IsOneRequest implements gateway.Batching. A few small commands may come before the large one,
// because SDKs send everything that is ready in one message.
func (*Protocol) IsOneRequest(s gateway.Session, start []byte) bool {
	return s.State().(*client).form.wholeCommands(start) <= len(start)/16
}

// wholeCommands returns how many bytes of b, which may end anywhere, are complete commands.
func (f form) wholeCommands(b []byte) (n int) {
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
