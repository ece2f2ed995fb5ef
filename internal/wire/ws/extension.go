package ws

import (
	"net/http"
	"strings"
)

// These are the responses that accept an offer of permessage-deflate. See RFC 7692 section 7.1.
const (
	deflateResponse           = "permessage-deflate; server_no_context_takeover; client_no_context_takeover"
	deflateResponseWithWindow = deflateResponse + "; server_max_window_bits=15"
)

// negotiate returns the response to the first supported offer of permessage-deflate, or "" if there
// is none. It returns an error only if an offer violates the grammar of RFC 6455 section 9.1.
func negotiate(values []string) (answer string, err error) {
	for _, value := range values {
		for item := range strings.SplitSeq(value, ",") {
			offer, ok := parseOffer(item)
			if !ok {
				return "", handshakeError(http.StatusBadRequest, "malformed Sec-WebSocket-Extensions")
			}
			if answer == "" {
				answer = offer.answer()
			}
		}
	}
	return answer, nil
}

// offer is an extension that a client requests, with its parameters in order.
type offer struct {
	name   string
	params []param
}

type param struct {
	name, value string
	hasValue    bool
}

// parseOffer parses "name; param; param=value; param="value"". A quoted value must also be a token,
// so commas and semicolons are always separators. An empty list element is valid and yields an
// empty offer.
func parseOffer(item string) (o offer, ok bool) {
	name, params, hasParams := strings.Cut(item, ";")
	o.name = strings.Trim(name, " \t")
	if !hasParams {
		return o, o.name == "" || isToken(o.name)
	}
	if !isToken(o.name) {
		return offer{}, false
	}

	for text := range strings.SplitSeq(params, ";") {
		p, ok := parseParam(text)
		if !ok {
			return offer{}, false
		}
		o.params = append(o.params, p)
	}
	return o, true
}

func parseParam(s string) (p param, ok bool) {
	p.name, p.value, p.hasValue = strings.Cut(s, "=")
	p.name = strings.Trim(p.name, " \t")
	p.value = strings.Trim(p.value, " \t")
	if n := len(p.value); n >= 2 && p.value[0] == '"' && p.value[n-1] == '"' {
		p.value = p.value[1 : n-1]
	}
	if p.hasValue && !isToken(p.value) {
		return param{}, false
	}
	return p, isToken(p.name)
}

// isToken reports whether s is an HTTP token. See RFC 9110 section 5.6.2.
func isToken(s string) bool {
	for i := range len(s) {
		c := s[i]
		if c <= ' ' || c >= 0x7f || strings.IndexByte(`"(),/:;<=>?@[\]{}`, c) >= 0 {
			return false
		}
	}
	return s != ""
}

// answer returns the response that accepts o, or "" if o is not supported. An offer is not
// supported if it names another extension, has an unknown, repeated or malformed parameter, or
// limits the server's window to less than compress/flate uses.
func (o offer) answer() string {
	if o.name != "permessage-deflate" {
		return ""
	}
	answer := deflateResponse
	seen := make(map[string]bool, len(o.params))
	for _, p := range o.params {
		if seen[p.name] || !p.isSupported() {
			return ""
		}
		seen[p.name] = true
		if p.name == "server_max_window_bits" {
			answer = deflateResponseWithWindow
		}
	}
	return answer
}

// isSupported reports whether p is well-formed and supported. A client may limit its own window,
// but compress/flate cannot limit the server's window to fewer than 15 bits.
func (p param) isSupported() bool {
	switch p.name {
	case "server_no_context_takeover", "client_no_context_takeover":
		return !p.hasValue
	case "server_max_window_bits":
		return p.value == "15"
	case "client_max_window_bits":
		return !p.hasValue || isWindowBits(p.value)
	}
	return false
}

// isWindowBits reports whether s is a decimal number from 8 to 15 without leading zeros.
func isWindowBits(s string) bool {
	switch s {
	case "8", "9", "10", "11", "12", "13", "14", "15":
		return true
	}
	return false
}
