package records

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"time"

	"gopush/internal/message"
)

// An entry is encoded as follows, with sizes in bytes. The name is the hash by which the entry is
// found (see nameOf).
//
//	size | name 8 | kind and flags 1 | connection 5 | time 6 | fields that depend on the kind
//
// Message IDs are encoded as their distance from the time of the entry. Most IDs are less than a
// few hours old, so they need 5 bytes.
//
// A parser ignores unknown kinds, and bytes after the fields that it knows. New fields are added at
// the end, so that older and newer versions read each other's files.

const (
	nameSize       = 8
	connectionSize = 5
	timeSize       = 6
	headerSize     = nameSize + 1 + connectionSize + timeSize
	// bytes of a key's hash that are stored with each position in entry.positions
	positionNameSize = 4
)

// append appends the encoding of e to dst.
func (e *entry) append(dst []byte) []byte {
	var b [maxEntrySize]byte
	binary.BigEndian.PutUint64(b[:], e.name)
	flagBits := e.flags
	if e.startID == 0 {
		flagBits |= flagNoStartID
	}
	b[nameSize] = byte(e.kind) | byte(flagBits)
	putConnection(b[nameSize+1:], e.connection)
	binary.BigEndian.PutUint16(b[nameSize+1+connectionSize:], uint16(e.at>>32))
	binary.BigEndian.PutUint32(b[nameSize+1+connectionSize+2:], uint32(e.at))
	rest := b[:headerSize]
	switch e.kind {
	case kindBegin:
		rest = append(rest, e.protocol)
		rest = binary.BigEndian.AppendUint32(rest, e.token)
		rest = appendAddress(rest, e.address)
		rest = e.appendStartID(rest)
		rest = appendNames(rest, e.user, e.device)
	case kindAdditional:
		rest = e.appendStartID(rest)
		rest = appendNames(rest, e.device)
	case kindEnd:
		rest = append(rest, e.reason)
		rest = binary.AppendUvarint(rest, uint64(e.connectedSeconds))
		rest = binary.AppendUvarint(rest, uint64(e.unsent))
		rest = binary.AppendUvarint(rest, uint64(e.unacknowledged+1))
		rest = e.appendID(rest, e.sent)
		rest = e.appendID(rest, e.confirmed)
		if e.flags&flagIdle != 0 {
			rest = binary.AppendUvarint(rest, uint64(e.idleSeconds))
		}
	case kindRefusal:
		rest = append(rest, e.reason, e.protocol)
		rest = binary.AppendUvarint(rest, uint64(e.count))
		rest = binary.BigEndian.AppendUint32(rest, e.token)
		rest = appendAddress(rest, e.address)
		rest = binary.AppendUvarint(rest, uint64(e.spanMillis))
		rest = appendNames(rest, e.user)
	case kindNodeStart:
		rest = binary.AppendUvarint(rest, uint64(e.lastAlive))
	case kindRead:
		rest = append(rest, e.protocol)
		rest = appendAddress(rest, e.address)
		rest = e.appendStartID(rest)
		rest = e.appendID(rest, e.sent)
		rest = appendNames(rest, e.user)
	}
	dst = binary.AppendUvarint(dst, uint64(len(rest)+len(e.positions)))
	return append(append(dst, rest...), e.positions...)
}

// maxEntrySize is an upper bound for the size of an entry without positions and names.
const maxEntrySize = 96

// appendNames appends the length and the bytes of each name. It omits empty names at the end.
func appendNames(dst []byte, names ...string) []byte {
	for len(names) > 0 && names[len(names)-1] == "" {
		names = names[:len(names)-1]
	}
	for _, name := range names {
		dst = append(append(dst, byte(len(name))), name...)
	}
	return dst
}

func (e *entry) appendStartID(dst []byte) []byte {
	if e.startID == 0 {
		return dst
	}
	return binary.AppendVarint(dst, e.startID-idAt(e.at))
}

// appendID appends a message ID, encoded as its distance from the time of the entry. The ID may be
// 0.
func (e *entry) appendID(dst []byte, id int64) []byte {
	if id == 0 {
		return append(dst, 0)
	}
	distance := id - idAt(e.at)
	if distance >= 0 {
		distance++ // 0 is reserved for "no ID"
	}
	return binary.AppendVarint(dst, distance)
}

func (e *entry) decodeID(distance int64) int64 {
	switch {
	case distance == 0:
		return 0
	case distance > 0:
		distance--
	}
	return distance + idAt(e.at)
}

func idAt(ms int64) int64 { return ms * int64(time.Millisecond/message.IDTick) }

// appendPosition adds a key's position to e.positions: the ID of the key's last message that was
// sent before the connection ended. The parameter "name" is the hash of the key.
func (e *entry) appendPosition(name uint64, sent int64) {
	e.positions = binary.BigEndian.AppendUint32(e.positions, uint32(name>>32))
	e.positions = e.appendID(e.positions, sent)
}

// positionOf returns the ID of the last message that was sent for the key with the given hash, and
// reports whether e has that information.
func (e *entry) positionOf(name uint64) (sent int64, ok bool) {
	for b := e.positions; len(b) > positionNameSize; {
		distance, n := binary.Varint(b[positionNameSize:])
		if n <= 0 {
			return 0, false
		}
		if binary.BigEndian.Uint32(b) == uint32(name>>32) {
			return e.decodeID(distance), true
		}
		b = b[positionNameSize+n:]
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
		ip4 := ip.As4()
		dst = append(dst, ip4[:]...)
	} else {
		ip16 := ip.As16()
		dst = append(dst, ip16[:]...)
	}
	return binary.BigEndian.AppendUint16(dst, a.Port())
}

// errDamaged means that a file is incomplete or corrupted.
var errDamaged = errors.New("the file is damaged")

// splitEntry returns the first entry of b without its size prefix, and the remaining bytes.
func splitEntry(b []byte) (first, rest []byte, err error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size < headerSize || size > uint64(len(b)-n) {
		return nil, nil, errDamaged
	}
	return b[n : n+int(size)], b[n+int(size):], nil
}

func entryName(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

func entryKind(b []byte) kind { return kind(flags(b[nameSize]) & kindMask) }

func entryConnection(b []byte) uint64 {
	return uint64(b[nameSize+1])<<32 | uint64(binary.BigEndian.Uint32(b[nameSize+2:]))
}

// subscriberOf returns the user in an entry of kindBegin or kindRead, and nothing for other kinds.
// It is several times faster than parseEntry. The result points into b.
func subscriberOf(b []byte) []byte {
	at, numbers := headerSize, 1 // Each of the two kinds has a start ID before the user.
	if flags(b[nameSize])&flagNoStartID != 0 {
		numbers = 0
	}
	switch entryKind(b) {
	case kindBegin:
		at += 1 + 4 // the protocol and the token
	case kindRead:
		at, numbers = at+1, numbers+1 // the protocol, and the last ID
	default:
		return nil
	}

	if at < len(b) && b[at] > 0 {
		at += int(b[at]) + 2 // the address and the port
	}
	for at++; numbers > 0 && at < len(b); at++ {
		if b[at] < 0x80 { // the last byte of a varint
			numbers--
		}
	}
	if at >= len(b) {
		return nil
	}
	return b[at+1 : min(at+1+int(b[at]), len(b))]
}

// parseEntry decodes an entry returned by splitEntry. The field positions of the result points into
// b.
func parseEntry(b []byte) (e entry, err error) {
	r := decoder{b: b}
	header := r.next(headerSize)
	if header == nil {
		return e, errDamaged
	}
	e.name = entryName(header)
	e.kind, e.flags = entryKind(header), flags(header[nameSize])&^kindMask
	e.connection = entryConnection(header)
	at := header[nameSize+1+connectionSize:]
	e.at = int64(binary.BigEndian.Uint16(at))<<32 | int64(binary.BigEndian.Uint32(at[2:]))
	switch e.kind {
	case kindBegin:
		e.protocol, e.token, e.address = r.byte(), r.uint32(), r.address()
		e.startID, e.user, e.device = e.readStartID(&r), r.name(), r.name()
	case kindAdditional:
		e.startID, e.device = e.readStartID(&r), r.name()
	case kindEnd:
		e.reason, e.connectedSeconds, e.unsent = r.byte(), uint32(r.uvarint()), uint32(r.uvarint())
		e.unacknowledged = int64(r.uvarint()) - 1
		e.sent, e.confirmed = e.decodeID(r.varint()), e.decodeID(r.varint())
		if e.flags&flagIdle != 0 {
			e.idleSeconds = uint32(r.uvarint())
		}
		e.positions = r.b
	case kindRefusal:
		e.reason, e.protocol, e.count = r.byte(), r.byte(), uint32(r.uvarint())
		e.token, e.address = r.uint32(), r.address()
		if len(r.b) > 0 { // older records end before this field
			e.spanMillis = uint32(r.uvarint())
		}
		e.user = r.name()
	case kindNodeStart:
		if len(r.b) > 0 {
			e.lastAlive = int64(r.uvarint())
		}
	case kindRead:
		e.protocol, e.address = r.byte(), r.address()
		e.startID, e.sent, e.user = e.readStartID(&r), e.decodeID(r.varint()), r.name()
	default:
		return e, errDamaged
	}
	if r.failed {
		return e, errDamaged
	}
	return e, nil
}

func (e *entry) readStartID(r *decoder) int64 {
	if e.flags&flagNoStartID != 0 {
		return 0
	}
	return r.varint() + idAt(e.at)
}

// decoder decodes values from b. It sets failed if b is too short or malformed.
type decoder struct {
	b      []byte
	failed bool
}

func (r *decoder) next(n int) []byte {
	if r.failed || len(r.b) < n {
		r.failed = true
		return nil
	}
	data := r.b[:n]
	r.b = r.b[n:]
	return data
}

func (r *decoder) byte() uint8 {
	if b := r.next(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *decoder) uint32() uint32 {
	if b := r.next(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	r.next(max(n, 0))
	r.failed = r.failed || n <= 0
	return v
}

func (r *decoder) varint() int64 {
	v, n := binary.Varint(r.b)
	r.next(max(n, 0))
	r.failed = r.failed || n <= 0
	return v
}

// name decodes one of the names that appendNames has written or omitted.
func (r *decoder) name() string {
	if len(r.b) == 0 {
		return ""
	}
	return string(r.next(int(r.byte())))
}

func (r *decoder) address() (a netip.AddrPort) {
	size := r.byte()
	if size == 0 {
		return a
	}
	ip, ok := netip.AddrFromSlice(r.next(int(size)))
	port := r.next(2)
	if r.failed || !ok {
		r.failed = true
		return a
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
}
