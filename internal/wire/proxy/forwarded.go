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
	list, standard := h["X-Forwarded-For"], h["Forwarded"]
	switch {
	case len(list) == 0 && len(standard) == 0 && len(h["X-Real-Ip"]) == 0:
		return peer, false, nil
	case !trusted(peer):
		return peer, true, nil
	case len(list) == 0 && len(standard) == 0:
		// X-Real-IP alone is not reliable: a proxy may have passed on a value that the client set.
		return netip.Addr{}, true, nil
	case len(standard) == 0:
		return rightmostUntrusted(peer, xForwardedFor(list), trusted), true, nil
	case hasOpenQuote(standard[len(standard)-1]):
		return netip.Addr{}, true, ErrDisagree
	case len(list) == 0:
		return rightmostUntrusted(peer, forwardedFor(standard), trusted), true, nil
	}
	client = rightmostUntrusted(peer, xForwardedFor(list), trusted)
	if client != rightmostUntrusted(peer, forwardedFor(standard), trusted) {
		return netip.Addr{}, true, ErrDisagree
	}
	return client, true, nil
}

// rightmostUntrusted returns the last address in hops that is not trusted, or the first address if
// all are trusted. It returns the zero Addr if that hop is hidden or malformed.
func rightmostUntrusted(peer netip.Addr, hops []string, trusted func(netip.Addr) bool) netip.Addr {
	client := peer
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
// order. An element that does not have exactly one "for" parameter yields "". A header with an
// unterminated quote yields a single "", because the quote must not hide an element that a proxy
// appended after it.
func forwardedFor(fields []string) (hops []string) {
	for _, field := range fields {
		if elements, terminated := splitQuoted(field, ','); terminated {
			hops = append(hops, forParameters(elements)...)
		} else {
			hops = append(hops, "")
		}
	}
	return hops
}

func forParameters(elements []string) (hops []string) {
	for _, element := range elements {
		found, times := "", 0
		pairs, _ := splitQuoted(element, ';')
		for _, pair := range pairs {
			name, value, _ := strings.Cut(pair, "=")
			if strings.EqualFold(strings.Trim(name, " \t"), "for") {
				found, times = unquote(strings.Trim(value, " \t")), times+1
			}
		}
		if times != 1 {
			found = ""
		}
		hops = append(hops, found)
	}
	return hops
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
