package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"gopush/internal/base/sockerr"
)

const dialTimeout = 3 * time.Second // timeout for dialling one address

// dialResult is the result of an attempt to reach a peer.
type dialResult struct {
	conn  *dialledConn // nil if the attempt has failed
	hello wireHello

	err            error
	isHandshakeErr bool // the connection was opened, but its handshake has failed
}

// dialAll dials addrs in turn, and returns the first success or the last error.
func (l *Link) dialAll(ctx context.Context, addrs []string) dialResult {
	err := errors.New("no address is known")
	for _, addr := range addrs {
		r := l.dial(ctx, addr)
		l.recordDial(addr, sockerr.Is(r.err, syscall.ECONNREFUSED))
		if r.err == nil {
			return r
		}
		err = fmt.Errorf("%s: %w", addr, r.err)
	}
	return dialResult{err: err}
}

// dial establishes a link with the node at addr. If the node rejects the first secret, dial tries
// the second secret, which exists while the cluster's secret is being changed.
func (l *Link) dial(ctx context.Context, addr string) (r dialResult) {
	for _, secret := range l.links.secrets.candidates(l.name) {
		r = l.dialWith(ctx, addr, secret)
		if !errors.Is(r.err, errSecret) {
			break
		}
	}
	if r.isHandshakeErr {
		l.links.Stats.Refused[refusalReason(r.err)].Add(1)
	}
	return r
}

// dialWith connects to addr and performs the handshake with the given secret. If a lasting link
// results, that secret is tried first the next time.
func (l *Link) dialWith(ctx context.Context, addr string, secret []byte) dialResult {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := l.links.openConn(dialCtx, addr)
	if err != nil {
		return dialResult{err: err}
	}

	d := newDialledConn(l, conn, addr)
	h, err := d.dialHandshake(ctx, l.name, secret, l.isVisit)
	if err != nil {
		conn.Close()
		return dialResult{err: markCertificateError(err), isHandshakeErr: true}
	}
	if !l.isVisit {
		l.links.secrets.remember(l.name, secret)
	}
	return dialResult{conn: d, hello: h}
}

// openConn connects to addr, with TLS if it is configured.
func (ls *Links) openConn(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := ls.cfg.Dial(ctx, addr)
	if err != nil || ls.cfg.TLS == nil {
		return conn, err
	}

	cfg := ls.cfg.TLS.Clone()
	if ls.cfg.Roots != nil {
		cfg.RootCAs = ls.cfg.Roots()
	}
	if cfg.ServerName == "" {
		cfg.ServerName, _, _ = net.SplitHostPort(addr)
	}
	tlsConn := tls.Client(conn, cfg)
	if err := tlsConn.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, explainTLSError(err)
	}
	return tlsConn, nil
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", addr)
}

// explainTLSError returns the error for a failed TLS handshake. It wraps errUntrusted if either end
// has rejected the other's certificate.
func explainTLSError(err error) error {
	if _, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err); isUntrusted {
		return fmt.Errorf("%w: %w", errUntrusted, err)
	}
	if marked := markCertificateError(err); errors.Is(marked, errUntrusted) {
		return marked
	}
	return fmt.Errorf("TLS (cluster.tls = true): %w", err)
}

// markCertificateError adds errUntrusted to err if err means that the peer rejected this node's
// certificate or required one that was not sent. With TLS 1.3, that error arrives only after the
// TLS handshake.
func markCertificateError(err error) error {
	// Package tls reports an alert from the peer as a "remote error".
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return fmt.Errorf("%w: it does not accept this node's certificate (cluster.tls_cert): %w", errUntrusted, err)
	}
	return err
}
