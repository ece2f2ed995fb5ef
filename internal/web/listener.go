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

// maxSegments is more than any path with a key has, in which a proxy has decoded the slashes: what lies behind is not split.
const maxSegments = 8 + message.MaxKeyBytes/2

// listener is the handler of one kind of listener.
type listener struct {
	cfg    Config
	public bool // for clients, and for pages that may subscribe
	routes []*route
	none   http.Handler // for a path without a route

	pages *fair.Room // pages of histories that are held now
}

// purpose returns what a kind of listener is for, and where to go with anything else. It answers paths that do not exist there.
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

// publicListener names a public listener. It is no secret, unlike the address of an admin listener.
func publicListener(cfg *Config) string {
	if addrs := cfg.Addresses("", TCP); len(addrs) > 0 {
		return "a public listener: " + addrs[0]
	}
	return "a public listener (by default 127.0.0.1:6969)"
}

// route is a path, with the credential that it needs and a handler for each method.
type route struct {
	pattern string   // "/v1/keys/{key}/messages"; its name in metrics
	parts   []string // its segments
	name    int      // which of them is "{…}", which stands for any that is not empty; -1: none
	guard   guard
	methods methods
	streams bool         // it subscribes: the gateway takes over the connection
	handler http.Handler // serve, measured
}

type methods map[string]http.Handler

// reading returns the methods of a path that only reads. Uptime monitors ask with HEAD, for which net/http leaves out the body.
func reading(h http.Handler) methods { return methods{http.MethodGet: h, http.MethodHead: h} }

func newListener(cfg Config, purpose purpose) *listener {
	cfg.setDefaults()
	l := &listener{cfg: cfg, pages: fair.NewRoom(maxPages)}
	l.none = cfg.Metrics.measure("none", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.public {
			l.shareResponse(w.Header(), r.Header.Get("Origin"))
		}
		l.refuse(w, r, &problem{Status: http.StatusNotFound, Code: "not_found", Message: "no such path: " + l.mistakeIn(r.URL.EscapedPath()) + purpose(&l.cfg)})
	}))
	return l
}

// handle adds a route; of two that fit a path the one with more segments is taken, or else the first.
func (l *listener) handle(pattern string, g guard, m methods) {
	parts := strings.Split(pattern[1:], "/")
	name := slices.IndexFunc(parts, func(part string) bool { return strings.HasPrefix(part, "{") })
	rt := &route{pattern: pattern, parts: parts, name: name, guard: g, methods: m}
	rt.handler = l.cfg.Metrics.measure(pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.serve(rt, w, r)
	}))
	l.routes = append(l.routes, rt)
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
	l.handle(pattern, open, m)
	l.routes[len(l.routes)-1].streams = true
}

// ServeHTTP looks at the path as it was sent: nothing is cleaned and nobody redirected, so
// that "%2F", "." and ".." are keys like others.
func (l *listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if len(r.TransferEncoding) > 0 {
		// There may have been a Content-Length, too, which net/http does not tell, and by which a proxy may have gone: what it took for a body is no request. RFC 9112 section 6.1.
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

// find returns the route of a path, nil if there is none, and what its {…} stands for.
func (l *listener) find(segments []string) (found *route, value string) {
	for _, rt := range l.routes {
		if v, ok := rt.match(segments); ok && (found == nil || len(rt.parts) > len(found.parts)) {
			found, value = rt, v
		}
	}
	return found, value
}

// split returns the decoded segments of path, none if it is not one.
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

// match reports whether rt is the route of segments, and what its {…} stands for. A key may stand for several: many proxies turn %2F into a slash.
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

// isStep reports whether some programs leave out a segment of a path, or go back by it. Between slashes it is no part of a key: what has sent it
// meant another path.
func isStep(segment string) bool { return segment == "" || segment == "." || segment == ".." }

// serve asks the guard and hands r to the handler of its method.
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

// bounded returns r with an end to its work. What changes something is carried out whether or
// not the caller still waits: a backend may close as soon as it has sent.
func bounded(r *http.Request) (*http.Request, context.CancelFunc) {
	ctx := r.Context()
	if r.Method != http.MethodGet {
		ctx = context.WithoutCancel(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, workTimeout)
	return r.WithContext(ctx), cancel
}

func errMethod(m methods) *problem {
	allow := strings.Join(slices.Sorted(maps.Keys(m)), ", ")
	return &problem{
		Status: http.StatusMethodNotAllowed, Code: "method", Message: "this path takes " + allow,
		header: map[string]string{"Allow": allow},
	}
}
