package proxy

import (
	"bytes"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// maxLine is the maximum length of a version 1 header in bytes, including the line end.
const maxLine = 107

// parseLine parses a version 1 header. That is either "PROXY TCP4 SOURCE DESTINATION PORT PORT",
// the same with TCP6, or "PROXY UNKNOWN" followed by any text.
func parseLine(b []byte) (Header, error) {
	end := bytes.IndexByte(b[:min(len(b), maxLine)], '\n')
	if end < 0 {
		if len(b) >= maxLine {
			return Header{}, fmt.Errorf("%w: a line of more than %d bytes", ErrMalformed, maxLine)
		}
		return Header{}, nil
	}
	text, crlf := strings.CutSuffix(string(b[:end]), "\r")
	if !crlf {
		return Header{}, fmt.Errorf("%w: the line does not end in CRLF", ErrMalformed)
	}

	h := Header{Size: end + 1}
	// Parse has compared the start of b with linePrefix, so a complete line has the whole prefix.
	fields := strings.Split(text[len(linePrefix):], " ")
	if fields[0] == "UNKNOWN" {
		return h, nil
	}
	if len(fields) != 5 {
		return Header{}, fmt.Errorf("%w: %d words behind PROXY, not 5", ErrMalformed, len(fields))
	}

	family := fields[0]
	source, err := parseLineAddr(family, fields[1], fields[3])
	if err != nil {
		return Header{}, err
	}
	// The destination is only checked.
	if _, err := parseLineAddr(family, fields[2], fields[4]); err != nil {
		return Header{}, err
	}
	h.Source = source
	return h, nil
}

func parseLineAddr(family, host, port string) (netip.AddrPort, error) {
	addr, err := netip.ParseAddr(host)
	if err != nil || addr.Zone() != "" || family != familyOf(addr) {
		return netip.AddrPort{}, fmt.Errorf("%w: %q is no address of %q", ErrMalformed, host, family)
	}

	// The comparison fails for a text that is no 16-bit number, and also for leading zeros.
	n, _ := strconv.ParseUint(port, 10, 16)
	if strconv.FormatUint(n, 10) != port {
		return netip.AddrPort{}, fmt.Errorf("%w: %q is no port", ErrMalformed, port)
	}
	return netip.AddrPortFrom(addr.Unmap(), uint16(n)), nil
}

// familyOf returns the word with which a line announces addresses like addr.
func familyOf(addr netip.Addr) string {
	if addr.Is4() {
		return "TCP4"
	}
	return "TCP6"
}
