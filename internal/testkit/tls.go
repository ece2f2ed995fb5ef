package testkit

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/url"
	"path/filepath"
	"testing"
	"time"
)

// Authority signs certificates for a test.
type Authority struct {
	t    *testing.T
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	File string // the path of its own certificate
	Pool *x509.CertPool
}

// NewAuthority creates a certificate authority that is valid for an hour.
func NewAuthority(t *testing.T, name string) *Authority {
	t.Helper()
	a := &Authority{t: t, dir: t.TempDir(), Pool: x509.NewCertPool()}
	a.key = newKey(t)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &a.key.PublicKey, a.key)
	if err != nil {
		t.Fatal(err)
	}
	if a.cert, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	a.Pool.AddCert(a.cert)
	a.File = filepath.Join(a.dir, "ca.pem")
	WriteFile(t, a.File, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	return a
}

func newKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// Sign writes a certificate for 127.0.0.1 and the given hosts, and its private key. The certificate
// expires after the given duration.
func (a *Authority) Sign(name string, valid time.Duration, hosts ...net.IP) (certFile, keyFile string) {
	a.t.Helper()
	key := newKey(a.t)
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	if err != nil {
		a.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(valid),
		IPAddresses: append(hosts, net.IPv4(127, 0, 0, 1)), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	certFile, keyFile = filepath.Join(a.dir, name+".pem"), filepath.Join(a.dir, name+".key")
	WriteFile(a.t, certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	WriteFile(a.t, keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	return certFile, keyFile
}

// TLSListener returns the flag value for a TLS listener. If clientCA is not "", peers must send a
// certificate that it signed.
func TLSListener(host, cert, key, clientCA string) string {
	addr := host + "?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)
	if clientCA != "" {
		addr += "&tls_client_ca=" + url.QueryEscape(clientCA)
	}
	return addr
}

// HasTrustedCertificate reports whether addr sends a certificate that pool trusts.
func HasTrustedCertificate(addr string, pool *x509.CertPool) bool {
	c, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: pool})
	if err != nil {
		return false
	}
	c.Close()
	return true
}

// SelfSigned writes a self-signed certificate for 127.0.0.1 and hosts, and its private key, into
// dir.
func SelfSigned(t testing.TB, dir string, hosts ...net.IP) (certFile, keyFile string, pool *x509.CertPool) {
	t.Helper()
	return SelfSignedUntil(t, time.Now().Add(time.Hour), dir, hosts...)
}

// SelfSignedUntil is like SelfSigned, but the certificate expires at the given time.
func SelfSignedUntil(t testing.TB, end time.Time, dir string, hosts ...net.IP) (certFile, keyFile string, pool *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "gopush test"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: end,
		IPAddresses: append(hosts, net.IPv4(127, 0, 0, 1)), IsCA: true, BasicConstraintsValid: true,
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	pool = x509.NewCertPool()
	pool.AppendCertsFromPEM(certPEM)
	certFile, keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	WriteFile(t, certFile, certPEM)
	WriteFile(t, keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	return certFile, keyFile, pool
}

// SubscribeTLS subscribes to the key "k" over TLS on the node's second public listener. It verifies
// the node's certificate with the given pool.
func (n *Node) SubscribeTLS(pool *x509.CertPool) *RawConn {
	n.T.Helper()
	p := Dial(n.T, n.Public[1])
	c := tls.Client(p.Conn, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"})
	if err := c.Handshake(); err != nil {
		n.T.Fatal(err)
	}
	p = &RawConn{n.T, c, bufio.NewReader(c)}
	p.Send(EncodeCommand("sub", "k", "60"))
	p.Expect("+h\r\n")
	return p
}
