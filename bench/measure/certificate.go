package measure

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// usesTLS reports whether the subscribers of the protocol use TLS.
func (p Protocol) usesTLS() bool { return p == TLS || p == WSS || p == PresenceTLS }

// addCertificate writes a new ECDSA P-256 certificate and its private key to dir. It returns addr
// with the listener options that name these files.
func addCertificate(addr, dir string) (string, error) {
	if err := WriteCertificate(dir); err != nil {
		return "", err
	}
	return addr + "?tls_cert=" + url.QueryEscape(filepath.Join(dir, "cert.pem")) + "&tls_key=" + url.QueryEscape(filepath.Join(dir, "key.pem")), nil
}

// WriteCertificate writes a self-signed certificate for 127.0.0.1 to dir, as cert.pem and key.pem.
func WriteCertificate(dir string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 3, 0)}
	template.Subject.CommonName = "benchmark"
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	for name, block := range map[string]*pem.Block{
		"cert.pem": {Type: "CERTIFICATE", Bytes: cert}, "key.pem": {Type: "PRIVATE KEY", Bytes: keyDER},
	} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			return err
		}
	}
	return nil
}
