// Package durablestreams serves streams at /v1/stream/KEY, in the HTTP protocol Durable Streams.
// docs/features/streams.md describes it. Package streams keeps the streams and enforces their
// rules.
//
//	PUT, POST, DELETE ─> net/http ─────> write.go ─┬─> package streams
//	simple POST ───────> event loop ───> LoopRoute ┘
//	GET, HEAD ─────────> net/http ─────> read.go ─┬─> a page of stored data
//	                                              └─> live.go: waits in an event loop
//
// A live reader is an ordinary subscriber of the stream's key. So the gateway catches it up, limits
// its memory, and disconnects it when its access ends.
//
// The bytes for a live reader depend on its own offset, so they are all in the prefix of a message
// (gateway.Prefixed). After a long poll, the connection returns to net/http. After a PUT, it moves
// to an event loop, because every writer begins with a PUT.
package durablestreams

import (
	"context"
	"net/http"
	"strings"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/feature/streams"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/web"
)

const (
	pathPrefix = "/v1/stream/"
	path       = pathPrefix + "{key}"

	// workTimeout limits how long a request waits for the store and for other nodes.
	workTimeout = 30 * time.Second
)

// Config holds the parts of the node that a Server needs. All fields are required.
type Config struct {
	Streams  *streams.Service
	Gateway  *gateway.Gateway
	Settings func() *web.Settings
	// Admit returns the grant of the client that sent r to a public listener, if that client may
	// subscribe to key and resume. It may block.
	Admit func(r *http.Request, key string) (grant.Grant, error)
	// OnRead is called when a client reads the stored appends with the IDs from first to last.
	OnRead func(r *http.Request, user, key string, first, last int64)
	Now    func() time.Time
}

// Server serves the streams on all listeners of a node. It is safe for concurrent use.
type Server struct {
	cfg      Config
	onDelete func(key string, ids ...int64)
}

// New returns a Server.
func New(cfg Config) *Server { return &Server{cfg: cfg} }

// OnDelete makes s call f, without IDs, whenever a request may have deleted a stream. The function
// must not block. OnDelete must be called before s serves requests.
func (s *Server) OnDelete(f func(key string, ids ...int64)) { s.onDelete = f }

// request is a request for one stream.
type request struct {
	*http.Request
	w        http.ResponseWriter
	listener *gateway.Listener
	key      string
	// ctx has a timeout. A write continues if its caller disconnects.
	ctx context.Context

	grant    grant.Grant
	isPublic bool
}

// AdminRoutes returns the routes of the admin listener ln. Reading reveals payloads, so it needs
// the admin right, as deleting does. The public API cannot read, because the gateway subscribes only
// clients on a public listener.
func (s *Server) AdminRoutes(ln *gateway.Listener) []web.Route {
	return []web.Route{
		{Pattern: "PUT " + path, Backend: true, Right: auth.Push, ConcernsOneKey: true, Serve: s.handler(ln, s.create)},
		{Pattern: "POST " + path, Backend: true, Right: auth.Push, ConcernsOneKey: true, Serve: s.handler(ln, forBackends(s.append))},
		{Pattern: "DELETE " + path, Backend: true, Serve: s.handler(ln, s.delete)},
		{Pattern: "GET " + path, Serve: s.handler(ln, forBackends(s.read))},
		{Pattern: "HEAD " + path, Backend: true, Serve: s.handler(ln, forBackends(s.describe))},
	}
}

// PublicRoutes returns the routes of the public listener ln.
func (s *Server) PublicRoutes(ln *gateway.Listener) []web.Route {
	return []web.Route{
		{Pattern: "GET " + path, Serve: s.handler(ln, s.forReaders(s.read))},
		{Pattern: "HEAD " + path, Serve: s.handler(ln, s.forReaders(s.describe))},
		{Pattern: "POST " + path, Serve: s.handler(ln, s.stopForReader)},
	}
}

// handler returns the function of a route, which prepares a request and passes it to serve.
func (s *Server) handler(ln *gateway.Listener, serve func(*request) error) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		setCommonHeaders(w.Header())
		// Clone the key, so that a subscription does not retain the whole request line.
		key := strings.Clone(r.PathValue("key"))
		if err := message.CheckKey(key, s.cfg.Settings().MaxKeyBytes); err != nil {
			return err
		}
		ctx := r.Context()
		if r.Method != http.MethodGet {
			ctx = message.WithoutCancel(ctx)
		}
		ctx, cancel := context.WithTimeout(ctx, workTimeout)
		defer cancel()
		return serve(&request{Request: r, w: w, listener: ln, key: key, ctx: ctx})
	}
}

// forReaders wraps serve so that it gets only the requests of clients that may subscribe to the
// key. Other clients do not learn whether the stream exists.
func (s *Server) forReaders(serve func(*request) error) func(*request) error {
	return func(r *request) (err error) {
		if err := s.cfg.Gateway.CheckOrigin(r.Request); err != nil {
			return err
		}
		s.cfg.Gateway.LogIgnoredParameters(r.Request)
		r.isPublic = true
		if r.grant, err = s.cfg.Admit(r.Request, r.key); err != nil {
			return err
		}
		return serve(r)
	}
}

// forBackends wraps a function that also serves clients, for a listener that has checked the
// caller's API key.
func forBackends(serve func(*request) error) func(*request) error {
	return func(r *request) error {
		r.grant = grant.ForBackend(r.key)
		return serve(r)
	}
}
