package web

import (
	"cmp"
	"net/http"
	"strings"

	"gopush/internal/wire/http1"
)

// addPublicRoute adds a route with a JSON function to a public listener. The listener refuses
// requests from web pages whose origin may not subscribe. The route itself must check the client's
// credential.
func (l *listener) addPublicRoute(rt Route) {
	method, path, _ := strings.Cut(rt.Pattern, " ")
	l.handle(path, openAccess, methodHandlers{method: l.jsonHandler(func(_ http.ResponseWriter, r *http.Request) (any, error) {
		if l.isDNSRebinding(r) {
			return nil, errHostNotAllowed
		}
		return rt.JSON(r)
	})})
}

// ClientToken returns the token of a request to a public listener, or "" if there is none. The
// query parameter takes precedence, because the Authorization header may be meant for a proxy.
func ClientToken(r *http.Request) string {
	return cmp.Or(r.URL.Query().Get("token"), http1.Bearer(r.Header.Get("Authorization")))
}
