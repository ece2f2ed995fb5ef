package web

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"gopush/internal/fair"
	"gopush/internal/message"
)

// maxSegments limits how many segments a path is split into. It is enough for any valid key, even
// if a proxy has decoded the key's slashes.
const maxSegments = 8 + message.MaxKeyBytes/2

// listener is the handler of one kind of listener.
type listener struct {
	cfg       Config
	public    bool // serves clients and the web pages that may subscribe
	routes    []*route
	byPattern map[string]*route
	none      http.Handler // handles paths without a route

	pages *fair.Room // budget for the history pages in memory
}

// purpose returns a text that explains what a kind of listener is for, and which listener to use
// instead. The text is part of the response for unknown paths.
type purpose func(cfg *Config) string

func forClients(*Config) string {
	return "this is a public listener, for clients, which subscribe at /sub. Backends push at an admin listener (by default 127.0.0.1:6970)"
}

func forBackends(cfg *Config) string {
	return "this is an admin listener, for backends, which push to /v1/push/KEY (in a key, write / as %2F). Clients subscribe at " + publicListener(cfg)
}

func forOperators(cfg *Config) string {
	return "this is an ops listener, for /readyz, /metrics and so on. Backends push at an admin listener (by default 127.0.0.1:6970), clients subscribe at " + publicListener(cfg)
}

// publicListener describes a public listener for an error message. Its address is not secret,
// unlike that of an admin listener.
func publicListener(cfg *Config) string {
	if addrs := cfg.Addresses("", TCP); len(addrs) > 0 {
		return "a public listener: " + addrs[0]
	}
	return "a public listener (by default 127.0.0.1:6969)"
}

// route is a path, with the credential that it needs and a handler for each method.
type route struct {
	pattern string   // such as "/v1/keys/{key}/messages"; also the label in metrics
	parts   []string // the segments of pattern
	name    int      // index of the "{…}" wildcard, which must not be empty, or -1
	guard   guard
	methods methods
	rights  map[string]string // by method; see rightFor
	streams bool              // a subscription; the gateway takes over the connection
	handler http.Handler      // listener.serve, wrapped with metrics
}

type methods map[string]http.Handler

// reading returns the methods GET and HEAD for a read-only path. Uptime monitors use HEAD, for
// which net/http omits the body.
func reading(h http.Handler) methods { return methods{http.MethodGet: h, http.MethodHead: h} }

func newListener(cfg Config, purpose purpose) *listener {
	cfg.setDefaults()
	l := &listener{cfg: cfg, byPattern: map[string]*route{}, pages: fair.NewRoom(maxPages)}
	l.none = cfg.Metrics.measure("none", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.public {
			l.shareResponse(w.Header(), r.Header.Get("Origin"))
		}
		l.refuse(w, r, &Error{Status: http.StatusNotFound, Code: "not_found", Message: "no such path: " + l.mistakeIn(r.URL.EscapedPath()) + purpose(&l.cfg)})
	}))
	return l
}

// handle adds the methods m to the route for pattern, which it creates if necessary, and returns
// that route. If several routes match a path, the one with the most segments wins, and among those
// the one added first.
func (l *listener) handle(pattern string, g guard, m methods) *route {
	if rt := l.byPattern[pattern]; rt != nil {
		maps.Copy(rt.methods, m)
		return rt
	}
	parts := strings.Split(pattern[1:], "/")
	name := slices.IndexFunc(parts, func(part string) bool { return strings.HasPrefix(part, "{") })
	rt := &route{pattern: pattern, parts: parts, name: name, guard: g, methods: m, rights: map[string]string{}}
	rt.handler = l.cfg.Metrics.measure(pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.serve(rt, w, r)
	}))
	l.routes, l.byPattern[pattern] = append(l.routes, rt), rt
	return rt
}

// Paths returns the patterns of all routes, so that the manual can be checked against them.
func (l *listener) Paths() []string {
	paths := make([]string, len(l.routes))
	for i, rt := range l.routes {
		paths[i] = rt.pattern
	}
	return paths
}

// handleStream adds a route by which clients subscribe.
func (l *listener) handleStream(pattern string, m methods) {
	l.handle(pattern, open, m).streams = true
}

// ServeHTTP routes on the path exactly as it was sent. It neither cleans the path nor redirects, so
// that "%2F", "." and ".." are ordinary keys.
func (l *listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if len(r.TransferEncoding) > 0 {
		// The request may also have had a Content-Length, which net/http hides and a proxy may have
		// used. Close the connection, so that bytes the proxy took for a body are not read as a
		// request. RFC 9112 section 6.1.
		w.Header().Set("Connection", "close")
	}
	rt, value := l.find(split(r.URL.EscapedPath()))
	if rt == nil {
		hearOut(l.none, w, r)
		return
	}
	if rt.name >= 0 {
		r.SetPathValue(strings.Trim(rt.parts[rt.name], "{}"), value)
	}
	if r.Pattern = rt.pattern; rt.streams {
		rt.handler.ServeHTTP(w, r)
		return
	}
	hearOut(rt.handler, w, r)
}

// find returns the route for a path, or nil, and the value of the route's wildcard.
func (l *listener) find(segments []string) (found *route, value string) {
	for _, rt := range l.routes {
		if v, ok := rt.match(segments); ok && (found == nil || len(rt.parts) > len(found.parts)) {
			found, value = rt, v
		}
	}
	return found, value
}

// split returns the decoded segments of path, or nil if the path is invalid.
func split(path string) []string {
	rest, ok := strings.CutPrefix(path, "/")
	if !ok {
		return nil
	}
	segments := strings.SplitN(rest, "/", maxSegments)
	for i, s := range segments {
		decoded, err := url.PathUnescape(s)
		if err != nil {
			return nil
		}
		segments[i] = decoded
	}
	return segments
}

// match reports whether rt matches segments, and returns the value of its wildcard. The wildcard
// {key} may span several segments, because many proxies decode %2F to a slash.
func (rt *route) match(segments []string) (value string, ok bool) {
	more := len(segments) - len(rt.parts)
	if rt.name < 0 {
		return "", slices.Equal(segments, rt.parts)
	}
	if more < 0 || more > 0 && rt.parts[rt.name] != "{key}" {
		return "", false
	}
	behind := rt.name + 1 + more
	if !slices.Equal(segments[:rt.name], rt.parts[:rt.name]) || !slices.Equal(segments[behind:], rt.parts[rt.name+1:]) {
		return "", false
	}
	values := segments[rt.name:behind]
	if more > 0 && slices.ContainsFunc(values, isStep) {
		return "", false
	}
	value = strings.Join(values, "/")
	return value, value != ""
}

// isStep reports whether segment is one that path normalization removes or resolves. Between
// unescaped slashes, such a segment is not accepted as part of a key, because the sender meant a
// different path.
func isStep(segment string) bool { return segment == "" || segment == "." || segment == ".." }

// serve checks the route's guard and passes r to the handler for its method.
func (l *listener) serve(rt *route, w http.ResponseWriter, r *http.Request) {
	if l.answerPage(rt, w, r) {
		return
	}
	c := l.callerOf(r)
	if err := l.admit(c, rt.guard); err != nil {
		l.refuse(w, r, err)
		return
	}
	if rt.guard != open {
		prove(r)
	}
	if h, ok := rt.methods[r.Method]; !ok {
		l.refuse(w, r, errMethod(rt.methods))
	} else if release, err := l.cfg.Bodies.admit(r, c.address(), l.cfg.Settings().batchBytes()); err != nil {
		l.refuse(w, r, err)
	} else {
		defer release()
		h.ServeHTTP(w, r)
	}
}

// bounded returns r with the timeout workTimeout. Except for GET, the request is not canceled when
// the caller disconnects, because a backend may close the connection right after sending.
func bounded(r *http.Request) (*http.Request, context.CancelFunc) {
	ctx := r.Context()
	if r.Method != http.MethodGet {
		ctx = context.WithoutCancel(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, workTimeout)
	return r.WithContext(ctx), cancel
}

func errMethod(m methods) *Error {
	allow := strings.Join(slices.Sorted(maps.Keys(m)), ", ")
	return &Error{
		Status: http.StatusMethodNotAllowed, Code: "method", Message: "this path takes " + allow,
		Header: map[string]string{"Allow": allow},
	}
}
