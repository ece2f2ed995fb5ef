package certs

import (
	"crypto/tls"
	"errors"
	"slices"
)

// challengeProtocol is the ALPN protocol with which a CA asks for a challenge (RFC 8737).
const challengeProtocol = "acme-tls/1"

// Source provides the certificates of an address with ?acme=DOMAIN.
type Source interface {
	// Certificate returns the current certificate, or nil if there is none yet. It does not block.
	Certificate() *tls.Certificate
	// Challenge returns the certificate that answers the CA's challenge. It may block.
	Challenge() (*tls.Certificate, error)
}

var errNotIssued = errors.New("the CA has not issued the certificate yet")

// issued returns the certificate of the source, whichever server name the client has sent.
func (c *Certificate) issued(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if pair := c.options.Source.Certificate(); pair != nil {
		return pair, nil
	}
	return nil, errNotIssued
}

// configFor returns the configuration for the handshake of a client or of the CA.
func (c *Certificate) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if c.options.Source == nil || !slices.Equal(hello.SupportedProtos, []string{challengeProtocol}) {
		return c.clientConfig(hello), nil
	}
	if conn, ok := hello.Conn.(interface{ Yield() (resume func()) }); ok {
		defer conn.Yield()() // Other handshakes must not wait for the store.
	}
	pair, err := c.options.Source.Challenge()
	if err != nil {
		return nil, err
	}
	return &tls.Config{NextProtos: hello.SupportedProtos, Certificates: []tls.Certificate{*pair}, SessionTicketsDisabled: true}, nil
}

// clientConfig returns the configuration for the handshake of a client.
func (c *Certificate) clientConfig(hello *tls.ClientHelloInfo) *tls.Config {
	config := c.current.Load().config
	// A client lists its protocols in the order of its preference (RFC 7301, section 3.1), which
	// crypto/tls ignores. Browsers put HTTP/2 first, and the Go package puts it last for pushes.
	asksForHTTP1 := len(hello.SupportedProtos) > 1 && hello.SupportedProtos[0] == "http/1.1"
	if o := &c.options; o.HTTP2 && (asksForHTTP1 || o.PrefersHTTP1 != nil && o.PrefersHTTP1()) {
		config = config.Clone()
		config.NextProtos = []string{"http/1.1", "h2"}
	}
	return config
}
