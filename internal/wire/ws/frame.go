package ws

import "encoding/binary"

// AppendFrame appends payload as one unmasked frame, as servers send them. compressed says
// that payload is the output of a Deflater.
func AppendFrame(dst []byte, op Op, compressed bool, payload []byte) []byte {
	dst = appendHeader(dst, op, compressed, 0, len(payload))
	return append(dst, payload...)
}

// PayloadOf returns the payload of a frame that AppendFrame has made, and reports whether the
// payload is compressed.
func PayloadOf(frame []byte) (payload []byte, compressed bool) {
	header := 2
	switch frame[1] { // The frame is not masked, so this byte has only the length.
	case length16:
		header += 2
	case length64:
		header += 8
	}
	return frame[header:], frame[0]&rsv1Bit != 0
}

// AppendMasked appends payload as one masked frame, as clients send them. The caller must choose a
// new random mask for each frame. compressed says that payload is the output of a Deflater.
func AppendMasked(dst []byte, op Op, compressed bool, mask [4]byte, payload []byte) []byte {
	dst = appendHeader(dst, op, compressed, maskBit, len(payload))
	dst = append(dst, mask[:]...)
	start := len(dst)
	dst = append(dst, payload...)
	applyMask(dst[start:], mask)
	return dst
}

// AppendClose appends an unmasked Close frame with code and reason. A reason that is too long is
// truncated at a character boundary. For CloseNoStatus the frame has no payload.
func AppendClose(dst []byte, code int, reason string) []byte {
	var body [maxControl]byte
	return AppendFrame(dst, Close, false, AppendCloseBody(body[:0], code, reason))
}

// appendHeader appends the header of an unfragmented message, without the masking key. The
// parameter "masked" is maskBit or 0.
func appendHeader(dst []byte, op Op, compressed bool, masked byte, length int) []byte {
	first := finBit | byte(op)
	if compressed {
		first |= rsv1Bit
	}
	switch {
	case length < length16:
		return append(dst, first, masked|byte(length))
	case length <= 0xffff:
		dst = append(dst, first, masked|length16)
		return binary.BigEndian.AppendUint16(dst, uint16(length))
	}
	dst = append(dst, first, masked|length64)
	return binary.BigEndian.AppendUint64(dst, uint64(length))
}

// applyMask masks or unmasks data in place. See RFC 6455 section 5.3.
func applyMask(data []byte, mask [4]byte) {
	// Eight bytes hold the mask twice, so the remaining bytes begin with mask[0] again.
	word := binary.NativeEndian.Uint32(mask[:])
	wide := uint64(word)<<32 | uint64(word)
	for len(data) >= 8 {
		binary.NativeEndian.PutUint64(data, binary.NativeEndian.Uint64(data)^wide)
		data = data[8:]
	}
	for i := range data {
		data[i] ^= mask[i%len(mask)]
	}
}
