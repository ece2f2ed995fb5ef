//go:build linux

package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"time"
)

// startAPNs starts the mock that the nodes' phone app needs. No load notifies a phone.
func (r *rig) startAPNs() {
	m := httptest.NewUnstartedServer(http.NotFoundHandler())
	m.EnableHTTP2 = true
	m.TLS = &tls.Config{Certificates: r.createCertificate()}
	m.StartTLS()
	r.apns = m
	r.cleanups = append(r.cleanups, m.Close)
	r.backend = &http.Client{Transport: &http.Transport{TLSClientConfig: r.clientTLS(), MaxIdleConnsPerHost: 64}}
}

// clientTLS returns the configuration of a client that trusts the mock and the nodes.
func (r *rig) clientTLS() *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(r.apns.Certificate())
	// Browsers offer these keys. With Go's default, servers without ML-KEM would use P-384, which
	// costs more.
	curves := []tls.CurveID{tls.X25519MLKEM768, tls.X25519}
	return &tls.Config{RootCAs: roots, ClientSessionCache: noSessions{}, CurvePreferences: curves}
}

// noSessions makes a client accept session tickets, as a browser does, but never use one. Go's
// servers issue no tickets to a client without a cache, so only OpenSSL would pay for them.
type noSessions struct{}

func (noSessions) Get(string) (*tls.ClientSessionState, bool) { return nil, false }
func (noSessions) Put(string, *tls.ClientSessionState)        {}

// createCertificate writes cert.pem and key.pem, which the mock and the nodes share.
func (r *rig) createCertificate() []tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if !r.check(err) {
		return nil
	}
	template := &x509.Certificate{NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 3, 0), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	template.Subject.CommonName = "appload"
	certificate, certificateErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	encodedKey, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if !r.check(certificateErr) || !r.check(keyErr) {
		return nil
	}
	r.writeFile("cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
	r.writeFile("key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey}))
	return []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}
}
