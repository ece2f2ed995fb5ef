package certs

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"time"
)

// On a listener with tls_client_ca, a connection is closed when its client certificate is no longer
// signed by one of the configured CAs. The event loops close their connections at once. A
// connection served by net/http is closed at its next request.

// ChecksClients reports whether clients need a certificate. It returns false if c is nil.
func (c *Certificate) ChecksClients() bool {
	return c != nil && c.current.Load().config.ClientCAs != nil
}

// Current returns the files that are in use.
func (c *Certificate) Current() *Files { return c.current.Load() }

// Trusts reports whether the first certificate of chain is signed by one of the client CAs in these
// files. If no client CAs are configured, it accepts any chain.
func (files *Files) Trusts(chain []*x509.Certificate) bool {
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

// chainKey is the context key for the client's certificate chain.
type chainKey struct{}

// AddChainToContext makes server store each client's certificate chain in the request context.
func (c *Certificate) AddChainToContext(server *http.Server, chainOf func(net.Conn) []*x509.Certificate) {
	if !c.ChecksClients() {
		return
	}
	before := server.ConnContext
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(before(ctx, conn), chainKey{}, chainOf(conn))
	}
}

// RequireTrusted wraps next in a handler that rejects the request and closes the connection if the
// client's certificate is no longer trusted.
func (c *Certificate) RequireTrusted(next http.Handler) http.Handler {
	if !c.ChecksClients() {
		return next
	}
	first := c.current.Load().config.ClientCAs
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		chain, _ := r.Context().Value(chainKey{}).([]*x509.Certificate)
		if now := c.current.Load(); !first.Equal(now.config.ClientCAs) && !now.Trusts(chain) {
			w.Header().Set("Connection", "close")
			http.Error(w, "the client certificate is not signed by tls_client_ca any more: use a new one", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// WhileTrusted returns a function that calls next unless the client's certificate is no longer
// trusted. Unlike RequireTrusted, it sends no response, so it suits the end of a request.
func (c *Certificate) WhileTrusted(next http.HandlerFunc) http.HandlerFunc {
	if !c.ChecksClients() {
		return next
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if chain, _ := r.Context().Value(chainKey{}).([]*x509.Certificate); c.Current().Trusts(chain) {
			next(w, r)
		}
	}
}
