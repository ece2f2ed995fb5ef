package proxy

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
)

// ErrDisagree is returned by Client if X-Forwarded-For and Forwarded name different clients, or if
// an unterminated quote hides the end of Forwarded. Two proxies in a row can cause this, but so can
// the client. The request must therefore get neither trust nor an exemption from limits.
var ErrDisagree = errors.New("X-Forwarded-For and Forwarded do not name the same client")

// Client returns the address of the client that sent a request with the headers h. The parameter
// "peer" is the remote address of the connection. Each proxy appends the address from which it
// received the request, so the client is the rightmost address that is not trusted. For example,
// with the trusted proxies 10.0.0.1 and 10.0.0.2, the client is 203.0.113.7 here, and may have
// invented the address before its own:
//
//	X-Forwarded-For: 192.0.2.9, 203.0.113.7, 10.0.0.1     peer: 10.0.0.2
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
