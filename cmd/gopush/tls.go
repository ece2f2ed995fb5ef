package main

import (
	"crypto/tls"
	"errors"
	"fmt"

	"gopush/internal/config"
)

// tlsFlags holds the certificate flags for TLS connections to a node.
type tlsFlags struct {
	Cert string `name:"tls-cert" placeholder:"FILE" help:"Client certificate (PEM), if the listener has tls_client_ca."`
	Key  string `name:"tls-key" placeholder:"FILE" help:"Private key (PEM) of --tls-cert."`
	CA   string `name:"tls-ca" placeholder:"FILE" help:"CA certificates (PEM) with which to verify the node's certificate. Default: the system's CA certificates."`
}

// Validate checks the flags. It is called by kong.
func (f *tlsFlags) Validate() error {
	if (f.Cert == "") != (f.Key == "") {
		return errors.New("--tls-cert and --tls-key belong together: give both or none")
	}
	return nil
}

// config returns the TLS configuration, or nil if no TLS flag is set.
func (f *tlsFlags) config() (*tls.Config, error) {
	if *f == (tlsFlags{}) {
		return nil, nil
	}
	settings := new(tls.Config)
	if f.Cert != "" {
		pair, err := config.LoadPair(f.Cert, f.Key)
		if err != nil {
			return nil, fmt.Errorf("--tls-cert and --tls-key: %w", err)
		}
		settings.Certificates = []tls.Certificate{pair}
	}
	if f.CA != "" {
		var err error
		if settings.RootCAs, err = config.LoadCAs(f.CA); err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
	}
	return settings, nil
}
