package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"sync/atomic"

	"gopush/internal/config"
)

// ClientConfig returns the TLS configuration for connecting to Redis or the registry. The arguments
// name PEM files, and each may be empty. The client certificate is reread for each connection,
// because it may have been renewed.
func ClientConfig(ca, certificate, key string) (*tls.Config, error) {
	t := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		var err error
		if t.RootCAs, err = config.LoadCAs(ca); err != nil {
			return nil, err
		}
	}
	if certificate != "" {
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := config.LoadPair(certificate, key)
			return &pair, err
		}
	}
	return t, nil
}

// LinkTLS returns the TLS configuration for dialing other nodes, or nil if links use no TLS.
func (cs *Set) LinkTLS(cfg *config.Config) (*tls.Config, error) {
	if !cfg.ClusterTLS {
		return nil, nil
	}
	t := &tls.Config{MinVersion: tls.VersionTLS12}
	cert, err := Load("cluster.tls_cert", config.Address{TLSCert: cfg.ClusterTLSCert, TLSKey: cfg.ClusterTLSKey}, "1.2")
	if err != nil {
		return nil, err
	}
	cs.Add(cert)
	if cert != nil {
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert.current.Load().pair, nil }
	}
	return t, nil
}

// LinkRoots returns a function that returns the CAs for verifying other nodes, or nil to use the
// system's CAs. The function rereads the file for each connection, so the file can be replaced at
// run time. While the file is invalid, the previous CAs stay in use.
func LinkRoots(cfg *config.Config) (func() *x509.CertPool, error) {
	if !cfg.ClusterTLS || cfg.ClusterTLSCA == "" {
		return nil, nil
	}
	pool, err := config.LoadCAs(cfg.ClusterTLSCA)
	if err != nil {
		return nil, fmt.Errorf("cluster.tls_ca: %w", err)
	}
	var last atomic.Pointer[x509.CertPool]
	last.Store(pool)
	return func() *x509.CertPool {
		if pool, err := config.LoadCAs(cfg.ClusterTLSCA); err == nil {
			last.Store(pool)
		}
		return last.Load()
	}, nil
}
