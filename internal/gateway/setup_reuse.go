package gateway

import (
	"net/http"
	"slices"
)

// An HTTP connection can change between net/http and an event loop from one request to the next:
//
//	net/http ─> Listener.Subscribe ─> loop ─> Session.AllowHandOver, Step.HandOver ─> net/http
//	net/http ─> Listener.TakeBack ──> loop, which serves simple requests itself

// AllowHandOver lets the protocol of a connection that came from net/http set Step.HandOver. It
// reports whether that is possible. It is not if a proxy has forwarded the request, because the
// connection has the address of that request's client, and the next request may be another
// client's. It is not possible for an HTTP/2 stream either.
func (s Session) AllowHandOver() bool {
	if s.l.peers.IsForwarded(s.c) || s.c.stream() != nil {
		return false
	}
	s.c.flags |= mayHandOver
	return true
}

// TakeBack moves the connection of r from net/http to a loop, where the service with
// Service.Requests reads its next request. The caller must have read the body of r, and must have
// written a complete response with a Content-Length. If the connection cannot be used for another
// request, TakeBack does nothing.
func (ln *Listener) TakeBack(w http.ResponseWriter, r *http.Request) {
	services := ln.allServices()
	at := slices.IndexFunc(services, func(s Service) bool { return s.Requests })
	if at < 0 || r.Close || r.Proto != "HTTP/1.1" || w.Header().Get("Connection") == "close" || http.NewResponseController(w).Flush() != nil {
		return
	}
	// After an error, the connection is closed or stays with net/http. The client has its response.
	_ = ln.moveToLoop(w, origin{}, func(l *loop, c *conn) {
		c.flags |= mayHandOver
		l.requests.SetProtocol(l, c, services[at].Protocol)
		Session{l, c}.SetDue(l.g.cfg.IdleTimeout)
	})
}
