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
	v2Local    = 0x20 // version 2, and the command LOCAL: the proxy's own connection
	v2Proxy    = 0x21 // version 2, and the command PROXY: a client's connection
	// typeCRC is the type of the TLV that holds the CRC-32C of the header. The checksum is computed
	// with its own four bytes set to zero.
	typeCRC = 0x03
	sizeTLV = 3 // size in bytes of the type and length fields of a TLV
	sizeCRC = 4
)

// The byte for family and protocol has the family in its high four bits.
const (
	maxFamily   = 3 // Unix sockets
	maxProtocol = 2 // datagrams
	tcpOverIPv4 = 0x11
	tcpOverIPv6 = 0x21
)

// addressBlockBytes is the size of the address block in bytes, indexed by family.
var addressBlockBytes = [...]int{
	0,   // unspecified
	12,  // IPv4
	36,  // IPv6
	216, // Unix sockets
}

// parseBinary parses a version 2 header.
func parseBinary(b []byte) (Header, error) {
	if len(b) < fixedBytes {
		return Header{}, nil
	}
	command, transport := b[len(signature)], b[len(signature)+1]
	family, protocol := transport>>4, transport&0xf
	length := int(binary.BigEndian.Uint16(b[len(signature)+2:]))
	switch {
	case command != v2Local && command != v2Proxy:
		return Header{}, fmt.Errorf("%w: version and command %#x", ErrMalformed, command)
	case family > maxFamily || protocol > maxProtocol:
		return Header{}, fmt.Errorf("%w: family and protocol %#x", ErrMalformed, transport)
	case len(b) < fixedBytes+length:
		return Header{}, nil
	}

	h := Header{Local: command == v2Local, Size: fixedBytes + length}
	if h.Local {
		return h, nil // The rest of a LOCAL header must be ignored.
	}

	addressBytes := addressBlockBytes[family]
	if addressBytes > length {
		return Header{}, fmt.Errorf("%w: %d bytes are too few for addresses of family %#x", ErrMalformed, length, transport)
	}
	h.Source = binarySource(transport, b[fixedBytes:])
	return h, checkTLVs(b[:h.Size], fixedBytes+addressBytes)
}

// binarySource returns the client's address, or the zero value if the transport is not TCP over IP.
// The block has the addresses of the source and the destination, and then their ports.
func binarySource(transport byte, block []byte) netip.AddrPort {
	switch transport {
	case tcpOverIPv4:
		addr := netip.AddrFrom4([4]byte(block))
		return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(block[2*4:]))
	case tcpOverIPv6:
		addr := netip.AddrFrom16([16]byte(block)).Unmap()
		return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(block[2*16:]))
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
		kind := header[at]
		length := int(binary.BigEndian.Uint16(header[at+1:]))
		at += sizeTLV

		if length > len(header)-at {
			return fmt.Errorf("%w: a TLV of %d bytes is longer than its header", ErrMalformed, length)
		}
		if kind == typeCRC && !isChecksum(header, at, length) {
			return fmt.Errorf("%w: its checksum is wrong", ErrMalformed)
		}
		at += length
	}
	return nil
}

// isChecksum reports whether the value at the given offset is the checksum of the header.
func isChecksum(header []byte, at, length int) bool {
	return length == sizeCRC && binary.BigEndian.Uint32(header[at:]) == checksum(header, at)
}

// checksum computes the CRC-32C of a header, with the checksum field treated as zero. The parameter
// at is the offset of that field.
func checksum(header []byte, at int) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Update(0, table, header[:at])
	sum = crc32.Update(sum, table, make([]byte, sizeCRC))
	return crc32.Update(sum, table, header[at+sizeCRC:])
}
