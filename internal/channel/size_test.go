package channel

import (
	"testing"
	"unsafe"
)

// There is one Channel for every subscribed key. To save memory, the struct must stay in the
// allocator's 64-byte size class.
func TestChannelFitsIn64Bytes(t *testing.T) {
	if got := unsafe.Sizeof(Channel{}); got > 64 {
		t.Errorf("a channel takes %d bytes, want at most 64", got)
	}
}
