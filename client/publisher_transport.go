package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"time"
)

// maxHTTP1Calls is the number of concurrent calls that prefer HTTP/1.1.
const maxHTTP1Calls = 32

// maxBurstConns limits the further TLS connections that a burst of calls opens to a proxy without
// HTTP/2. The other calls wait for one of these connections, until their attempt times out.
const maxBurstConns = 64

// A splitTransport chooses the version of HTTP for each request. A node serves a push over HTTP/1.1
// with a fraction of the CPU time that HTTP/2 takes. But each concurrent call then needs its own
// connection, and a burst of calls must not cause thousands of TLS handshakes. So only a limited
// number of POST requests prefer HTTP/1.1.
//
// They still offer HTTP/2, so a proxy that prefers or requires HTTP/2 can choose it.
//
// The reads of streams and exports can last long, so they count towards neither limit.
type splitTransport struct {
	usual        *http.Transport
	limited      *http.Transport // has at most maxBurstConns connections to each host
	prefersHTTP1 *http.Transport
	slots        chan struct{} // has an element for each call that uses prefersHTTP1

	mu         sync.Mutex
	lastExcess time.Time       // when a call last found no free slot; guarded by mu
	connected  <-chan struct{} // see joinBurst; guarded by mu
}

func newSplitTransport(usual *http.Transport) *splitTransport {
	t := &splitTransport{usual: usual, prefersHTTP1: usual, slots: make(chan struct{}, maxHTTP1Calls)}
	t.limited = usual.Clone()
	t.limited.MaxConnsPerHost = cmp.Or(usual.MaxConnsPerHost, maxBurstConns)
	// Clone fills in the protocols. They lack "h2" if the program has disabled HTTP/2.
	clone := usual.Clone()
	if c := clone.TLSClientConfig; c != nil && slices.Equal(c.NextProtos, []string{"h2", "http/1.1"}) {
		c.NextProtos = []string{"http/1.1", "h2"}
		t.prefersHTTP1 = clone
	}
	return t
}

// RoundTrip implements http.RoundTripper.
func (t *splitTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	transport := t.usual
	switch {
	case r.URL.Scheme != "https", mayLastLong(r):
	case r.Method != http.MethodPost:
		transport = t.limited
	default:
		select {
		case t.slots <- struct{}{}:
			defer func() { <-t.slots }()
			transport = t.prefersHTTP1
		default:
			r = t.joinBurst(r)
			transport = t.limited
		}
	}
	response, err := transport.RoundTrip(r)
	// A shared request has no deadline of its own, but is cancelled with its last caller's error.
	hasTimedOut := errors.Is(r.Context().Err(), context.DeadlineExceeded) || errors.Is(context.Cause(r.Context()), context.DeadlineExceeded)
	if err != nil && hasTimedOut {
		// If a firewall has silently dropped this connection, it has probably dropped the idle ones
		// too, and each retry would wait for another of them.
		t.CloseIdleConnections()
	}
	return response, err
}

// mayLastLong reports whether r reads a stream or an export.
func mayLastLong(r *http.Request) bool {
	path := r.URL.EscapedPath() // The slashes of a key or user are escaped.
	return r.Method == http.MethodGet && (strings.Contains(path, "/v1/stream/") || strings.HasSuffix(path, "/export"))
}

// joinBurst prepares a request that has found no free slot. The first such request after a pause
// goes ahead, and the others wait briefly until it has a connection. Otherwise net/http would open
// a connection for each of them before it learns that they can share one.
func (t *splitTransport) joinBurst(r *http.Request) *http.Request {
	const minPause, maxWait = time.Second, time.Second
	t.mu.Lock()
	isFirst := time.Since(t.lastExcess) > minPause
	t.lastExcess = time.Now()
	if isFirst {
		connecting, finish := context.WithTimeout(r.Context(), maxWait)
		t.connected = connecting.Done()
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { finish() }}
		r = r.WithContext(httptrace.WithClientTrace(r.Context(), trace))
	}
	connected := t.connected
	t.mu.Unlock()
	if !isFirst {
		select {
		case <-connected:
		case <-r.Context().Done():
		}
	}
	return r
}

// CloseIdleConnections closes the connections that no call uses.
func (t *splitTransport) CloseIdleConnections() {
	t.usual.CloseIdleConnections()
	t.limited.CloseIdleConnections()
	t.prefersHTTP1.CloseIdleConnections()
}
