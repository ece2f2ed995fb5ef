package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
)

// PublisherConfig describes the server to push to. The zero value selects a node on this machine
// with default settings.
type PublisherConfig struct {
	// Addr is an admin listener of a node. The default is "http://127.0.0.1:6970". If the node
	// sets public_api, Addr may also be "https://DOMAIN/backend".
	//
	// For a cluster, give a comma-separated list of addresses. Every node accepts every push. If a
	// node does not respond or cannot store messages now, the Publisher tries the next address.
	Addr string
	// APIKey is the secret of an API key, if the server requires one (its setting api_keys).
	APIKey string
	// JWTSecret is the server's setting jwt.hmac_secret. Only Publisher.SignToken needs it.
	JWTSecret string
	// TLS configures https:// connections. If it is nil, the system's CAs are trusted. The
	// Publisher does not modify it, and ignores it if HTTPClient is set.
	TLS *tls.Config
	// HTTPClient sends the requests. It should not follow redirects. The default is a client
	// without a timeout, whose requests are limited by the context of each call.
	HTTPClient *http.Client
	// Share says whether concurrent calls of Push share requests, which makes them several times as
	// fast. Each call keeps its own result, but a shared request has none of the values of the
	// callers' contexts, such as a trace or credentials. The default is therefore true only if
	// HTTPClient is nil.
	//
	// While a node is failing, another push in a shared request can delay the response for almost
	// 10 s. If a call's deadline or TryTimeout allows less time, its push is therefore also sent
	// alone after half of that time, and the call may then report a duplicate. A call never shares
	// a request if it has less than about 1 s, or if its message may be unstored and would be
	// delivered twice.
	Share *bool

	// RetryFor is how long a failed push of a stored message is retried, unless its context ends
	// first. Zero means 30 s. If RetryFor is negative, each push is sent once, and has an
	// idempotency key only if you set one.
	RetryFor time.Duration
	// TryTimeout is how long each attempt waits for a response, if the call can be retried. Zero
	// means 10 s.
	TryTimeout time.Duration
	// Backoff returns the pause after each round in which all addresses have failed. Its argument
	// counts the rounds from 0. The time that a server asks for in Retry-After is added to the
	// pause. If Backoff is nil, the pause is a random time below a limit that doubles from 100 ms
	// to 30 s (full jitter).
	Backoff func(attempt int) time.Duration
}

// FromEnv returns the configuration in the environment variables that the command gopush init
// writes for a backend: GOPUSH_URL, GOPUSH_API_KEY and GOPUSH_JWT_HMAC_SECRET.
func FromEnv() PublisherConfig {
	return PublisherConfig{
		Addr:      readVariable("GOPUSH_URL"),
		APIKey:    readVariable("GOPUSH_API_KEY"),
		JWTSecret: readVariable("GOPUSH_JWT_HMAC_SECRET"),
	}
}

// readVariable returns the value of an environment variable. It removes the carriage return that an
// env file from Windows leaves, and the quotation marks that "docker run --env-file" keeps. A node
// removes those marks too.
func readVariable(name string) string {
	value := strings.TrimSpace(os.Getenv(name))
	for _, mark := range []string{`"`, "'"} {
		if parts := strings.Split(value, mark); len(parts) == 3 && parts[0] == "" && parts[2] == "" {
			return parts[1]
		}
	}
	return value
}

// Publisher is a backend's client for a node or a cluster. Its methods repeat a request that fails
// temporarily. Several goroutines may use it at the same time. It needs no Close, because its
// connections are closed when they have been idle for long, or when it is garbage collected.
type Publisher struct {
	bases     []*url.URL
	addrIndex atomic.Uint32 // index in bases of the next address to try, modulo len(bases)
	apiKey    string
	jwtSecret string
	http      *http.Client
	sharer    *sharer

	// If retryFor is negative, there are no retries, and attempts have no timeout.
	retryFor, tryTimeout time.Duration
	backoff              func(attempt int) time.Duration

	positionWarning sync.Once
}

// NewPublisher returns a Publisher, or an error if cfg is invalid. It does not connect.
func NewPublisher(cfg PublisherConfig) (*Publisher, error) {
	p := &Publisher{
		apiKey:    strings.TrimSpace(cfg.APIKey),
		jwtSecret: strings.TrimSpace(cfg.JWTSecret),
		http:      cfg.HTTPClient,
		backoff:   cfg.Backoff,
	}
	if strings.ContainsFunc(p.apiKey, unicode.IsControl) {
		return nil, errors.New("the API key must be one line without control characters")
	}
	for addr := range strings.SplitSeq(cmp.Or(cfg.Addr, "http://127.0.0.1:6970"), ",") {
		base, err := parseBase(strings.TrimSpace(addr), cfg.Addr)
		if err != nil {
			return nil, err
		}
		p.bases = append(p.bases, base)
	}
	if share := cmp.Or(cfg.Share, new(cfg.HTTPClient == nil)); *share {
		p.sharer = new(sharer)
	}
	if p.http == nil {
		p.http = newHTTPClient(cfg.TLS, cmp.Or(max(cfg.TryTimeout, 0), defaultTryTimeout))
	}
	if p.backoff == nil {
		p.backoff = func(attempt int) time.Duration { return fullJitter(attempt, mathrand.N[time.Duration]) }
	}
	p.retryFor = cmp.Or(cfg.RetryFor, defaultRetryFor)
	if p.retryFor > 0 {
		p.tryTimeout = cmp.Or(cfg.TryTimeout, defaultTryTimeout)
	}
	return p, nil
}

// parseBase parses one address. The parameter "all" is the whole list of addresses, which error
// messages quote.
func parseBase(addr, all string) (*url.URL, error) {
	base, err := url.Parse(addr)
	if err != nil {
		return nil, fmt.Errorf("publisher address %q: %w", redact(all), parseError(all, err))
	}
	if (base.Scheme != "http" && base.Scheme != "https") || base.Host == "" || base.RawQuery != "" || base.Fragment != "" {
		return nil, fmt.Errorf("publisher address %q: want http://HOST:PORT or https://HOST:PORT", redact(all))
	}
	base.Path = cmp.Or(base.Path, "/")
	return base, nil
}

// newHTTPClient returns the default HTTP client of a Publisher. The client allows many idle
// connections to one host, so that each concurrent caller can reuse a connection.
func newHTTPClient(tlsConfig *tls.Config, pingTimeout time.Duration) *http.Client {
	transport := newTransport()
	if tlsConfig != nil {
		transport.TLSClientConfig = tlsConfig.Clone()
	}
	transport.MaxIdleConnsPerHost = cmp.Or(transport.MaxIdleConns, maxIdleConns)
	// With HTTP/2, a request that times out leaves its connection open. Without pings, all retries
	// would use a connection that a firewall or a balancer has silently dropped.
	transport.HTTP2 = cmp.Or(transport.HTTP2, &http.HTTP2Config{})
	if transport.HTTP2.SendPingTimeout == 0 {
		transport.HTTP2.SendPingTimeout = pingTimeout
		transport.HTTP2.PingTimeout = pingTimeout
	}
	split := newSplitTransport(transport)
	client := &http.Client{
		Transport:     split,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	// Without this cleanup, a program that creates a Publisher for each request would run out of
	// file descriptors.
	runtime.AddCleanup(client, (*splitTransport).CloseIdleConnections, split)
	return client
}

const maxIdleConns = 100

// newTransport returns a copy of http.DefaultTransport. If the program has wrapped that transport,
// as libraries for tracing do, it returns a transport with the defaults of net/http.
func newTransport() *http.Transport {
	if transport, ok := http.DefaultTransport.(*http.Transport); ok {
		return transport.Clone()
	}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 30 * time.Second}).DialContext,
		ForceAttemptHTTP2:   true,
		MaxIdleConns:        maxIdleConns,
		IdleConnTimeout:     90 * time.Second,
		TLSHandshakeTimeout: 10 * time.Second,
	}
}
