package node

import (
	"context"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"time"

	"gopush/internal/gateway"
)

// On a listener with tls_client_ca, a connection is closed when its client certificate is no longer
// signed by one of the configured CAs. The event loops close their connections at once. A
// connection served by net/http is closed at its next request.

// trusts reports whether the first certificate of chain is signed by one of the client CAs in these
// files. If no client CAs are configured, it accepts any chain.
func (files *tlsFiles) trusts(chain []*x509.Certificate) bool {
	if files.config.ClientCAs == nil {
		return true
	}
	if len(chain) == 0 {
		return false
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	at := time.Now()
	if expires := chain[0].NotAfter; expires.Before(at) {
		// Verify as of the expiry time, so that an expired certificate alone does not close an open
		// connection.
		at = expires
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: files.config.ClientCAs, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		CurrentTime: at,
	})
	return err == nil
}

// closeUntrusted closes connections whose certificate is not trusted any more.
func (servers httpServers) closeUntrusted(ctx context.Context, g *gateway.Gateway, log *slog.Logger) {
	for _, s := range servers {
		if s.tls == nil || s.tls.current.Load().config.ClientCAs == nil {
			continue
		}
		if closed := g.EndUntrusted(ctx, s.listener, s.tls.current.Load().trusts); closed > 0 {
			log.Info("connections closed whose certificate is not signed by tls_client_ca any more", "of", s.tls.name, "connections", closed)
		}
	}
}

// chainKey is the context key for the client's certificate chain.
type chainKey struct{}

// addChainToContext makes server store each client's certificate chain in the request context.
func (c *certificate) addChainToContext(server *http.Server) {
	if c == nil || c.current.Load().config.ClientCAs == nil {
		return
	}
	before := server.ConnContext
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(before(ctx, conn), chainKey{}, gateway.PeerCertificates(conn))
	}
}

// requireTrusted wraps next in a handler that rejects the request and closes the connection if the
// client's certificate is no longer trusted.
func (c *certificate) requireTrusted(next http.Handler) http.Handler {
	if c == nil || c.current.Load().config.ClientCAs == nil {
		return next
	}
	first := c.current.Load().config.ClientCAs
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		chain, _ := r.Context().Value(chainKey{}).([]*x509.Certificate)
		if now := c.current.Load(); !first.Equal(now.config.ClientCAs) && !now.trusts(chain) {
			w.Header().Set("Connection", "close")
			http.Error(w, "the client certificate is not signed by tls_client_ca any more: use a new one", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}
