package web

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/auth"
	"gopush/internal/message"
	"gopush/internal/trust"
	"gopush/internal/wire/http1"
)

// pushRoute is a route that pushes messages. Its response is the same whether net/http or an event
// loop has read the request.
//
//	net/http ───> read ────────┬─> pushes ─> receipts ─> appendResponse
//	event loop ─> parseInLoop ─┘
type pushRoute struct {
	pattern string
	access  accessLevel

	// read converts a request to pushes, or returns an error for appendError. An error that is
	// returned together with pushes is a warning: the pushes are applied, and the response includes
	// the warning. The result bad holds the errors of the invalid pushes. The field is nil if the
	// path has its own handler.
	read func(w http.ResponseWriter, r *http.Request) (pushes []message.Push, bad itemErrors, err error)
	// parseInLoop is like the field read, for a request that an event loop has parsed. key is the
	// key in the path, or nil if the path has none. parseInLoop returns nil for an unusual or
	// invalid request, which net/http must then handle.
	parseInLoop func(key []byte, r *http1.Request) []message.Push
	// appendResponse appends the response body to dst. The parameter route is the route's pattern.
	appendResponse func(dst []byte, route string, pushes []message.Push, receipts []message.Receipt) ([]byte, responseHeader)
	// appendError appends the response body for a request that was refused before anything was
	// pushed.
	appendError func(dst []byte, route string, err error) ([]byte, responseHeader)

	metrics loopMetrics // set by handlePush
}

// pushHandler returns the handler of p.
func (l *listener) pushHandler(p *pushRoute) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r, cancel := withWorkTimeout(r)
		defer cancel()
		pushes, bad, err := p.read(w, r)
		if len(pushes) == 0 {
			body, head := p.appendError(nil, p.pattern, err)
			head.send(w, body)
			return
		}
		body, head := p.appendResponse(nil, p.pattern, pushes, l.publish(r.Context(), pushes, bad))
		if err != nil && head.status == http.StatusOK {
			body = appendWarning(body, err)
		}
		head.send(w, body)
	})
}

// itemErrors maps the indexes of the invalid pushes in a request to their errors. The valid pushes
// of the same request are still applied.
type itemErrors map[int]error

// publish applies the valid pushes, and returns a receipt for every push. A push is invalid if the
// map bad has an error for it. Its receipt then carries that error.
func (l *listener) publish(ctx context.Context, pushes []message.Push, bad itemErrors) []message.Receipt {
	if len(bad) == 0 {
		return l.cfg.Keys.Publish(ctx, pushes)
	}
	var good []message.Push
	for i := range pushes {
		if bad[i] == nil {
			good = append(good, pushes[i])
		}
	}
	pushed, receipts := l.cfg.Keys.Publish(ctx, good), make([]message.Receipt, len(pushes))
	for i := range receipts {
		if err := bad[i]; err != nil {
			receipts[i].Err = err
			continue
		}
		receipts[i], pushed = pushed[0], pushed[1:]
	}
	return receipts
}

// appendWarning adds the member "warning" to the JSON object in body.
func appendWarning(body []byte, warning error) []byte {
	body = append(bytes.TrimSuffix(body, []byte("}")), `,"warning":`...)
	return append(appendJSONString(body, warning.Error()), '}')
}

// match reports whether path matches p, and returns the key in the path, still percent-encoded.
func (p *pushRoute) match(path []byte) (key []byte, ok bool) {
	prefix, hasKey := strings.CutSuffix(p.pattern, "{key}")
	if !hasKey {
		return nil, string(path) == prefix
	}
	if len(path) <= len(prefix) || string(path[:len(prefix)]) != prefix {
		return nil, false
	}
	key = path[len(prefix):]
	return key, bytes.IndexByte(key, '/') < 0
}

// AdminHandler serves an admin listener. It handles all requests through net/http, and also handles
// plain pushes that an event loop has read.
type AdminHandler struct {
	*listener
	pushRoutes []*pushRoute
	dates      dateCache
	lastHost   atomic.Pointer[string] // caches the last Host header, which usually repeats
}

// handlePush adds a push route. handler serves the requests that come through net/http.
func (h *AdminHandler) handlePush(p *pushRoute, handler http.Handler) {
	p.metrics = h.cfg.Metrics.loopMetricsFor(p.pattern)
	h.pushRoutes = append(h.pushRoutes, p)
	h.handle(p.pattern, p.access, methodHandlers{http.MethodPost: handler}).rights[allMethods] = auth.Push
}

// Pushes returns the function that handles the requests which an event loop reads on one
// connection. The parameters are the caller and its address as "IP:PORT".
//
// The returned function extracts the pushes from the request r, and does not retain r. If it
// returns no pushes, the request must be passed to net/http, which parses it again. Otherwise it
// also returns the function answer, which appends the same response to dst that net/http would
// send. The parameter last is true if the connection closes after that response.
func (h *AdminHandler) Pushes(from trust.Caller, peer string) func(r *http1.Request) (pushes []message.Push, answer func(dst []byte, receipts []message.Receipt, last bool) []byte) {
	return func(r *http1.Request) ([]message.Push, func([]byte, []message.Receipt, bool) []byte) {
		return h.handleInLoop(h.identifyCallerInLoop(from, peer, r), r)
	}
}

func (h *AdminHandler) handleInLoop(c caller, r *http1.Request) ([]message.Push, func(dst []byte, receipts []message.Receipt, last bool) []byte) {
	startedAt := time.Now()
	p, key := h.findPushRoute(r.Path)
	if p == nil || h.checkAccess(c, p.access) != nil {
		return nil, nil
	}
	pushes := p.parseInLoop(key, r)
	if pushes == nil {
		return nil, nil
	}
	return pushes, func(dst []byte, receipts []message.Receipt, last bool) []byte {
		start, now := len(dst), time.Now()
		dst, head := p.appendResponse(dst, p.pattern, pushes, receipts)
		p.metrics.observe(head.status, now.Sub(startedAt))
		return head.insertBeforeBody(dst, start, h.dates.format(now), last)
	}
}

func (h *AdminHandler) findPushRoute(path []byte) (p *pushRoute, key []byte) {
	for _, p := range h.pushRoutes {
		if key, ok := p.match(path); ok {
			return p, key
		}
	}
	return nil, nil
}

// identifyCallerInLoop returns the sender of a request that an event loop has read. Such a request
// never comes from a web page, because http1.Parse rejects requests with an Origin header. A
// forwarded request needs an API key here, because the client behind a proxy is looked up only for
// requests that net/http handles.
func (h *AdminHandler) identifyCallerInLoop(from trust.Caller, peer string, r *http1.Request) caller {
	if r.Forwarded {
		from = trust.Caller{}
	}
	host := h.lastHost.Load()
	if host == nil || *host != string(r.Host) {
		sent := string(r.Host)
		host = &sent
		h.lastHost.Store(host)
	}
	return caller{right: auth.Push, host: *host, from: from, peer: peer, proxied: r.Forwarded, authorization: string(r.Authorization), apiKey: string(r.APIKey)}
}

// decodeKey decodes and validates a percent-encoded key from a path.
func (l *listener) decodeKey(encoded []byte) (key string, ok bool) {
	key, err := url.PathUnescape(string(encoded))
	if err != nil {
		return "", false
	}
	_, err = l.checkKey(key)
	return key, err == nil
}

// parseQueryInLoop returns the values of the named parameters, with "" for an absent one. ok is
// false if the query repeats a parameter, has an unknown one, or is malformed.
func parseQueryInLoop(query []byte, names ...string) (values [2]string, ok bool) {
	if bytes.IndexByte(query, ';') >= 0 {
		return values, false
	}
	var seen [2]bool
	for pair := range bytes.SplitSeq(query, []byte{'&'}) {
		name, value, _ := bytes.Cut(pair, []byte{'='})
		i := slices.Index(names, string(name))
		if i < 0 || seen[i] {
			return values, false
		}
		text, err := url.QueryUnescape(string(value))
		if err != nil {
			return values, false
		}
		values[i], seen[i] = text, true
	}
	return values, true
}
