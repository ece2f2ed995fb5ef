package proxy

import (
	"net/http"
	"strings"
)

// Forwarded reports whether h contains a header that proxies add to forwarded requests. The value
// of the header does not matter.
func Forwarded(h http.Header) bool {
	for name := range h {
		if IsForwarding(name) {
			return true
		}
	}
	return false
}

// IsForwarding reports whether name is the canonical name of a header that proxies and content
// delivery networks add.
func IsForwarding(name string) bool {
	switch name {
	case "Forwarded", "Via", // RFC 7239; RFC 9110, section 7.6.3
		"X-Real-Ip", "X-Client-Ip", "X-Cluster-Client-Ip", "X-Original-Forwarded-For", "X-Envoy-External-Address",
		// Cdn-Loop is from RFC 8586. The other names are specific to vendors.
		"Cdn-Loop", "Cf-Connecting-Ip", "True-Client-Ip", "Fastly-Client-Ip", "X-Azure-Clientip", "X-Varnish":
		return true
	}
	return strings.HasPrefix(name, "X-Forwarded-")
}
