//go:build linux

package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"sync"
	"sync/atomic"
	"time"
)

const apnsLatency = 50 * time.Millisecond

// mockAPNs accepts one notification for each phone.
type mockAPNs struct {
	*httptest.Server
	arrivals sync.Map // the time.Time of each token's notification
	count    atomic.Int64
}

func phoneToken(user string) string { return fmt.Sprintf("%064x", user) }

func (r *rig) startAPNs() {
	m := new(mockAPNs)
	m.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		io.Copy(io.Discard, request.Body)
		if _, isRepeated := m.arrivals.LoadOrStore(path.Base(request.URL.Path), time.Now()); isRepeated {
			r.fail(fmt.Errorf("the notification to %s was repeated", request.URL.Path))
		}
		m.count.Add(1)
		time.Sleep(apnsLatency)
	}))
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
	return &tls.Config{RootCAs: roots, ClientSessionCache: noSessions{}}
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
