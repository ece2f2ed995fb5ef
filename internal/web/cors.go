package web

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"gopush/internal/base/trust"
)

// This file implements CORS for every path (https://fetch.spec.whatwg.org, "CORS protocol"). A
// browser shows a response to a script only if the response names the page's origin. Before it
// sends unusual headers, such as a token, the browser asks for permission with a preflight request.
// The allowed web pages depend on the kind of listener:
//
//   - Public listeners allow the pages that may subscribe. Other pages can read only the error that
//     says why they are refused.
//   - Admin and ops listeners allow the origins in the setting admin_origins.

// exposedHeaders are the response headers that scripts may read besides the standard ones.
const exposedHeaders = "Retry-After, Gopush-Position, " + replayedHeader + ", " + gapHeader

// handleCORS sets the CORS headers. It also answers preflight requests, and refuses web pages whose
// origin is not allowed. It reports whether it has answered the request.
func (l *listener) handleCORS(rt *pathEntry, w http.ResponseWriter, r *http.Request) (done bool) {
	origin := r.Header.Get("Origin")
	allowed := origin == "" || l.allowsCORSOrigin(origin, r)
	if !allowed && !l.public {
		return false // checkAccess refuses the request unless it has an API key.
	}
	h := w.Header()
	l.setCORSHeaders(h, origin)
	preflight := r.Method == http.MethodOptions && (origin != "" || rt.methods[http.MethodOptions] != nil)
	switch {
	case !allowed && rt.isStream && !preflight:
		// Pass the request on to package gateway. It refuses the subscription too, but also records
		// the refusal for the requested keys, so that operators can see it.
		return false
	case !allowed:
		if l.cfg.OnOriginRefused != nil {
			l.cfg.OnOriginRefused(r)
		}
		l.sendError(w, r, refuseOrigin(origin, "allowed_origins"))
	case preflight:
		h.Set("Access-Control-Allow-Methods", strings.Join(slices.Sorted(maps.Keys(rt.methods)), ", "))
		h.Set("Access-Control-Allow-Headers", r.Header.Get("Access-Control-Request-Headers"))
		h.Set("Access-Control-Max-Age", "86400")
		w.WriteHeader(http.StatusNoContent)
	default:
		return false
	}
	return true
}

// setCORSHeaders sets the CORS headers in h that let a web page of the given origin read the
// response. An empty origin means that the request comes from a program and not from a web page.
func (l *listener) setCORSHeaders(h http.Header, origin string) {
	if origin != "" || l.public {
		h.Set("Vary", "Origin")
	}
	if origin == "" {
		return
	}
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Expose-Headers", exposedHeaders)
	if l.public {
		// The node uses no cookies, but a load balancer or a proxy in front of it may need them.
		h.Set("Access-Control-Allow-Credentials", "true")
	}
}

// allowsCORSOrigin reports whether a page from origin may read the response to r.
func (l *listener) allowsCORSOrigin(origin string, r *http.Request) bool {
	s := l.cfg.Settings()
	if l.public {
		return s.Pages.Allow(origin, trust.FromRequest(r))
	}
	return trust.HasOrigin(s.AdminOrigins, origin)
}
