package outbound

import (
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
)

// singleConn implements Config.SingleConn. It lets only one request at a time wait for a connection
// or a stream, because StrictMaxConcurrentRequests alone is not enough:
//
//   - net/http counts waiting requests as streams, so it stalls if more wait than the server allows.
//   - It dials for every request until the first connection is ready.
//   - It opens up to 100 streams before it has read the server's limit.
type singleConn struct {
	*transport
	turn chan struct{} // capacity 1; held by the request that waits inside net/http
}

// RoundTrip implements http.RoundTripper. It repeats a failed request once, because a server may
// refuse a stream or end a connection at any time.
func (s singleConn) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := s.send(r)
	if err == nil || r.Context().Err() != nil || r.GetBody == nil {
		return response, err
	}
	again := *r
	if again.Body, err = r.GetBody(); err != nil {
		return nil, err
	}
	return s.send(&again)
}

func (s singleConn) send(r *http.Request) (*http.Response, error) {
	select {
	case s.turn <- struct{}{}:
	case <-r.Context().Done():
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, r.Context().Err()
	}
	release := sync.OnceFunc(func() { <-s.turn })
	defer release()
	var isReused atomic.Bool
	r = r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { isReused.Store(info.Reused) },
		WroteHeaders: func() {
			if isReused.Load() { // The first request of a connection keeps its turn until the response.
				release()
			}
		},
	}))
	r.GetBody = nil // Otherwise net/http would repeat the request without waiting for its turn.
	return s.transport.RoundTrip(r)
}
