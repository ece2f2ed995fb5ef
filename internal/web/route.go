package web

import (
	"context"
	"net/http"
	"strings"
)

// A Route is one HTTP method of one path. Other packages add their routes to the admin listeners
// through Config.Routes. The listener checks the caller's access, counts the request in the
// metrics, and sends errors in the format of the v1 API.
type Route struct {
	// Pattern is a method and a path, such as "GET /v1/keys/{key}/groups". The values of the
	// wildcards are available through PathValue. Several routes may share a path.
	Pattern string

	// Right is the right that the caller's API key needs. The default is auth.Admin, so that a new
	// route is restricted unless it says otherwise.
	Right string

	// ConcernsOneKey means that a request reads and changes only the key in the wildcard {key}, or
	// without that wildcard, the key in the query parameter "key". The route then also admits an API
	// key that is limited to a prefix of that key. See also LimitOf.
	ConcernsOneKey bool

	// Backend means that the route is meant for an app's backend, and not only for operators. With
	// the setting public_api, public listeners serve such routes below BackendPrefix.
	Backend bool

	// HasShortAnswer means that a GET route for backends returns no messages or members, and so
	// reserves no memory. It then delays no reads while it waits for another node.
	HasShortAnswer bool

	// CentrifugoKeys means that the API key may also be sent as "Authorization: apikey SECRET", or in
	// the query parameter "api_key".
	CentrifugoKeys bool

	// Audit is the name of the action under which the requests of a JSON route are written to the
	// audit log. If Audit is empty, the requests are not recorded. An audited route also accepts
	// the query parameter "reason", which is removed before the function JSON is called.
	Audit string

	// JSON handles a request, and returns an error or the value to send as JSON with the status
	// 200. The request's context has a timeout. If the path has the wildcard {key}, its value has
	// already been validated. Only a GET request has memory for a large answer; see reservation.go.
	JSON func(r *http.Request) (any, error)

	// Serve is used instead of JSON by a route that writes its own response, such as a stream. It
	// may return an error only if it has written nothing. See also AccessCheck and CallerOf.
	Serve func(w http.ResponseWriter, r *http.Request) error

	// AnswersLate means that Serve may pass the connection on before the status is known. Whoever
	// then sends the response must call Metrics.CountResponse.
	AnswersLate bool

	// Signed is used instead of JSON by a route whose requests carry a signature in place of an API
	// key. It checks the signature before the body is read, and must not block. Such a route may
	// also be one of Config.Streams, and uses no other field but Pattern.
	Signed func(r *SignedRequest) (SignedHandler, error)
}

// addRoute adds a route that needs an API key or a signature.
func (l *listener) addRoute(rt Route) {
	method, path, _ := strings.Cut(rt.Pattern, " ")
	if l.prefix == BackendPrefix && !rt.Backend {
		// A path without methods is not found. If it were missing instead, /v1/keys/a/groups would
		// describe the key "a/groups".
		l.handle(path, apiKeyAccess, methodHandlers{})
		return
	}
	if rt.Signed != nil {
		l.addSignedRoute(method, path, rt.Signed)
		return
	}
	var h http.Handler
	if rt.Serve != nil {
		h = l.withErrorResponse(l.withCaller(rt.Serve))
	} else {
		handle := rt.serveInTurn
		if rt.Audit != "" {
			handle = l.withAudit(rt.Audit, handle)
		}
		h = l.jsonHandler(handle)
	}
	entry := l.handle(path, apiKeyAccess, methodHandlers{method: h})
	entry.rights[method], entry.acceptsCentrifugoKeys = rt.Right, rt.CentrifugoKeys
	if rt.ConcernsOneKey {
		entry.scopes[method] = oneKey
	}
	if rt.AnswersLate {
		l.countLate(path)
	}
}

// withCaller wraps the handler function "serve", and adds the Caller to each request's context.
func (l *listener) withCaller(serve func(http.ResponseWriter, *http.Request) error) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		c := &Caller{listener: l, request: r, caller: l.identifyCaller(r)}
		return serve(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, c)))
	}
}

// AccessCheck returns a function that reports whether the current settings still allow the request
// r. A Route's Serve function uses it to end a long response when the caller's API key is removed.
// The function stays valid after Serve has returned.
func AccessCheck(r *http.Request) func() bool {
	from := CallerOf(r)
	l, c := from.listener, from.caller // The function must not keep the request alive.
	return func() bool { return l.checkAccess(c, apiKeyAccess) == nil }
}
