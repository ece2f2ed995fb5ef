package ws

import (
	"encoding/binary"
	"math"
)

// header is a parsed frame header. See RFC 6455 section 5.2.
type header struct {
	fin        bool
	compressed bool // the bit RSV1 is set
	op         Op
	masked     bool
	mask       [maskBytes]byte
	length     int // payload length in bytes
	// tooBig means that the message exceeds Parser.MaxMessage. The field length then covers only
	// the bytes up to that limit.
	tooBig bool
	size   int // header length in bytes; 0 while the header is incomplete
}

// parseHeader parses the frame header at the start of buf. It returns an error as soon as the
// available bytes show that the header is invalid, even if the header is incomplete. The
// parameters "part" and "deflate" are those of Next.
func (p *Parser) parseHeader(buf []byte, part *Assembly, deflate bool) (h header, err error) {
	if len(buf) < 2 {
		return h, nil
	}
	h.fin = buf[0]&finBit != 0
	h.compressed = buf[0]&rsv1Bit != 0
	h.op = Op(buf[0] & opBits)
	h.masked = buf[1]&maskBit != 0

	if err := h.checkBits(buf[0], p.Client, deflate); err != nil {
		return h, err
	}
	if err := h.checkFragmentation(part, buf[1]&lengthBits); err != nil {
		return h, err
	}
	at, err := h.parseLength(buf)
	if at == 0 || err != nil {
		return h, err
	}

	// A control frame is no part of the message whose fragments surround it.
	room := p.MaxMessage - part.received()
	if !h.op.isControl() && h.length > room {
		if !p.KeepStart {
			return h, tooBigError(p.MaxMessage)
		}
		h.tooBig = true
		h.length = max(room, 0)
	}

	h.parseMask(buf, at)
	return h, nil
}

// checkBits checks the flag bits and the opcode. These checks depend only on which side is parsing
// and on whether compression was negotiated, not on earlier frames.
func (h *header) checkBits(first byte, client, deflate bool) error {
	beginsMessage := h.op == Text || h.op == Binary
	switch {
	case first&rsv23Bits != 0, h.compressed && !deflate:
		return protocolError("reserved bit set")
	case h.op.isReserved():
		return protocolError("reserved opcode %#x", byte(h.op))
	case h.compressed && !beginsMessage:
		return protocolError("compressed bit on opcode %#x", byte(h.op))
	case h.masked && client:
		return protocolError("masked frame from the server")
	case !h.masked && !client:
		return protocolError("frame from the client without a mask")
	}
	return nil
}

// checkFragmentation checks the rules for fragments and control frames. See RFC 6455 sections 5.4
// and 5.5.
func (h *header) checkFragmentation(part *Assembly, length byte) error {
	switch {
	case h.op.isControl() && !h.fin:
		return protocolError("fragmented control frame")
	case h.op.isControl() && length > maxControl:
		return protocolError("control frame longer than %d bytes", maxControl)
	case h.op.isControl():
		return nil
	case part == nil && h.op == Continuation:
		return protocolError("continuation of nothing")
	case part != nil && h.op != Continuation:
		return protocolError("new message inside a fragmented one")
	}
	return nil
}

// parseLength sets h.length. It returns the offset after the length field, or 0 if the length
// field is incomplete. The second byte of the frame has either the length itself, or says that the
// length follows in 2 or 8 bytes. A length must use the shortest form that can hold it.
func (h *header) parseLength(buf []byte) (at int, err error) {
	switch short := buf[1] & lengthBits; short {
	case length16:
		if len(buf) < 4 {
			return 0, nil
		}
		h.length = int(binary.BigEndian.Uint16(buf[2:]))
		if h.length < length16 {
			return 0, protocolError("length %d in 2 bytes", h.length)
		}
		return 4, nil
	case length64:
		if len(buf) < 10 {
			return 0, nil
		}
		return 10, h.setLength64(binary.BigEndian.Uint64(buf[2:]))
	default:
		h.length = int(short)
		return 2, nil
	}
}

// setLength64 validates and stores a length from the 8-byte form of the length field.
func (h *header) setLength64(length uint64) error {
	switch {
	case length <= 0xffff:
		return protocolError("length %d in 8 bytes", length)
	case length>>63 != 0:
		return protocolError("length with its top bit set")
	}
	h.length = int(min(length, math.MaxInt))
	return nil
}

// parseMask reads the masking key if the frame has one, and sets h.size once the header is
// complete.
func (h *header) parseMask(buf []byte, at int) {
	switch {
	case !h.masked:
		h.size = at
	case len(buf) >= at+maskBytes:
		h.size = at + maskBytes
		copy(h.mask[:], buf[at:])
	}
}
