package web

import "net/http"

// Routes returns the method and the pattern of each route, such as "GET /v1/sub", so that a test
// can find the routes that it does not cover. It leaves out OPTIONS.
func (h *PublicHandler) Routes() (routes []string) {
	for _, rt := range h.routes {
		for method := range rt.methods {
			if method != http.MethodOptions {
				routes = append(routes, method+" "+rt.pattern)
			}
		}
	}
	return routes
}
