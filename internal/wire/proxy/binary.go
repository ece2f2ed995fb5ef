package proxy

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net/netip"
)

// A version 2 header begins with a fixed part: the signature, a byte for version and command, a
// byte for family and protocol, and the length of the rest. The rest holds the addresses, whose
// size depends on the family, and then type-length-value fields (TLVs).
const (
	fixedBytes = len(signature) + 4
	v2Local    = 0x20
	v2Proxy    = 0x21
	// typeCRC is the type of the TLV that holds the CRC-32C of the header. The checksum is computed
	// with its own four bytes set to zero.
	typeCRC   = 0x03
	sizeTLV   = 3 // size in bytes of the type and length fields of a TLV
	sizeCRC   = 4
	maxFamily = 0x32 // the highest valid byte for family and protocol
)

// addressBlockBytes is the size of the address block in bytes, indexed by family. The family is the
// high four bits of the byte for family and protocol.
var addressBlockBytes = [...]int{0, 12, 36, 216}

func parseBinary(b []byte) (Header, error) {
	if len(b) < fixedBytes {
		return Header{}, nil
	}
	command, family := b[len(signature)], b[len(signature)+1]
	length := int(binary.BigEndian.Uint16(b[len(signature)+2:]))
	switch {
	case command != v2Local && command != v2Proxy:
		return Header{}, fmt.Errorf("%w: version and command %#x", ErrMalformed, command)
	case family > maxFamily || family&0xf > 2:
		return Header{}, fmt.Errorf("%w: family and protocol %#x", ErrMalformed, family)
	case len(b) < fixedBytes+length:
		return Header{}, nil
	}
	h := Header{Local: command == v2Local, Size: fixedBytes + length}
	if h.Local {
		return h, nil // The rest of a LOCAL header must be ignored.
	}
	size := addressBlockBytes[family>>4]
	if size > length {
		return Header{}, fmt.Errorf("%w: %d bytes are too few for addresses of family %#x", ErrMalformed, length, family)
	}
	h.Source = binarySource(family, b[fixedBytes:])
	return h, checkTLVs(b[:h.Size], fixedBytes+size)
}

// binarySource returns the client's address, or the zero value if the protocol is not TCP over IP.
func binarySource(family byte, b []byte) netip.AddrPort {
	switch family {
	case 0x11:
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(b)), binary.BigEndian.Uint16(b[8:]))
	case 0x21:
		return netip.AddrPortFrom(netip.AddrFrom16([16]byte(b)).Unmap(), binary.BigEndian.Uint16(b[32:]))
	}
	return netip.AddrPort{}
}

// checkTLVs checks that the TLVs in header[at:] are well-formed, and verifies the checksum if there
// is one. It ignores the values of all other TLVs.
func checkTLVs(header []byte, at int) error {
	for at < len(header) {
		if len(header)-at < sizeTLV {
			return fmt.Errorf("%w: a TLV is cut off", ErrMalformed)
		}
		length := int(binary.BigEndian.Uint16(header[at+1:]))
		value := at + sizeTLV
		switch {
		case length > len(header)-value:
			return fmt.Errorf("%w: a TLV of %d bytes is longer than its header", ErrMalformed, length)
		case header[at] != typeCRC:
		case length != sizeCRC || binary.BigEndian.Uint32(header[value:]) != checksum(header, value):
			return fmt.Errorf("%w: its checksum is wrong", ErrMalformed)
		}
		at = value + length
	}
	return nil
}

// checksum computes the CRC-32C of a header, with the checksum field treated as zero. The parameter
// at is the offset of that field.
func checksum(header []byte, at int) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Update(0, table, header[:at])
	sum = crc32.Update(sum, table, make([]byte, sizeCRC))
	return crc32.Update(sum, table, header[at+sizeCRC:])
}
