package measure

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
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
	if err := writeCertificate(dir); err != nil {
		return "", err
	}
	return addr + "?tls_cert=" + url.QueryEscape(filepath.Join(dir, "cert.pem")) + "&tls_key=" + url.QueryEscape(filepath.Join(dir, "key.pem")), nil
}

// writeCertificate writes a self-signed certificate for 127.0.0.1 to dir, as cert.pem and key.pem.
func writeCertificate(dir string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(30 * 24 * time.Hour)}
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
