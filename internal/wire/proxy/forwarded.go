package proxy

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// ErrDisagree is returned by Client if X-Forwarded-For and Forwarded name different clients, or if
// an unterminated quote hides the end of Forwarded. Two proxies in a row can cause this, but so can
// the client. The request must therefore get neither trust nor an exemption from limits.
var ErrDisagree = errors.New("X-Forwarded-For and Forwarded do not name the same client")

// Client returns the address of the client that sent a request with the headers h. The parameter
// "peer" is the remote address of the connection. Each proxy appends the address from which it
// received the request, so the client is the rightmost address that is not trusted.
//
// The result forwarded reports whether the headers say that the request was forwarded. If peer is
// not trusted, Client ignores the addresses in the headers and returns peer. If a trusted proxy
// does not give a usable address, Client returns the zero Addr.
func Client(peer netip.Addr, h http.Header, trusted func(netip.Addr) bool) (client netip.Addr, forwarded bool, err error) {
	if len(h["X-Forwarded-For"])+len(h["Forwarded"])+len(h["X-Real-Ip"]) == 0 {
		return peer, false, nil
	}
	if !trusted(peer) {
		return peer, true, nil
	}
	client, err = clientFromHeaders(h, trusted)
	return client, true, err
}

// clientFromHeaders returns the client that the headers from a trusted proxy name.
//
//	X-Forwarded-For | Forwarded       | Result
//	no              | no              | the zero Addr
//	yes             | no              | the client in X-Forwarded-For
//	any             | with open quote | ErrDisagree
//	no              | yes             | the client in Forwarded
//	yes             | yes             | their common client, or ErrDisagree
//
// X-Real-IP alone is not reliable, because a proxy may have passed on a value that the client set.
func clientFromHeaders(h http.Header, trusted func(netip.Addr) bool) (netip.Addr, error) {
	xForwarded, forwarded := h["X-Forwarded-For"], h["Forwarded"]
	if len(forwarded) == 0 {
		// A missing X-Forwarded-For counts as one empty hop, which gives the zero Addr.
		return rightmostUntrusted(xForwardedFor(xForwarded), trusted), nil
	}
	// The trusted proxy has appended its element to the last header, so an open quote there hides
	// that element. For the earlier headers, see forwardedFor.
	if hasOpenQuote(forwarded[len(forwarded)-1]) {
		return netip.Addr{}, ErrDisagree
	}

	client := rightmostUntrusted(forwardedFor(forwarded), trusted)
	if len(xForwarded) > 0 && client != rightmostUntrusted(xForwardedFor(xForwarded), trusted) {
		return netip.Addr{}, ErrDisagree
	}
	return client, nil
}

// rightmostUntrusted returns the last address in hops that is not trusted, or the first address if
// all are trusted. It returns the zero Addr if that hop is missing, hidden or malformed.
func rightmostUntrusted(hops []string, trusted func(netip.Addr) bool) (client netip.Addr) {
	for _, hop := range slices.Backward(hops) {
		client = parseHop(hop)
		if !client.IsValid() || !trusted(client) {
			break
		}
	}
	return client
}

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
