package gateway

import "encoding/binary"

// recordHead is the length of a TLS record header: type, version and length (RFC 8446 section 5.1).
const recordHead = 5

// tlsRecords tracks the record boundaries in a TLS stream.
type tlsRecords struct {
	head [recordHead]byte // header of the current record
	got  uint8            // bytes received of an incomplete header
	left uint16           // bytes remaining in the body of the current record
}

// size returns the length of the current record's body, or 0 while its header is incomplete.
func (r *tlsRecords) size() uint16 {
	if r.got > 0 {
		return 0
	}
	return binary.BigEndian.Uint16(r.head[3:])
}

// take copies from src to dst, stopping at the end of the current header or record. It returns the
// number of bytes copied.
func (r *tlsRecords) take(dst, src []byte) int {
	n := int(r.left)
	if n == 0 {
		n = recordHead - int(r.got)
	}
	n = copy(dst, src[:min(n, len(src))])
	r.pass(dst[:n])
	return n
}

// pass advances the position in the stream past b.
func (r *tlsRecords) pass(b []byte) {
	for len(b) > 0 {
		if r.left > 0 {
			n := min(int(r.left), len(b))
			r.left -= uint16(n)
			b = b[n:]
			continue
		}
		n := copy(r.head[r.got:], b)
		b = b[n:]
		if r.got += uint8(n); r.got == recordHead {
			r.got, r.left = 0, binary.BigEndian.Uint16(r.head[3:])
		}
	}
}
