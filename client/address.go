package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"
)

// connectTimeout limits the total time for dialing, the handshakes and the server's first reply.
const connectTimeout = 10 * time.Second

// scheme describes the transport that the scheme of an address selects.
type scheme struct {
	port       string // default port
	httpScheme string // URL scheme for HTTP requests to the same listener
	secure     bool   // whether the connection uses TLS
	webSocket  bool   // whether the connection uses WebSocket instead of RESP
}

func schemeOf(name string) (s scheme, known bool) {
	switch name {
	case "tcp":
		return scheme{port: "6969", httpScheme: "http"}, true
	case "tls":
		return scheme{port: "6969", httpScheme: "https", secure: true}, true
	case "ws":
		return scheme{port: "80", httpScheme: "http", webSocket: true}, true
	case "wss":
		return scheme{port: "443", httpScheme: "https", webSocket: true, secure: true}, true
	}
	return scheme{}, false
}

// address is the parsed address of a node's public listener. It is never modified.
type address struct {
	scheme
	host string   // HOST:PORT
	base *url.URL // base URL for HTTP requests to the same listener
}

// parseAddresses parses Config.Addr, which is a comma-separated list of addresses.
func parseAddresses(s string) (all []address, err error) {
	for one := range strings.SplitSeq(s, ",") {
		a, err := parseAddress(strings.TrimSpace(one), s)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

// parseAddress parses one address. The parameter "all" is the whole list of addresses, which error
// messages quote.
func parseAddress(s, all string) (address, error) {
	redacted := redact(all)
	if !strings.Contains(s, "://") {
		s = "tcp://" + s
	}
	u, err := url.Parse(s)
	if err != nil {
		return address{}, fmt.Errorf("address %q: %w", redacted, parseError(all, err))
	}
	sch, known := schemeOf(u.Scheme)
	if !known || u.Hostname() == "" {
		return address{}, fmt.Errorf("address %q: want HOST:PORT, or tcp://, tls://, ws:// or wss:// before it", redacted)
	}
	if u.RawQuery != "" || u.User != nil || (u.Path != "" && !sch.webSocket) {
		return address{}, fmt.Errorf("address %q: want only a host and port, and a path for ws:// and wss://", redacted)
	}
	host := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), sch.port))
	base := &url.URL{Scheme: sch.httpScheme, Host: host, Path: cmp.Or(u.Path, "/")}
	return address{scheme: sch, host: host, base: base}, nil
}

// redact returns addrs in a form that is safe for an error message. It masks the parts that may be
// secrets: the user and password, the query and the fragment. It does not parse the addresses,
// because they may be malformed.
func redact(addrs string) string {
	scheme, rest, ok := strings.Cut(addrs, "://")
	scheme += "://"
	if !ok || strings.ContainsAny(scheme, "@?#") {
		scheme, rest = "", addrs
	}
	user, query := strings.LastIndex(rest, "@"), strings.IndexAny(rest, "?#")
	if query >= 0 {
		// It is unclear which part is secret: the "?" may be part of a password, or the "@" part of
		// the query. So mask everything.
		if query < user {
			return scheme + "***"
		}
		rest = rest[:query+1] + "***"
	}
	if user >= 0 {
		rest = "***" + rest[user:]
	}
	return scheme + rest
}

// parseError returns the error to report when url.Parse has failed with err for an address in
// addrs. The result is normally the cause that err wraps. If addrs may contain a secret, the result
// is a general error instead, because the cause could quote the secret.
func parseError(addrs string, err error) error {
	if parse, ok := errors.AsType[*url.Error](err); ok && redact(addrs) == addrs {
		return parse.Err
	}
	return errors.New("not a valid URL; percent-encode special characters")
}

// dial connects to the address. The connection is closed when ctx ends. Its deadline is
// connectTimeout after the start of the call, until the caller sets a new deadline.
func (a address) dial(ctx context.Context, cfg *Config) (net.Conn, error) {
	deadline := time.Now().Add(connectTimeout)
	timeoutCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	raw, err := cfg.Dial(timeoutCtx, "tcp", a.host)
	if err != nil {
		return nil, err
	}
	if err := raw.SetDeadline(deadline); err != nil {
		raw.Close()
		return nil, err
	}
	conn := &contextConn{Conn: raw, stopWatching: context.AfterFunc(ctx, func() { raw.Close() })}
	if !a.secure {
		return conn, nil
	}
	tlsConn := tls.Client(conn, cfg.tlsFor(a))
	if err := tlsConn.HandshakeContext(timeoutCtx); err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS with %s: %w", a.host, err)
	}
	return tlsConn, nil
}

// contextConn is a connection that is closed when a context ends.
type contextConn struct {
	net.Conn
	stopWatching func() bool // stops watching the context
}

func (c *contextConn) Close() error {
	c.stopWatching()
	return c.Conn.Close()
}
