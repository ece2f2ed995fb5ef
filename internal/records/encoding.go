package records

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"time"

	"gopush/internal/message"
)

// An entry is encoded as follows, with sizes in bytes:
//
//	size | name 8 | kind and marks 1 | connection 5 | time 6 | fields that depend on the kind
//
// Message IDs are encoded as their distance from the time of the entry. Most IDs are less than a
// few hours old, so they need 5 bytes.

const (
	nameSize       = 8
	connectionSize = 5
	timeSize       = 6
	headSize       = nameSize + 1 + connectionSize + timeSize
	positionName   = 4 // bytes of a key's name that are stored in positions
)

// append appends the encoding of e to dst.
func (e *entry) append(dst []byte) []byte {
	var b [maxEntry]byte
	binary.BigEndian.PutUint64(b[:], e.name)
	marked := e.marks
	if e.from == 0 {
		marked |= fromZero
	}
	b[nameSize] = byte(e.kind) | byte(marked)
	putConnection(b[nameSize+1:], e.connection)
	binary.BigEndian.PutUint16(b[nameSize+1+connectionSize:], uint16(e.at>>32))
	binary.BigEndian.PutUint32(b[nameSize+1+connectionSize+2:], uint32(e.at))
	rest := b[:headSize]
	switch e.kind {
	case begun:
		rest = append(rest, e.speaks)
		rest = binary.BigEndian.AppendUint32(rest, e.token)
		rest = appendAddress(rest, e.address)
		rest = e.appendFrom(rest)
	case further:
		rest = e.appendFrom(rest)
	case ended:
		rest = append(rest, e.reason)
		rest = binary.AppendUvarint(rest, uint64(e.lasted))
		rest = binary.AppendUvarint(rest, uint64(e.unsent))
		rest = binary.AppendUvarint(rest, uint64(e.unacknowledged+1))
		rest = e.appendID(rest, e.sent)
		rest = e.appendID(rest, e.confirmed)
		if e.marks&silent != 0 {
			rest = binary.AppendUvarint(rest, uint64(e.silence))
		}
	case refused:
		rest = append(rest, e.reason, e.speaks)
		rest = binary.AppendUvarint(rest, uint64(e.count))
		rest = binary.BigEndian.AppendUint32(rest, e.token)
		rest = appendAddress(rest, e.address)
		rest = binary.AppendUvarint(rest, uint64(e.spread))
	case started:
		rest = binary.AppendUvarint(rest, uint64(e.alive))
	}
	dst = binary.AppendUvarint(dst, uint64(len(rest)+len(e.positions)))
	return append(append(dst, rest...), e.positions...)
}

// maxEntry is an upper bound for the size of an entry without positions.
const maxEntry = 96

func (e *entry) appendFrom(dst []byte) []byte {
	if e.from == 0 {
		return dst
	}
	return binary.AppendVarint(dst, e.from-midAt(e.at))
}

// appendID appends an ID that may be 0.
func (e *entry) appendID(dst []byte, id int64) []byte {
	if id == 0 {
		return append(dst, 0)
	}
	distance := id - midAt(e.at)
	if distance >= 0 {
		distance++ // 0 is reserved for "no ID"
	}
	return binary.AppendVarint(dst, distance)
}

func (e *entry) id(distance int64) int64 {
	switch {
	case distance == 0:
		return 0
	case distance > 0:
		distance--
	}
	return distance + midAt(e.at)
}

func midAt(ms int64) int64 { return ms * int64(time.Millisecond/message.MidTick) }

// appendPosition adds the ID of the last message of a key that was sent before the connection
// ended.
func (e *entry) appendPosition(name uint64, sent int64) {
	e.positions = binary.BigEndian.AppendUint32(e.positions, uint32(name>>32))
	e.positions = e.appendID(e.positions, sent)
}

// positionOf returns the position that e holds for the key with the given name, if there is one.
func (e *entry) positionOf(name uint64) (sent int64, ok bool) {
	for b := e.positions; len(b) > positionName; {
		distance, n := binary.Varint(b[positionName:])
		if n <= 0 {
			return 0, false
		}
		if binary.BigEndian.Uint32(b) == uint32(name>>32) {
			return e.id(distance), true
		}
		b = b[positionName+n:]
	}
	return 0, false
}

func appendAddress(dst []byte, a netip.AddrPort) []byte {
	if !a.IsValid() {
		return append(dst, 0)
	}
	ip := a.Addr().Unmap()
	dst = append(dst, byte(ip.BitLen()/8))
	if ip.Is4() {
		four := ip.As4()
		dst = append(dst, four[:]...)
	} else {
		sixteen := ip.As16()
		dst = append(dst, sixteen[:]...)
	}
	return binary.BigEndian.AppendUint16(dst, a.Port())
}

// errDamaged means that a file is incomplete or corrupted.
var errDamaged = errors.New("the file is damaged")

// split returns the first entry of b without its size prefix, and the remaining bytes.
func split(b []byte) (first, rest []byte, err error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size < headSize || size > uint64(len(b)-n) {
		return nil, nil, errDamaged
	}
	return b[n : n+int(size)], b[n+int(size):], nil
}

func nameIn(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

// parse decodes an entry returned by split. The positions of e alias b.
func parse(b []byte) (e entry, err error) {
	r := reader{b: b}
	head := r.take(headSize)
	if head == nil {
		return e, errDamaged
	}
	e.name = nameIn(head)
	e.kind, e.marks = kind(marks(head[nameSize])&kindBits), marks(head[nameSize])&^kindBits
	at := head[nameSize+1:]
	e.connection = uint64(at[0])<<32 | uint64(binary.BigEndian.Uint32(at[1:]))
	at = at[connectionSize:]
	e.at = int64(binary.BigEndian.Uint16(at))<<32 | int64(binary.BigEndian.Uint32(at[2:]))
	switch e.kind {
	case begun:
		e.speaks, e.token, e.address = r.byte(), r.uint32(), r.address()
		e.from = e.readFrom(&r)
	case further:
		e.from = e.readFrom(&r)
	case ended:
		e.reason, e.lasted, e.unsent = r.byte(), uint32(r.uvarint()), uint32(r.uvarint())
		e.unacknowledged = int64(r.uvarint()) - 1
		e.sent, e.confirmed = e.id(r.varint()), e.id(r.varint())
		if e.marks&silent != 0 {
			e.silence = uint32(r.uvarint())
		}
		e.positions = r.b
	case refused:
		e.reason, e.speaks, e.count = r.byte(), r.byte(), uint32(r.uvarint())
		e.token, e.address = r.uint32(), r.address()
		if len(r.b) > 0 { // the first version did not write this field
			e.spread = uint32(r.uvarint())
		}
	case started:
		if len(r.b) > 0 {
			e.alive = int64(r.uvarint())
		}
	default:
		return e, errDamaged
	}
	if r.failed {
		return e, errDamaged
	}
	return e, nil
}

func (e *entry) readFrom(r *reader) int64 {
	if e.marks&fromZero != 0 {
		return 0
	}
	return r.varint() + midAt(e.at)
}

// reader decodes values from b. It sets failed if b is too short or malformed.
type reader struct {
	b      []byte
	failed bool
}

func (r *reader) take(n int) []byte {
	if r.failed || len(r.b) < n {
		r.failed = true
		return nil
	}
	taken := r.b[:n]
	r.b = r.b[n:]
	return taken
}

func (r *reader) byte() uint8 {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uint32() uint32 {
	if b := r.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	r.take(max(n, 0))
	r.failed = r.failed || n <= 0
	return v
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.b)
	r.take(max(n, 0))
	r.failed = r.failed || n <= 0
	return v
}

func (r *reader) address() (a netip.AddrPort) {
	size := r.byte()
	if size == 0 {
		return a
	}
	ip, ok := netip.AddrFromSlice(r.take(int(size)))
	port := r.take(2)
	if r.failed || !ok {
		r.failed = true
		return a
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
}
