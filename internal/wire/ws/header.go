package ws

import (
	"encoding/binary"
	"math"
)

// header is a parsed frame header. See RFC 6455 section 5.2.
//
//	first byte     second byte      0, 2 or 8 bytes   0 or 4 bytes
//	FIN RSV op     MASK length      longer length     masking key
type header struct {
	fin        bool
	compressed bool // the bit RSV1 is set
	op         Op
	masked     bool
	mask       [maskBytes]byte
	length     int // payload length in bytes
	size       int // header length in bytes; 0 while the header is incomplete

	// isCutOff means that the message exceeds Parser.MaxMessage, and that Parser.KeepStart is set.
	// The field length then covers only the bytes up to that limit.
	isCutOff bool
}

// parseHeader parses the frame header at the start of buf. It returns an error as soon as the
// available bytes show that the header is invalid, even if the header is incomplete. If it
// needs more bytes, it returns no error, and h.size is 0.
//
// The parameter "part" holds the fragments of an unfinished message, or is nil. The parameter
// "deflate" says whether compression was negotiated.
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

	length, lengthEnd, err := parseLength(buf)
	if err != nil {
		return h, err
	}
	if lengthEnd == 0 {
		return h, nil // The length is incomplete.
	}

	room := p.MaxMessage - part.received()
	switch {
	case length <= room, h.op.isControl(): // A control frame is no part of a message.
		h.length = length
	case p.KeepStart:
		h.length = max(room, 0)
		h.isCutOff = true
	default:
		return h, tooBigError(p.MaxMessage)
	}

	switch {
	case !h.masked:
		h.size = lengthEnd
	case len(buf) >= lengthEnd+maskBytes:
		h.size = lengthEnd + maskBytes
		copy(h.mask[:], buf[lengthEnd:])
	default: // The masking key is incomplete, so h.size stays 0.
	}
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

// parseLength returns the payload length of the frame in buf, and the offset after the length
// field. That offset is 0 if the field is incomplete or invalid. A length must use the shortest
// form that can hold it.
func parseLength(buf []byte) (length, end int, err error) {
	switch short := buf[1] & lengthBits; short {
	case length16:
		if len(buf) < 4 {
			return 0, 0, nil
		}
		medium := binary.BigEndian.Uint16(buf[2:])
		if medium < length16 {
			return 0, 0, protocolError("length %d in 2 bytes", medium)
		}
		return int(medium), 4, nil

	case length64:
		if len(buf) < 10 {
			return 0, 0, nil
		}
		long := binary.BigEndian.Uint64(buf[2:])
		if long <= 0xffff {
			return 0, 0, protocolError("length %d in 8 bytes", long)
		}
		if long>>63 != 0 {
			return 0, 0, protocolError("length with its top bit set")
		}
		return int(min(long, math.MaxInt)), 10, nil

	default:
		return int(short), 2, nil
	}
}
