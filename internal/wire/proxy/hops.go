package proxy

import (
	"net/netip"
	"strings"
)

// A hop is one entry in the list of addresses through which a request has come. Both of these
// headers have the hops "203.0.113.7" and "10.0.0.1":
//
//	X-Forwarded-For: 203.0.113.7, 10.0.0.1
//	Forwarded: for=203.0.113.7;proto=https, for="10.0.0.1"

// parseHop parses an address in the forms that proxies write: with or without a port, and IPv6 with
// or without brackets. It returns the zero Addr for anything else.
func parseHop(text string) netip.Addr {
	text = strings.Trim(text, " \t")
	if addrPort, err := netip.ParseAddrPort(text); err == nil {
		return normalizeAddr(addrPort.Addr())
	}
	if inner, found := strings.CutPrefix(text, "["); found {
		text = strings.TrimSuffix(inner, "]")
	}
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Addr{}
	}
	return normalizeAddr(addr)
}

func normalizeAddr(addr netip.Addr) netip.Addr { return addr.Unmap().WithZone("") }

// xForwardedFor returns the hops of all X-Forwarded-For headers, in order.
func xForwardedFor(values []string) []string {
	return strings.Split(strings.Join(values, ","), ",")
}

// forwardedFor returns the "for" parameter of each element of the Forwarded headers (RFC 7239), in
// order. A header with an unterminated quote yields a single "", because the quote must not hide an
// element that a proxy appended after it.
func forwardedFor(fields []string) (hops []string) {
	for _, field := range fields {
		elements, terminated := splitQuoted(field, ',')
		if !terminated {
			hops = append(hops, "")
			continue
		}
		for _, element := range elements {
			hops = append(hops, forParameter(element))
		}
	}
	return hops
}

// forParameter returns the "for" parameter of an element, or "" unless there is exactly one.
func forParameter(element string) (hop string) {
	count := 0
	pairs, _ := splitQuoted(element, ';')
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		if strings.EqualFold(strings.Trim(name, " \t"), "for") {
			hop = unquote(strings.Trim(value, " \t"))
			count++
		}
	}
	if count != 1 {
		return ""
	}
	return hop
}

func hasOpenQuote(field string) bool {
	_, terminated := splitQuoted(field, ',')
	return !terminated
}

// splitQuoted splits s at each sep outside quoted strings, and reports whether all quoted strings
// are terminated.
func splitQuoted(s string, sep byte) (parts []string, terminated bool) {
	from, quoted := 0, false
	for i := 0; i < len(s); i++ {
		switch {
		case quoted && s[i] == '\\':
			i++
		case s[i] == '"':
			quoted = !quoted
		case s[i] == sep && !quoted:
			parts = append(parts, s[from:i])
			from = i + 1
		}
	}
	return append(parts, s[from:]), !quoted
}

// unquote removes the quotes around s. It does not decode escapes: an address needs none, so a
// value with escapes is not a valid address.
func unquote(s string) string {
	if len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"' {
		return s[1 : len(s)-1]
	}
	return s
}
