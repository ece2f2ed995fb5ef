package redis

import (
	"hash/crc32"
	"sync/atomic"
)

// sizeHints remembers the average size of the messages of some keys. XRANGE cannot limit its reply
// in bytes, so without a hint, each read of a key with large messages would fetch many messages
// that it then discards.
//
// A key's hint may be outdated, or displaced by another key's. That affects only the cost of the
// next read. The zero value is ready to use, also by several goroutines.
type sizeHints struct {
	slots [1024]atomic.Uint64 // the CRC of a key in the upper half, and the size in the lower half
}

// get returns the size in bytes that was set for key, or 0 if there is none.
func (h *sizeHints) get(key string) int {
	slot, crc := h.locate(key)
	if v := slot.Load(); v>>32 == crc {
		return int(uint32(v))
	}
	return 0
}

// set remembers a size in bytes for key. The size 0 removes the hint.
func (h *sizeHints) set(key string, size int) {
	slot, crc := h.locate(key)
	slot.Store(crc<<32 | uint64(uint32(size)))
}

func (h *sizeHints) locate(key string) (slot *atomic.Uint64, crc uint64) {
	crc = uint64(crc32.ChecksumIEEE([]byte(key)))
	return &h.slots[crc%uint64(len(h.slots))], crc
}
