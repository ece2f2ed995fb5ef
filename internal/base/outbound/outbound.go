// Package outbound has the HTTP client for all requests that a node sends to other services: the
// webhook, the hooks, the JWK Set and push services.
//
// A connection can die without a sign, for example when a firewall forgets it. The client of
// net/http would keep sending requests on such an HTTP/2 connection until TCP gives up, which takes
// about 15 minutes. This client has two defences. It pings quiet HTTP/2 connections, and after a
// request has timed out, it sends later requests on new connections.
package outbound

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"
)

const (
	// connectTimeout limits an attempt to connect, and a TLS handshake. The request's timeout is not
	// enough, because net/http keeps connecting after the request has ended.
	connectTimeout = 30 * time.Second
	// An HTTP/2 connection is pinged when it has been quiet for pingTimeout, and closed if the answer
	// takes as long again.
	pingTimeout    = 10 * time.Second
	maxHeaderBytes = 64 << 10
)

// Config configures a client. The zero value works.
type Config struct {
	// Dial opens connections. If it is nil, a net.Dialer does.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Roots verifies the certificates of servers. If it is nil, the system's roots do.
	Roots *x509.CertPool
	// UseProxy makes the client obey the variables HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
	UseProxy bool
	// AcceptGzip makes the client ask for compressed responses, and decompress them.
	AcceptGzip bool
	// MaxConns is the most connections to one host, and the most unused connections to all hosts. If
	// it is 0, there is no limit.
	MaxConns int
	// MaxIdleConns is the most unused connections to one host. The default is 2.
	MaxIdleConns int
	// IdleTimeout is how long an unused connection stays open. The default is one minute.
	IdleTimeout time.Duration
	// SingleConn makes all requests share one HTTP/2 connection, and wait while the server allows no
	// further streams. The requests must be safe to repeat.
	SingleConn bool
}

// NewClient returns a client that follows no redirects. Give each request a context with a
// deadline, and call CloseIdleConnections when the client is no longer needed.
func NewClient(cfg Config) *http.Client {
	if cfg.Dial == nil {
		cfg.Dial = new(net.Dialer).DialContext
	}
	t := &transport{cfg: cfg}
	t.pool.Store(t.newPool())
	var sender http.RoundTripper = t
	if cfg.SingleConn {
		sender = singleConn{t, make(chan struct{}, 1)}
	}
	return &http.Client{
		Transport: sender,
		// Following a redirect would send the request's secrets elsewhere.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// transport sends requests through a pool of connections, and replaces the pool after a timeout.
type transport struct {
	cfg  Config
	pool atomic.Pointer[http.Transport]
}

func (t *transport) newPool() *http.Transport {
	pool := &http.Transport{
		DialContext: t.dial, TLSClientConfig: &tls.Config{RootCAs: t.cfg.Roots}, TLSHandshakeTimeout: connectTimeout,
		MaxConnsPerHost: t.cfg.MaxConns, MaxIdleConns: t.cfg.MaxConns, MaxIdleConnsPerHost: t.cfg.MaxIdleConns,
		IdleConnTimeout: cmp.Or(t.cfg.IdleTimeout, time.Minute), MaxResponseHeaderBytes: maxHeaderBytes, DisableCompression: !t.cfg.AcceptGzip,
		ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{SendPingTimeout: pingTimeout, PingTimeout: pingTimeout, StrictMaxConcurrentRequests: t.cfg.SingleConn},
	}
	if t.cfg.UseProxy {
		pool.Proxy = http.ProxyFromEnvironment
	}
	return pool
}

func (t *transport) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	return t.cfg.Dial(ctx, network, address)
}

// RoundTrip implements http.RoundTripper. A timeout may only mean that one request was slow, so it
// does not close the connection, which other requests may be using. The connections of a replaced
// pool close when they are idle, or when a ping fails.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	pool := t.pool.Load()
	response, err := pool.RoundTrip(r)
	if err != nil && errors.Is(r.Context().Err(), context.DeadlineExceeded) && t.pool.CompareAndSwap(pool, t.newPool()) {
		// Closing a dead TLS connection can block for seconds, and the caller's time is up.
		go pool.CloseIdleConnections()
		// A connection that is still in use would otherwise stay for a long IdleTimeout.
		time.AfterFunc(2*time.Minute, pool.CloseIdleConnections)
	}
	return response, err
}

// CloseIdleConnections is called by the method of http.Client that has the same name.
func (t *transport) CloseIdleConnections() { t.pool.Load().CloseIdleConnections() }

// WithoutURL returns the cause of a failed request without the request's URL, which may contain a
// secret.
func WithoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}
